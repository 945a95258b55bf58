"""What clients ask for. A job has the arguments that ../dbos.toml lists, its workflow's `id`, and `began_at`."""

import asyncio
import functools
import json
import os
import time
import urllib.request
from collections.abc import Callable, Coroutine
from datetime import UTC, datetime
from typing import Any

import ledger
import workflows
from dbos import DBOS, DBOSClient, Debouncer, SetEnqueueOptions, SetWorkflowID, SetWorkflowTimeout, error
from promises import FORK_SUFFIX, MESSAGES, Json
from workflows import BY_KIND, EVENT, PLAIN_QUEUE, STREAM, TOPIC

# Version 2 has no method for the recovery of other executors, but an admin server.
NEEDS_ADMIN_SERVER = not hasattr(DBOS, "recover_workflows")
RECOVERY_URL = "http://127.0.0.1:3001/dbos-workflow-recovery"
EXECUTORS = os.environ["EXECUTORS"].split()
CONCURRENCY = int(os.environ["CONCURRENCY"])
WORKFLOW_TIMEOUT_S = 2
EVENT_TIMEOUT_S = 2
RESUME_DELAY_S = 1
DEBOUNCE_PERIOD_S = 1
DEBOUNCE_TIMEOUT_S = 3
EVERY_SECOND = "* * * * * *"
SCHEDULE_LIFE_S = 4
BACKFILL_DELAY_S = 2

loop = asyncio.new_event_loop()


@functools.cache
def client() -> DBOSClient:
    return DBOSClient(system_database_url=ledger.URL, dbos_system_schema=ledger.SYSTEM_SCHEMA)


def run_async(coroutine: Coroutine[Any, Any, Any]) -> Any:
    """The coroutine inherits the context of the caller, which has the options of the next workflow."""
    return asyncio.run_coroutine_threadsafe(coroutine, loop).result()


def is_async(job: Json) -> bool:
    return bool(job["kind"].startswith("async-"))


def start(job: Json, queue: str | None = None) -> None:
    workflow = BY_KIND[job["kind"]]
    with SetWorkflowID(job["id"]):
        if queue and is_async(job):
            run_async(DBOS.enqueue_workflow_async(queue, workflow, job))
        elif queue:
            DBOS.enqueue_workflow(queue, workflow, job)
        elif is_async(job):
            run_async(DBOS.start_workflow_async(workflow, job))
        else:
            DBOS.start_workflow(workflow, job)


def submit(job: Json) -> Json:
    timeout = WORKFLOW_TIMEOUT_S if job["kind"] == "endless" else None
    if job["via"] == "client":
        options = {"workflow_name": job["kind"], "queue_name": PLAIN_QUEUE, "workflow_id": job["id"]}
        if timeout:
            options["workflow_timeout"] = timeout
        client().enqueue(options, job)
    else:
        with SetWorkflowTimeout(timeout):
            start(job, PLAIN_QUEUE if job["via"] == "queue" else None)
    return {}


def call(job: Json) -> Json:
    workflow = BY_KIND[job["kind"]]

    async def call_async() -> Any:
        with SetWorkflowID(job["id"]):
            return await workflow(job)

    if is_async(job):
        return {"output": run_async(call_async())}
    with SetWorkflowID(job["id"]):
        return {"output": workflow(job)}


def follow(job: Json) -> Json:
    start(job)
    event = DBOS.get_event(job["id"], EVENT, EVENT_TIMEOUT_S)
    stream = list(DBOS.read_stream(job["id"], STREAM))
    return {"event": event, "stream": stream}


def send(job: Json) -> Json:
    start(job)
    for message, sender in zip(MESSAGES, [DBOS, client(), DBOS], strict=True):
        time.sleep(workflows.MESSAGE_GAP_S)
        sender.send(job["id"], message, TOPIC, idempotency_key=f"{job['id']}.{message}")
    return {}


def transact(job: Json) -> Json:
    ledger.record_outside_workflow(job["id"])
    return {"ids": []}


def enqueue(job: Json) -> Json:
    options = {"delay_seconds": job["delay_s"] or None}
    if job["queue"] == "partitioned":
        options["queue_partition_key"] = job["group"]
        options["priority"] = job["priority"]
    with SetEnqueueOptions(**options):
        start(job, job["queue"])
    return {}


def deduplicate(job: Json) -> Json:
    try:
        with SetEnqueueOptions(deduplication_id=job["group"]):
            start(job, PLAIN_QUEUE)
    except error.DBOSQueueDeduplicatedError:
        return {"rejected": True}
    return {}


def debounce(job: Json) -> Json:
    debouncer = Debouncer.create(BY_KIND[job["kind"]], debounce_timeout_sec=DEBOUNCE_TIMEOUT_S)
    handle = debouncer.debounce("all", DEBOUNCE_PERIOD_S, job)
    return {"ids": [handle.workflow_id]}


def schedule(job: Json) -> Json:
    """Backfills times for which the schedulers of all nodes may have fired, too."""
    created_at = datetime.now(UTC)
    DBOS.create_schedule(
        schedule_name=job["id"],
        workflow_fn=workflows.tick,
        schedule=EVERY_SECOND,
        context={"name": job["id"], "until": created_at.timestamp() + SCHEDULE_LIFE_S},
        automatic_backfill=True,
    )
    time.sleep(BACKFILL_DELAY_S)
    handles = DBOS.backfill_schedule(job["id"], created_at, datetime.now(UTC))
    return {"ids": [handle.workflow_id for handle in handles]}


def cancel(job: Json) -> Json:
    submit(job)
    time.sleep(job["after_ms"] / 1000)
    DBOS.cancel_workflow(job["id"])
    status = DBOS.get_workflow_status(job["id"]).status
    if job["resume"] == "later":
        time.sleep(RESUME_DELAY_S)
    if job["resume"] != "never":
        DBOS.resume_workflow(job["id"])
    return {"status": status}


def fork(job: Json) -> Json:
    result = call(job)
    steps = DBOS.list_workflow_steps(job["id"])
    second = next(step for step in steps if step["function_name"].startswith(workflows.SECOND_STEP))
    with SetWorkflowID(job["id"] + FORK_SUFFIX):
        handle = DBOS.fork_workflow(job["id"], second["function_id"])
    return {**result, "ids": [job["id"], handle.workflow_id]}


def delete(job: Json) -> Json:
    call(job)
    DBOS.delete_workflow(job["id"])
    return {}


def take_over(job: Json) -> Json:
    """Recovers the workflows of the other nodes, although they may be alive."""
    others = [executor for executor in EXECUTORS if executor != DBOS.executor_id]
    if NEEDS_ADMIN_SERVER:
        urllib.request.urlopen(RECOVERY_URL, json.dumps(others).encode()).close()
    elif others:
        DBOS.recover_workflows(others)
    return {"ids": []}


def describe(status: Any) -> Json:
    arguments = status.input["args"] if status.input else []
    return {
        "kind": status.name,
        "status": status.status,
        "job": arguments[0] if arguments and status.name in BY_KIND else {},
        "output": status.output,
        "error": status.error and repr(status.error),
        "parent": status.parent_workflow_id,
        "attempts": status.recovery_attempts,
        "created_at": status.created_at / 1000,
        "dequeued_at": status.dequeued_at and status.dequeued_at / 1000,
    }


def list_statuses(key: str) -> Json:
    statuses = DBOS.list_workflows(workflow_id_prefix=f"{key}.", load_input=False, load_output=False)
    return {status.workflow_id: status.status for status in statuses}


def list_workflows(key: str) -> Json:
    return {status.workflow_id: describe(status) for status in DBOS.list_workflows()}


def list_effects(key: str) -> Json:
    return ledger.effects()


def list_settings(key: str) -> Json:
    return {"concurrency": CONCURRENCY, "sleep_s": workflows.SLEEP_S}


def list_schedules(key: str) -> Json:
    return {"names": [schedule["schedule_name"] for schedule in DBOS.list_schedules()]}


READS: dict[str, Callable[[str], Json]] = {
    "statuses": list_statuses,
    "workflows": list_workflows,
    "effects": list_effects,
    "settings": list_settings,
    "schedules": list_schedules,
}
WRITES: dict[str, Callable[[Json], Json]] = {
    "submit": submit,
    "call": call,
    "follow": follow,
    "send": send,
    "transact": transact,
    "enqueue": enqueue,
    "deduplicate": deduplicate,
    "debounce": debounce,
    "schedule": schedule,
    "cancel": cancel,
    "fork": fork,
    "delete-workflow": delete,
    "take-over": take_over,
}
