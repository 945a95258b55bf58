"""Two writers load a table, and then upsert the same key. Usage: main.py FOLDER [--control]"""

import sys

import pyarrow as pa
from pyiceberg import exceptions
from pyiceberg.catalog.sql import SqlCatalog
from pyiceberg.schema import Schema
from pyiceberg.types import LongType, NestedField, StringType

BUG_STATUS = 10
TABLE = "shop.customers"
KEY = 7
SCHEMA = Schema(
    NestedField(1, "id", LongType(), required=True),
    NestedField(2, "name", StringType()),
    identifier_field_ids=[1],
)


def customer(key: int, name: str) -> pa.Table:
    return pa.Table.from_pylist([{"id": key, "name": name}], schema=SCHEMA.as_arrow())


def main(folder: str, is_control: bool) -> int:
    catalog = SqlCatalog("test", uri=f"sqlite:///{folder}/catalog.db", warehouse=f"file://{folder}")
    catalog.create_namespace("shop")
    table = catalog.create_table(TABLE, SCHEMA)
    table.append(customer(KEY if is_control else KEY - 1, "old"))

    writers = {name: catalog.load_table(TABLE) for name in ("first", "second")}
    for name, writer in writers.items():
        try:
            print(f"{name} writer: {writer.upsert(customer(KEY, name))}", flush=True)
        except (exceptions.CommitFailedException, exceptions.ValidationException) as error:
            print(f"{name} writer: {error!r}")

    rows = catalog.load_table(TABLE).scan(f"id = {KEY}").to_arrow().to_pylist()
    if len(rows) > 1:
        print(f"BUG: the key {KEY} has {len(rows)} rows: {rows}")
        return BUG_STATUS
    print(f"OK: {rows}")
    return 0


sys.exit(main(sys.argv[1], "--control" in sys.argv))
