"""The program of ./reproduce. A workflow sets an event, and a proxy breaks the connection at that COMMIT."""

import contextlib
import sys

from dbos import DBOS, error
from proxy import Proxy

SOCKET_FOLDER = sys.argv[1]
IS_CONTROL = "--control" in sys.argv
BUG_STATUS = 10
# DBOS retries after 0.5 to 1.5 s.
COMMIT_DELAY_S = 3
TIMEOUT_S = 30
EVENT = "order-progress"


@DBOS.workflow()
def order() -> None:
    DBOS.set_event(EVENT, "paid")


def main() -> int:
    proxy = Proxy(SOCKET_FOLDER, EVENT.encode(), delay_s=0 if IS_CONTROL else COMMIT_DELAY_S)
    DBOS(config={"name": "shop", "system_database_url": proxy.url, "log_level": "CRITICAL"})
    DBOS.launch()
    try:
        handle = DBOS.start_workflow(order)
        with contextlib.suppress(error.DBOSStepNondeterminismError):
            handle.get_result()
        outcome = handle.get_status()
    finally:
        DBOS.destroy()
    if not proxy.has_committed.wait(TIMEOUT_S):
        raise RuntimeError("the proxy did not see the COMMIT")
    if outcome.status == "SUCCESS":
        print("OK: the workflow has succeeded")
        return 0
    print(f"BUG: the workflow has ended with {outcome.status}: {outcome.error}")
    return BUG_STATUS


sys.exit(main())
