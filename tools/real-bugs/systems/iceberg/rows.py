"""The rows that operations write and select."""

from typing import Any

Json = dict[str, Any]

COLUMNS = ("item", "color", "token")
BRANCHES = ("main", "audit")
# The columns in the filter of each delete.
DELETES = {"delete-item": ["item"], "delete-color": ["color"], "delete-row": ["item", "token"]}


def pair(job: Json) -> list[Json]:
    """Two rows share a file, so a delete of one item must rewrite it."""
    return [{"item": item, "color": job["color"], "token": job["token"]} for item in (job["item"], job["item"] + 1)]


def condition(method: str, job: Json) -> Json:
    """The values that a row must have to be deleted."""
    return {column: job[column] for column in DELETES[method]}


def ordered(rows: list[Json]) -> list[Json]:
    return sorted(rows, key=lambda row: [row[column] for column in COLUMNS])
