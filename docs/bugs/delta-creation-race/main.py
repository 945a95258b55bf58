"""Lets another process create a table while a slow write to the same path reads its input."""

import multiprocessing
import sys
from collections.abc import Iterator
from pathlib import Path

from arro3.core import Array, DataType, RecordBatch, RecordBatchReader
from deltalake import DeltaTable, write_deltalake
from deltalake.exceptions import DeltaError

BUG_STATUS = 10
PAYMENT = {"id": 1, "amount": 500}
PROPERTIES = {"delta.appendOnly": "true"}


def batch(row: dict[str, int]) -> RecordBatch:
    return RecordBatch.from_pydict({name: Array([value], DataType.int64()) for name, value in row.items()})


def describe(path: Path) -> tuple[list[dict[str, int]], dict[str, str]]:
    table = DeltaTable(path)
    rows = table.scan().read_all().to_struct_array().to_pylist()
    properties = table.metadata().configuration
    print(f"  version {table.version()} has the rows {rows} and the properties {properties}")
    return rows, properties


def create(path: Path) -> None:
    write_deltalake(path, [batch(PAYMENT)], configuration=PROPERTIES)
    print("  writer A has created the table")
    describe(path)


def run_writer_a(path: Path) -> None:
    process = multiprocessing.get_context("spawn").Process(target=create, args=[path])
    process.start()
    process.join()


def replaces_table(path: Path, mode: str, is_control: bool) -> bool:
    print(f"mode={mode!r}")
    visit = batch({"id": 2, "page": 7})

    def slow_input() -> Iterator[RecordBatch]:
        if not is_control:
            run_writer_a(path)
        yield visit

    if is_control:
        run_writer_a(path)
    try:
        write_deltalake(path, RecordBatchReader.from_batches(visit.schema, slow_input()), mode=mode)
        print("  writer B succeeds")
    except DeltaError as error:
        print(f"  writer B fails: {error}")
    rows, properties = describe(path)
    if not any(row["id"] == PAYMENT["id"] for row in rows):
        raise RuntimeError("writer A has not written its row")
    return PAYMENT not in rows or properties != PROPERTIES


def main() -> int:
    folder = Path(sys.argv[1])
    results = [replaces_table(folder / mode, mode, "--control" in sys.argv) for mode in ["error", "ignore", "append"]]
    if any(results):
        print("BUG: writer B has replaced the schema and the properties of A's table")
        return BUG_STATUS
    print("no bug: A's table is unchanged")
    return 0


if __name__ == "__main__":
    sys.exit(main())
