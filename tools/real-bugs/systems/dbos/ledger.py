"""The table to which workflows write in transactions. As a program, it prepares the database."""

import os
import time
from typing import Any

import psycopg
from dbos import DBOS, AsyncSQLAlchemyDatasource, SQLAlchemyDatasource
from sqlalchemy import text

# Without keepalives, a connection that a partition has broken can wait for hours.
ADDRESS = "postgres@db/postgres?connect_timeout=10&keepalives_idle=10&keepalives_interval=2"
URL = f"postgresql://{ADDRESS}"
DATASOURCE_URL = f"postgresql+psycopg://{ADDRESS}"
LISTEN_NOTIFY = os.environ["LISTEN_NOTIFY"] == "true"
# use_listen_notify must not change once the tables exist, and a run may start from the data of another one.
SYSTEM_SCHEMA = "dbos" if LISTEN_NOTIFY else "dbos_polling"
ISOLATION = os.environ["ISOLATION"].replace("-", " ").upper()
USES_DECORATOR = os.environ["TRANSACTIONS"] == "decorator" and hasattr(DBOS, "transaction")
RECONNECT_S = 1
ROLLED_BACK = "rolled back"

# lock_timeout gets the default of PostgreSQL back. The idle timeout frees the locks of a client that is cut off.
SETUP = """
    ALTER DATABASE postgres SET lock_timeout = 0;
    ALTER DATABASE postgres SET idle_in_transaction_session_timeout = '60s';
    CREATE TABLE ledger (id serial, workflow text, label text, token text, position int)"""
# Counting the rows makes concurrent serializable transactions conflict.
INSERT = text("""
    INSERT INTO ledger (workflow, label, token, position)
    SELECT :workflow, :label, :token, count(*) FROM ledger RETURNING id""")
# The pattern leaves out the marker that closes a stream.
TOKENS = "SELECT workflow_uuid AS workflow, value::json AS token FROM {} WHERE value ~ '^.[0-9a-f]+.$'"
EFFECTS = {
    "ledger": "SELECT id, workflow, label, token FROM ledger ORDER BY id",
    "events": TOKENS.format(f"{SYSTEM_SCHEMA}.workflow_events"),
    "streams": TOKENS.format(f"{SYSTEM_SCHEMA}.streams") + ' ORDER BY "offset"',
}

Entry = dict[str, Any]

datasource: SQLAlchemyDatasource
async_datasource: AsyncSQLAlchemyDatasource


def wait_for_database() -> None:
    while True:
        try:
            psycopg.connect(URL).close()
            return
        except psycopg.OperationalError as error:
            print(f"waiting for the database: {error}", flush=True)
            time.sleep(RECONNECT_S)


async def connect() -> None:
    global datasource, async_datasource
    datasource = SQLAlchemyDatasource.create(DATASOURCE_URL)
    async_datasource = await AsyncSQLAlchemyDatasource.create(DATASOURCE_URL)


def insert(entry: Entry) -> int:
    session = DBOS.sql_session if USES_DECORATOR else datasource.sql_session()
    row_id: int = session.execute(INSERT, entry).scalar_one()
    if entry["label"] == ROLLED_BACK:
        raise ValueError("the transaction fails on purpose")
    return row_id


async def insert_async(entry: Entry) -> int:
    result = await async_datasource.sql_session().execute(INSERT, entry)
    return int(result.scalar_one())


if USES_DECORATOR:
    decorated_insert = DBOS.transaction(ISOLATION)(insert)


def record(label: str, token: str) -> Entry:
    """Adds a row in a transaction of the current workflow, and returns what the workflow believes that row to be."""
    entry = {"workflow": DBOS.workflow_id, "label": label, "token": token}
    if USES_DECORATOR:
        row_id = decorated_insert(entry)
    else:
        row_id = datasource.run_tx_step({"isolation_level": ISOLATION}, insert, entry)
    return {**entry, "id": row_id}


async def record_async(label: str, token: str) -> Entry:
    entry = {"workflow": DBOS.workflow_id, "label": label, "token": token}
    row_id = await async_datasource.run_tx_step_async({"isolation_level": ISOLATION}, insert_async, entry)
    return {**entry, "id": row_id}


def record_outside_workflow(name: str) -> None:
    """DBOS promises a plain transaction here, which may fail, but commits at most once."""
    entry = {"workflow": name, "label": "plain", "token": ""}
    if USES_DECORATOR:
        decorated_insert(entry)
    else:
        datasource.run_tx_step({"isolation_level": ISOLATION}, insert, entry)


def effects() -> dict[str, list[Entry]]:
    """Reads the system tables directly, because the API would need several queries for each workflow."""
    with psycopg.connect(URL, row_factory=psycopg.rows.dict_row) as connection:
        return {name: connection.execute(query).fetchall() for name, query in EFFECTS.items()}


def create() -> None:
    wait_for_database()
    with psycopg.connect(URL) as connection:
        connection.execute(SETUP)
    SQLAlchemyDatasource.create(DATASOURCE_URL)


if __name__ == "__main__":
    create()
