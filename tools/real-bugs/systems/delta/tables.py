"""Opens and reads the tables. As a program, it creates them."""

import os
from typing import Any

from arro3.core import Array, DataType, Table
from deltalake import DeltaTable

SHARED = "shared"
WRITERS = os.environ["WRITERS"].split()
HAS_CHANGE_FEED = os.environ["CHANGE_FEED"] == "true"
IS_PARTITIONED = os.environ["PARTITIONED"] == "true"
COLUMNS = ["id", "team", "n"]
STORAGE = {
    "aws_endpoint": "http://s3:9000",
    "aws_allow_http": "true",
    "aws_region": "us-east-1",
    "aws_access_key_id": "rashomon",
    "aws_secret_access_key": "rashomon",
    "aws_conditional_put": "etag",
    "max_retries": os.environ["RETRIES"],
}
PROPERTIES = {
    "delta.checkpointInterval": os.environ["CHECKPOINT_INTERVAL"],
    "delta.enableDeletionVectors": os.environ["DELETION_VECTORS"],
    "delta.enableChangeDataFeed": os.environ["CHANGE_FEED"],
    "delta.checkpoint.writeStatsAsStruct": os.environ["STRUCT_STATS"],
}
SHORT_RETENTION = {
    "delta.logRetentionDuration": "interval 1 seconds",
    "delta.deletedFileRetentionDuration": "interval 0 seconds",
}


def load(name: str) -> DeltaTable:
    return DeltaTable(f"s3://lake/{name}", storage_options=STORAGE)


def new_rows(name: str, group: str, numbers: list[int]) -> Table:
    columns = [
        Array([name] * len(numbers), DataType.string()),
        Array([group] * len(numbers), DataType.string()),
        Array(numbers, DataType.int64()),
    ]
    return Table.from_arrays(columns, names=COLUMNS)


def to_rows(reader: Any, columns: list[str] = COLUMNS) -> list[tuple[Any, ...]]:
    data = reader.read_all()
    values = [data.column(column).to_pylist() for column in columns]
    return sorted(zip(*values, strict=True))


def create(name: str, properties: dict[str, str]) -> None:
    DeltaTable.create(
        f"s3://lake/{name}",
        new_rows("", "", [0]).schema,
        partition_by=["team"] if IS_PARTITIONED else None,
        configuration=properties,
        storage_options=STORAGE,
    )


if __name__ == "__main__":
    create(SHARED, PROPERTIES)
    for writer in WRITERS:
        create(writer, PROPERTIES | SHORT_RETENTION)
