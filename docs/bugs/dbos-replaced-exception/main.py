"""The program of ./reproduce. A workflow handles the exception of a transaction, and a proxy breaks one connection."""

import contextlib
import sys

from dbos import DBOS, SQLAlchemyDatasource
from proxy import Proxy
from sqlalchemy import text
from sqlalchemy.exc import OperationalError

SOCKET_FOLDER = sys.argv[1]
IS_CONTROL = "--control" in sys.argv
BUG_STATUS = 10
READ_STOCK = "SELECT 0 AS stock"
RECORD_ERROR = "INSERT INTO dbos.datasource_outputs"

proxy = Proxy(SOCKET_FOLDER, marker=READ_STOCK if IS_CONTROL else RECORD_ERROR)
datasource = SQLAlchemyDatasource.create(proxy.url)


class OutOfStock(Exception):
    pass


@datasource.transaction()
def reserve() -> None:
    stock = datasource.sql_session().execute(text(READ_STOCK)).scalar_one()
    if stock == 0:
        print("the transaction raises OutOfStock")
        raise OutOfStock


@DBOS.step()
def refund() -> None:
    print("the workflow refunds the payment")


@DBOS.workflow()
def order() -> None:
    try:
        reserve()
    except OutOfStock:
        refund()


def main() -> int:
    DBOS(config={"name": "shop", "system_database_url": proxy.url, "log_level": "CRITICAL"})
    DBOS.launch()
    try:
        handle = DBOS.start_workflow(order)
        with contextlib.suppress(OperationalError):
            handle.get_result()
        outcome = handle.get_status()
    finally:
        DBOS.destroy()
    if not proxy.has_hit:
        raise RuntimeError("the proxy did not see the statement")
    if outcome.status == "SUCCESS":
        print("OK: the workflow has succeeded")
        return 0
    first_line = str(outcome.error).splitlines()[0]
    print(f"BUG: the workflow has ended with {outcome.status}: {first_line}")
    return BUG_STATUS


sys.exit(main())
