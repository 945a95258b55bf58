"""The program of ./reproduce. It enqueues two workflows, and a proxy breaks the connection that claims the first."""

import sys
import time

from dbos import DBOS
from proxy import Proxy

SOCKET_FOLDER = sys.argv[1]
IS_CONTROL = "--control" in sys.argv
BUG_STATUS = 10
COMMIT_DELAY_S = 1
# The queue is polled every second.
PATIENCE_S = 30
CHECK_INTERVAL_S = 0.5
QUEUE = "jobs"
# Only the UPDATE that claims workflows has this text.
CLAIM = b"recovery_attempts +"


@DBOS.workflow()
def job(name: str) -> None:
    print(f"the {name} workflow runs")


def main() -> int:
    proxy = Proxy(SOCKET_FOLDER, CLAIM, delay_s=0 if IS_CONTROL else COMMIT_DELAY_S)
    DBOS(config={"name": "worker", "system_database_url": proxy.url, "log_level": "ERROR"})
    DBOS.launch()
    try:
        DBOS.register_queue(QUEUE, global_concurrency=1)
        handles = [DBOS.enqueue_workflow(QUEUE, job, name) for name in ("first", "second")]
        if not proxy.has_committed.wait(PATIENCE_S):
            raise RuntimeError("the proxy did not see the claim")
        deadline = time.monotonic() + PATIENCE_S
        while time.monotonic() < deadline:
            statuses = [handle.get_status().status for handle in handles]
            if set(statuses) == {"SUCCESS"}:
                print("OK: both workflows have succeeded")
                return 0
            time.sleep(CHECK_INTERVAL_S)
        print(f"BUG: after {PATIENCE_S} s, the workflows are still {' and '.join(statuses)}")
        return BUG_STATUS
    finally:
        DBOS.destroy()


sys.exit(main())
