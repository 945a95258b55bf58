"""The program of ./reproduce. It calls a transaction once, and a proxy drops the reply to the COMMIT."""

import sys

import psycopg
from dbos import DBOS, SQLAlchemyDatasource
from proxy import Proxy
from sqlalchemy import text
from sqlalchemy.exc import DBAPIError

SOCKET_FOLDER = sys.argv[1]
IS_CONTROL = "--control" in sys.argv
BUG_STATUS = 10
BALANCE = 100
AMOUNT = 30

proxy = Proxy(SOCKET_FOLDER, marker=b"UPDATE account")
datasource = SQLAlchemyDatasource.create(proxy.url)


@datasource.transaction()
def withdraw() -> None:
    print(f"the transaction withdraws {AMOUNT}")
    datasource.sql_session().execute(text("UPDATE account SET balance = balance - :amount"), {"amount": AMOUNT})


@DBOS.workflow()
def withdraw_in_workflow() -> None:
    withdraw()


def main() -> int:
    database = psycopg.connect(host=SOCKET_FOLDER, port=5432, user="postgres", autocommit=True)
    database.execute(f"CREATE TABLE account AS SELECT {BALANCE} AS balance")
    DBOS(config={"name": "bank", "system_database_url": proxy.url, "log_level": "WARNING"})
    DBOS.launch()
    try:
        if IS_CONTROL:
            withdraw_in_workflow()
        else:
            withdraw()
        print("the call returns without an error")
    except DBAPIError as error:
        print(f"the call raises {type(error).__name__}")
    finally:
        DBOS.destroy()
    if not proxy.has_hit:
        raise RuntimeError("the proxy did not see the COMMIT")

    (balance,) = database.execute("SELECT balance FROM account").fetchone()
    is_bug = balance < BALANCE - AMOUNT
    print(f"{'BUG' if is_bug else 'OK'}: one withdrawal of {AMOUNT} took the balance from {BALANCE} to {balance}")
    return BUG_STATUS if is_bug else 0


sys.exit(main())
