"""After the faults, the copies catch up without an explicit sync. The application checks the other promises."""

import os
from collections.abc import Iterator

import rashomon


def lag(copy: str) -> Iterator[str]:
    status, difference = rashomon.http("GET", f"/lag/{copy}")
    if status != 200:
        raise rashomon.Info(str(difference))
    if difference:
        yield f"the {copy} differs from the source: {difference}"


@rashomon.invariant("the replica catches up")
def replica(_: rashomon.Checkpoint) -> Iterator[str]:
    yield from lag("replica")


@rashomon.invariant("the follower catches up")
def follower(_: rashomon.Checkpoint) -> Iterator[str]:
    if os.environ["RASHOMON_SET_FOLLOW"] == "true":
        yield from lag("follower")


rashomon.main()
