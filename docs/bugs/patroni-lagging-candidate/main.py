"""The primary crashes while the candidate of a scheduled switchover lags. Start it with ./reproduce."""

import os
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from cluster import Member, running_cluster, wait_until

COMMITS = 100
# Python itself exits with 1 after an exception.
EXIT_BUG = 3


@contextmanager
def stalled_replication(standby: Member) -> Iterator[None]:
    """Like a network that stops delivering: the standby never gets the WAL that is sent meanwhile."""
    receiver = int(standby.sql("select pid from pg_stat_wal_receiver"))
    os.kill(receiver, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(receiver, signal.SIGTERM)
        os.kill(receiver, signal.SIGCONT)


def count_rows(member: Member) -> int:
    return int(member.sql("select count(*) from payments"))


def main() -> int:
    with running_cluster("quorum") as (primary, candidate, other):
        standbys = [candidate, other]
        wait_until("both standbys vote", lambda: list(primary.roles().values()).count("quorum_standby") == 2)
        print("synchronous_standby_names:", primary.sql("show synchronous_standby_names"))
        primary.sql("create table payments (id int)")
        wait_until("all have the table", lambda: all(s.sql("select to_regclass('payments')") for s in standbys))
        if "--control" not in sys.argv:
            primary.schedule_switchover(candidate)

        with stalled_replication(candidate):
            primary.sql(*(f"insert into payments values ({number})" for number in range(COMMITS)))
            print(f"{primary.name} has acknowledged {COMMITS} commits, and crashes")
            primary.crash()
        wait_until("the other standby has replayed them", lambda: count_rows(other) == COMMITS)
        for standby in standbys:
            print(f"{standby.name} has {count_rows(standby)} rows")

        wait_until("a standby is promoted", lambda: any(s.status()["role"] == "primary" for s in standbys))
        successor = next(standby for standby in standbys if standby.status()["role"] == "primary")
        rows = count_rows(successor)
        verdict = "OK" if rows == COMMITS else "BUG"
        print(f"{verdict}: the new primary {successor.name} has {rows} of {COMMITS} acknowledged commits")
        return 0 if rows == COMMITS else EXIT_BUG


sys.exit(main())
