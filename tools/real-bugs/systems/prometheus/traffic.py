"""Chooses the requests. A point is the number of a series and a time, from which the server derives a sample."""

from __future__ import annotations

from random import Random
from typing import Any

import rashomon

# Each commit has its own tick. samples.go has the same two constants.
TICK = 100
STALE_OFFSET = 87
# The first and the last offset hit the bounds of blocks. No offset is the start time of another one.
FRESH_OFFSETS = (0, 20, 40, 60, 99)
LATE_OFFSETS = (10, 30, 50, 70)
END_OF_TIME = 10**9

BUSY_SERIES = range(6)
RARE_SERIES = range(6, 14)
FIRST_CHURNING_SERIES = 14
CHURN_TICKS = 12
# From the newest chunk to several blocks ago.
DISTANCES_IN_TICKS = (3, 10, 30, 100)
# A run uses one value of each list, so that rare combinations of requests get runs of their own.
CHANCES = {
    "erase": (0, 0.02, 0.05),
    "maintain": (0.02, 0.05),
    "reopen": (0, 0.01, 0.03),
    "snapshot": (0, 0, 0.01),
    "read-only": (0, 0, 0.01),
    "late": (0, 0.1, 0.3),
    "stale": (0, 0.03, 0.2),
    "rollback": (0, 0.05),
    "pause": (0, 0.05, 0.3),
    "jump": (0, 0, 0.01),
}
FIRST_USE_TICKS = 25
QUERY_CHANCE = 0.1
REPEAT_CHANCE = 0.5
PAUSES_MS = (1, 10, 60)
TASKS = (
    "compact", "compact-head", "compact-out-of-order", "compact-stale", "compact-selected",
    "clean-tombstones", "map-chunks", "reload-config",
)  # fmt: skip
METHODS = ("next", "seek", "chunks", "shards")
EVERYTHING = {"series": [], "from": 0, "to": END_OF_TIME}


@rashomon.generator
class Traffic:
    def __init__(self, rng: Random) -> None:
        self.rng = rng
        self.chances = {name: rng.choice(values) for name, values in CHANCES.items()}
        self.tasks = rng.sample(TASKS, rng.randint(1, len(TASKS)))
        self.tick = 0
        self.used: set[str] = set()
        self.sent: list[tuple[int, int]] = []
        self.silent_until: dict[int, int] = {}
        self.may_have_restarted = False

    def happens(self, name: str) -> bool:
        return self.rng.random() < self.chances[name]

    def is_due(self, name: str) -> bool:
        """A run is `unknown` if it has never sent one of the operations."""
        is_due = self.happens(name) or (self.tick >= FIRST_USE_TICKS and name not in self.used)
        if is_due:
            self.used.add(name)
        return is_due

    def distance(self) -> int:
        return self.rng.randint(1, self.rng.choice(DISTANCES_IN_TICKS))

    def pause_ms(self) -> int:
        return self.rng.choice(PAUSES_MS) if self.happens("pause") else 0

    def some_series(self) -> list[int]:
        churning = FIRST_CHURNING_SERIES + self.tick // CHURN_TICKS
        candidates = [*BUSY_SERIES, churning, churning + 1, self.rng.choice(RARE_SERIES)]
        return self.rng.sample(candidates, self.rng.randint(1, 3))

    def past_time(self, offsets: tuple[int, ...]) -> int:
        return max(self.tick - self.distance(), 0) * TICK + self.rng.choice(offsets)

    def fresh_points(self, series: int) -> list[tuple[int, int]]:
        offsets = sorted(self.rng.sample(FRESH_OFFSETS, self.rng.randint(1, 3)))
        if self.happens("stale"):
            offsets = [offset for offset in offsets[1:] if offset < STALE_OFFSET] + [STALE_OFFSET]
            self.silent_until[series] = self.tick + self.distance()
        return [(series, self.tick * TICK + offset) for offset in offsets]

    def late_points(self) -> set[tuple[int, int]]:
        """Includes repeated samples, as from a sender that retries."""
        points = {
            (series, self.past_time(LATE_OFFSETS))
            for series in self.some_series()
            for _ in range(self.rng.randint(1, 3))
        }
        if self.sent and self.rng.random() < REPEAT_CHANCE:
            points.add(self.sent[-min(self.distance(), len(self.sent))])
        return points

    def commit(self) -> rashomon.Call:
        points = self.late_points() if self.happens("late") else set()
        awake = [series for series in self.some_series() if self.silent_until.get(series, 0) <= self.tick]
        for series in awake or [BUSY_SERIES[0]]:
            points.update(self.fresh_points(series))
        # The samples of one appender must be in order, or `Commit` may drop some.
        ordered = sorted(points, key=lambda point: (point[1], point[0]))
        self.sent += ordered
        self.tick += self.distance() if self.happens("jump") else 1
        return rashomon.Call(
            "commit", "", {"points": ordered, "rollback": self.happens("rollback"), "pause_ms": self.pause_ms()}
        )

    def selection(self) -> dict[str, Any]:
        start, end = sorted(self.past_time(FRESH_OFFSETS + LATE_OFFSETS) for _ in range(2))
        start, end = self.rng.choice([(start, end), (start, end), (start, END_OF_TIME), (0, end), (0, END_OF_TIME)])
        series = self.some_series()
        if self.sent:
            series[0] = self.rng.choice(self.sent)[0]
        return {"series": sorted(set(series)), "from": start, "to": end}

    def query(self, selection: dict[str, Any], source: str = "live") -> rashomon.Call:
        return rashomon.Call(
            "query",
            "",
            {**selection, "source": source, "method": self.rng.choice(METHODS), "pause_ms": self.pause_ms()},
        )

    def next(self, client: int, is_reader: bool) -> rashomon.Call:
        if is_reader or self.rng.random() < QUERY_CHANCE:
            recent = {**EVERYTHING, "from": max(self.tick - DISTANCES_IN_TICKS[1], 0) * TICK}
            selection = EVERYTHING if self.may_have_restarted else self.rng.choice([self.selection(), recent])
            self.may_have_restarted = False
            return self.query(selection)
        for source in ("snapshot", "read-only"):
            if self.happens(source):
                return self.query(EVERYTHING, source)
        if self.is_due("erase"):
            return rashomon.Call("erase", "", self.selection())
        if self.happens("reopen"):
            return rashomon.Call("maintain", "", {"task": "reopen"})
        if self.is_due("maintain"):
            return rashomon.Call("maintain", "", {"task": self.rng.choice(self.tasks)})
        return self.commit()

    def observe(self, op: rashomon.Operation) -> None:
        if op.outcome != "ok" or op.value.get("task") == "reopen":
            self.may_have_restarted = True

    def final_reads(self) -> list[rashomon.Call]:
        return [
            rashomon.Call("query", "", {**EVERYTHING, "source": "live", "method": method})
            for method in ("next", "chunks")
        ]


rashomon.main()
