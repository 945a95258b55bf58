"""Clients, generators, models and invariants for Rashomon. One file can have all of them, and ends with `rashomon.main()`.

docs/reference/python.md has examples, and docs/reference/protocol.md describes the lines that this module reads and writes.
"""

from __future__ import annotations

import json
import os
import re
import sys
from functools import lru_cache
from random import Random
from types import CodeType, FrameType, GeneratorType
from typing import Any, Callable, Iterable, NamedTuple, Protocol, TypeVar

__all__ = [
    "Call", "Checkpoint", "Fail", "Generator", "Illegal", "Info", "NotFound", "Operation",
    "address", "generator", "http", "invariant", "main", "model", "operation", "timeout",
]  # fmt: skip

_Function = TypeVar("_Function", bound=Callable[..., Any])


class Fail(Exception):
    """Raised by an operation that certainly did not happen, and never will."""


class Info(Exception):
    """Raised by an operation whose outcome is unknown. I/O errors mean the same."""


class NotFound(OSError):
    """Raised by `http` for the statuses 404 and 410. A read that does not catch it has the result None."""


class Illegal(Exception):
    """Raised by a model if the operation can't have this result in this state. The text becomes the first sentence of the report."""


class Call(NamedTuple):
    """A request: the name of the operation, the object that it is about, and its arguments as any JSON."""

    f: str
    key: str = ""
    value: Any = None


class Operation:
    """A call with its outcome: "ok", "fail", or "info" if that is unknown. A model never sees "fail"."""

    def __init__(self, fields: dict[str, Any]) -> None:
        #: Everything that is known, such as `client` for a generator or `node` for an invariant.
        self.fields = fields
        self.f: str = fields["f"]
        self.key: str = fields.get("key", "")
        self.value: Any = fields.get("value")
        self.outcome: str = fields["outcome"]
        #: None unless the outcome is "ok".
        self.result: Any = fields.get("result")

    def expect(self, result: Any, message: str | None = None) -> None:
        """In a model: rejects the operation if it returned something else. An unknown outcome fits every result."""
        if self.outcome == "ok" and not _is_equal(self.result, result):
            raise Illegal(message or f"{self.f} returned {json.dumps(self.result)} instead of {json.dumps(result)}")


class Checkpoint:
    """The time at which an invariant is checked."""

    def __init__(self, fields: dict[str, Any]) -> None:
        #: True after the final reads. Otherwise clients are running, and faults may be active.
        self.is_final: bool = fields["final"]
        self._history: str = fields["history"]

    def operations(self) -> list[Operation]:
        """The operations that have completed so far."""
        with open(self._history, encoding="utf-8") as lines:
            events = [json.loads(line) for line in lines if line.endswith("\n")]
        completions = (event for event in events if event["process"] != "nemesis" and event["type"] != "invoke")
        return [Operation({**event, **_result_of(event), "outcome": event["type"]}) for event in completions]


class Generator(Protocol):
    """Chooses the calls of all clients. It may only use the random numbers of the `Random` that its constructor gets."""

    def next(self, client: int, is_reader: bool) -> Call:
        """The next call of a client. Readers should only read: they keep observing a node whose writes hang."""

    def observe(self, operation: Operation) -> None:
        """Learns an outcome. This method is optional."""

    def final_reads(self) -> Iterable[Call]:
        """The reads for each node after all faults have ended."""


_operations: dict[str, Callable[[Call], Any]] = {}
_invariants: dict[str, Callable[[Checkpoint], Iterable[str] | None]] = {}
_registered: dict[str, Any] = {}


def operation(*names: str) -> Callable[[_Function], _Function]:
    """Registers a function that sends the calls with these names. It gets a `Call`, and returns the result."""
    return _register(_operations, "operation", names)


def invariant(*names: str) -> Callable[[_Function], _Function]:
    """Registers a function for the `[[invariant]]` with this name. It gets a `Checkpoint`, and yields a sentence per violation."""
    return _register(_invariants, "invariant", names)


def model(*, initial: Any) -> Callable[[_Function], _Function]:
    """Registers a function from a state and an `Operation` to the next state. It may change the state that it gets.

    If several next states are possible, it yields them. States are JSON: no sets, no tuples, and only strings as keys.
    """

    def register(step: _Function) -> _Function:
        _registered["model"] = (initial, step)
        return step

    return register


def generator(constructor: _Function) -> _Function:
    """Registers a class that implements `Generator`."""
    _registered["generator"] = constructor
    return constructor


def address() -> tuple[str, int]:
    """The host and the port of the node that this client must use."""
    host, _, port = os.environ["RASHOMON_ADDRESS"].rpartition(":")
    return host.strip("[]"), int(port)


def timeout() -> float:
    """The time limit of an operation in seconds."""
    return int(os.environ["RASHOMON_TIMEOUT_MS"]) / 1000


def http(method: str, path: str, body: Any = None, *, ok: Iterable[int] = (200, 201, 204), fail: Iterable[int] = (),
         headers: dict[str, str] | None = None, response_headers: dict[str, str] | None = None) -> tuple[int, Any]:  # fmt: skip
    """Sends one request to the node of this client. Returns the status, and the body as JSON or else as text.

    `body` is sent as JSON, unless it is `bytes`. Raises `Fail` if there is no connection or the status is in `fail`. Any other
    status that is not in `ok` raises `NotFound`, or leaves the outcome unknown. `response_headers` is filled in, with names in
    lower case.
    """
    from http.client import HTTPConnection  # Slow to import, and models don't need it.

    connection = HTTPConnection(*address(), timeout=timeout())
    try:
        try:
            connection.connect()
        except OSError as error:
            raise Fail(f"not sent: {error}") from error
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        connection.request(method, path, data, {"Content-Type": "application/json", **(headers or {})})
        response = connection.getresponse()
        text = response.read().decode(errors="replace")
    finally:
        connection.close()
    if response_headers is not None:
        response_headers.update((name.lower(), value) for name, value in response.getheaders())
    reason = f"HTTP {response.status}: {text[:200].strip()}"
    if response.status in fail:
        raise Fail(reason)
    if response.status not in ok:
        raise NotFound(reason) if response.status in _NOT_FOUND_STATUSES else OSError(reason)
    try:
        return response.status, json.loads(text)
    except ValueError:
        return response.status, text


def main() -> None:
    """Responds to the requests on standard input until it is closed. From now on, `print` writes to standard error."""
    responses = os.fdopen(os.dup(1), "w", encoding="utf-8")
    os.dup2(2, 1)
    sys.stdout = sys.stderr
    for line in open(0, encoding="utf-8"):
        request = json.loads(line)
        responses.write(json.dumps(_HANDLERS[request["type"]](request)) + "\n")
        responses.flush()


def _register(table: dict[str, Any], decorator: str, names: tuple[str, ...]) -> Callable[[_Function], _Function]:
    if not names or not all(isinstance(name, str) for name in names):
        raise TypeError(f'write @rashomon.{decorator}("NAME")')

    def register(function: _Function) -> _Function:
        table.update(dict.fromkeys(names, function))
        return function

    return register


def _find(table: dict[str, Any], name: str, decorator: str) -> Any:
    return table.get(name) or sys.exit(f"{sys.argv[0]} has nothing with @rashomon.{decorator}")


# The fields for the results of built-in calls, if that is not `value`.
_RESULT_FIELDS = {"cas": "swapped", "increment": "current", "contains": "found", "acquire": "token", "send": "offset"}


def _result_of(event: dict[str, Any]) -> dict[str, Any]:
    if "custom" in event or event["type"] != "ok":
        return {}
    if event["f"] in ("read", "read-range", "dequeue", "pop", "drain", "generate", "poll"):
        return {"result": event.get("value"), "value": None}
    return {"result": event.get("value" if event["f"].endswith("txn") else _RESULT_FIELDS.get(event["f"], "result"))}


def _is_equal(actual: Any, expected: Any) -> bool:
    """Compares as JSON: True is not 1, a tuple is a list, and the key 3 is "3"."""
    if isinstance(expected, (list, tuple)):
        return isinstance(actual, list) and len(actual) == len(expected) and all(map(_is_equal, actual, expected))
    if isinstance(expected, dict):
        fields = {str(key): value for key, value in expected.items()}
        return isinstance(actual, dict) and actual.keys() == fields.keys() and all(_is_equal(actual[key], fields[key]) for key in fields)
    return bool(actual == expected) and isinstance(actual, bool) == isinstance(expected, bool)


def _invoke(request: dict[str, Any]) -> dict[str, Any]:
    f, value = request["f"], request.get("value")
    if f not in _operations:
        return {"type": "unsupported", "error": f'{sys.argv[0]} has nothing with @rashomon.operation("{f}")'}
    field = "result" if "custom" in request else _RESULT_FIELDS.get(f, "value")
    try:
        return {"type": "ok", field: _operations[f](Call(f, request.get("key", ""), value))}
    except (Exception, SystemExit) as error:
        is_read = request["custom"] == "read" if "custom" in request else f in ("read", "read-range", "dequeue")
        if is_read and _is_not_found(error):
            return {"type": "ok", field: None}
        return _error(error)


def _invariant(request: dict[str, Any]) -> dict[str, Any]:
    name = request["name"]
    check = _find(_invariants, name, f'invariant("{name}")')
    violations: list[Any] = []
    try:
        found = check(Checkpoint(request))
        rest = _drain(found, violations.append) if isinstance(found, GeneratorType) else found
        if isinstance(rest, (bool, str)):
            raise TypeError(f"an invariant yields a sentence for each violation, but it returned {rest!r}")
        violations += rest or ()
    except Exception as error:
        response = _error(error)
        if response["type"] == "violation":
            violations.append(response["error"])
        elif response["type"] == "error":
            raise
        elif not violations:
            return response
    return {"type": "ok", "result": violations}


def _drain(items: Any, add: Callable[[Any], None]) -> Any:
    """Adds what a function yields, and returns what it returns."""
    while True:
        try:
            add(next(items))
        except StopIteration as end:
            return end.value


_NOT_FOUND_STATUSES = (404, 410)
# Mistakes in a program, whatever their message says.
_MISTAKES = (ArithmeticError, AttributeError, ImportError, LookupError, NameError, NotImplementedError, TypeError)
# The classes with which libraries report that they are used wrongly.
_USAGE_ERRORS = {"DataError", "IntegrityError", "ProgrammingError", "ValidationError", "ValueError"}
# No fault touches the files of a client. A library may also use these classes for an object that a server has lost.
_FILE_ERRORS = (FileExistsError, FileNotFoundError, IsADirectoryError, NotADirectoryError, PermissionError)
# The standard modules whose own classes mean a failed request, a timeout, or a response that was cut off.
_IO_MODULES = {"asyncio", "concurrent", "ftplib", "http", "imaplib", "pickle", "poplib", "queue", "sqlite3", "struct", "xml", "xmlrpc", "zlib"}
# The codes of curl for failed connections and responses, that of `timeout`, and SIGPIPE.
_EXIT_CODES_OF_IO = (7, 18, 22, 28, 52, 55, 56, 124, 141, -13)
_IO_WORDS = r"(?i)connect|time.?out|timed out|deadline|unavailable|socket|network|\wclosed|closed (by|file)|(channel|client|pipe|session|stream|transport).*closed"


def _error(error: BaseException) -> dict[str, Any]:
    """The response for an exception."""
    if isinstance(error, (Fail, Info)) or (isinstance(error, OSError) and _is_io_error(error)):
        return {"type": "fail" if isinstance(error, Fail) else "info", "error": str(error) or type(error).__name__}
    import traceback

    traceback.print_exc()
    frame = traceback.extract_tb(error.__traceback__)[-1]
    # An assertion inside of a client library says nothing about the server, unless the library is for tests.
    is_internal = _is_library(frame.filename) and not re.search(r"test|assert|hamcrest", frame.filename.rpartition("/lib")[2])
    if isinstance(error, (AssertionError, Illegal)) and not is_internal:
        return {"type": "violation", "error": str(error) or frame.line or frame.name}
    name = type(error).__name__
    if _is_io_error(error):
        return {"type": "info", "error": f"{name}: {error}"}
    advice = " (if a fault can cause it, capture stderr or raise rashomon.Info)" if name == "CalledProcessError" else ""
    return {"type": "error", "error": f"{name}{advice}: {error}"}


def _is_io_error(error: BaseException) -> bool:
    """Whether a fault can cause it. Most client libraries have classes of their own for broken connections and busy servers."""
    if isinstance(error, _FILE_ERRORS):
        # Calls on sockets also fail like this, but without the name of a file.
        return error.filename is None and error.strerror == os.strerror(error.errno or 0)
    if isinstance(error, (OSError, EOFError)):
        return True
    if isinstance(error, _MISTAKES):
        return False
    if isinstance(error, json.JSONDecodeError):
        # A server that dies leaves the beginning of a response.
        rest = error.doc[error.pos :]
        is_cut_off = any(word.startswith(rest) for word in ("null", "true", "false")) or not rest.strip("-+.eE")
        return is_cut_off or error.msg.startswith("Unterminated")
    from subprocess import CalledProcessError

    if isinstance(error, CalledProcessError):
        # Its message has the command line, where `--timeout` means nothing.
        return error.returncode in _EXIT_CODES_OF_IO or bool(re.search(_IO_WORDS, f"{error.stderr} {error.output}"))
    # The first member stands for an exception group.
    cause = error.__cause__ or error.__context__ or next(iter(getattr(error, "exceptions", ())), None)
    names = {base.__name__ for base in type(error).__mro__}
    if (cause and _is_io_error(cause)) or re.search(_IO_WORDS, f"{names} {error}"):
        return True
    module = type(error).__module__
    package = module.partition(".")[0]
    if package in getattr(sys, "stdlib_module_names", ()) and package.lstrip("_") not in _IO_MODULES:
        return False
    # Classes of native extensions may have no file.
    file = getattr(sys.modules.get(module), "__file__", None)
    return module not in ("builtins", "__main__") and (not file or _is_library(file)) and not names & _USAGE_ERRORS


def _is_library(file: str) -> bool:
    return "-packages/" in file or file.startswith(os.path.dirname(os.__file__))


def _is_not_found(error: BaseException) -> bool:
    """Also recognizes the errors of urllib, aiohttp, requests and httpx."""
    status = getattr(error, "status", None) or getattr(getattr(error, "response", None), "status_code", None)
    return isinstance(error, NotFound) or status in _NOT_FOUND_STATUSES


def _init(_: dict[str, Any]) -> dict[str, Any]:
    return {"states": [_copy(_find(_registered, "model", "model(initial=...)")[0])]}


def _step(request: dict[str, Any]) -> dict[str, Any]:
    states: list[Any] = []
    try:
        after = _call_model(request["state"], Operation(request))
        if isinstance(after, GeneratorType):
            after = _drain(after, lambda state: states.append(_copy(state)))
            if after is None:
                return {"states": states or sys.exit("the model has neither yielded a state, nor raised rashomon.Illegal")}
        states.append(_copy(after))
    except Illegal as error:
        return {"states": states, "error": str(error) or None}
    return {"states": states}


def _call_model(state: Any, operation: Operation) -> Any:
    """Ends the program if the model lacks a `return`. None is a possible state, so only its frame shows that."""
    frames = []

    def keep_frame(frame: FrameType, *_: Any) -> None:
        frames.append(frame)
        sys.setprofile(None)

    sys.setprofile(keep_frame)
    after = _registered["model"][1](state, operation)
    if after is None and frames and _returns_nothing(frames[0].f_code, frames[0].f_lasti, frames[0].f_lineno):
        sys.exit(f"the model returned no state for {operation.f}: add `return STATE`, or `return None` if that is the state")
    return after


@lru_cache(maxsize=None)
def _returns_nothing(code: CodeType, offset: int, line_number: int) -> bool:
    """Whether the instruction at this offset returns a constant that the source does not have."""
    import dis
    import linecache

    *_, before, last = (instruction for instruction in dis.get_instructions(code) if instruction.offset <= offset)
    line = linecache.getline(code.co_filename, line_number)
    is_explicit = not line or re.search(r"(return|else|or|^)\W*None\b", line)
    is_constant = last.opname == "RETURN_CONST" or (before.opname == "LOAD_CONST" and before.argval is None)
    return is_constant and not is_explicit


def _copy(state: Any) -> Any:
    if state is None or type(state) in (int, str):
        return state
    # JSON would silently turn the key 3 into "3", and a tuple into a list. The next step would not find them.
    copy = json.loads(json.dumps(state))
    if copy != state:
        raise TypeError(f"the state {state!r} is not JSON: use lists instead of tuples, and only strings as keys")
    return copy


def _start(request: dict[str, Any]) -> dict[str, Any]:
    _registered["running"] = _find(_registered, "generator", "generator")(Random(request["seed"]))
    return {}


def _running_generator(request: dict[str, Any]) -> Any:
    running = _registered["running"]
    for fields in request["completed"] if hasattr(running, "observe") else ():
        running.observe(Operation(fields))
    return running


_HANDLERS: dict[str, Callable[[dict[str, Any]], dict[str, Any]]] = {
    "invoke": _invoke,
    "invariant": _invariant,
    "init": _init,
    "step": _step,
    "start": _start,
    "next": lambda request: Call(*_running_generator(request).next(request["client"], request["is_reader"]))._asdict(),
    "final-reads": lambda request: {"calls": [Call(*call)._asdict() for call in _running_generator(request).final_reads()]},
}
