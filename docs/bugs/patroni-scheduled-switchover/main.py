"""The primary crashes after the candidate of a scheduled switchover became asynchronous. Start it with ./reproduce."""

import sys
from pathlib import Path

from cluster import Member, running_cluster, wait_until

# With the default `loop_wait`, so many lost leader races take about a minute.
RACES = 6
LOST_RACE = "following a different leader because i am not the healthiest node"
# Python itself exits with 1 after an exception.
EXIT_BUG = 3


def lost_races(member: Member) -> int:
    return Path(f"{member.name}.log").read_text().count(LOST_RACE)


def primaries(members: list[Member]) -> list[str]:
    return [member.name for member in members if member.status()["role"] == "primary"]


def await_election(members: list[Member]) -> bool:
    """Waits until one of the members is promoted, or until each has lost RACES further leader races."""
    limits = {member: lost_races(member) + RACES for member in members}
    wait_until("the races end", lambda: primaries(members) or all(lost_races(m) >= limits[m] for m in members))
    promoted = primaries(members)
    print(f"{promoted[0]} is promoted" if promoted else f"no leader after {RACES} races: {members[-1].roles()}")
    return bool(promoted)


def main() -> int:
    with running_cluster("on") as (primary, *standbys):
        wait_until("a standby is synchronous", lambda: "sync_standby" in primary.roles().values())
        roles = primary.roles()
        print("roles:", roles)
        candidate = next(standby for standby in standbys if roles[standby.name] == "sync_standby")
        other = next(standby for standby in standbys if standby is not candidate)
        if "--control" not in sys.argv:
            primary.schedule_switchover(candidate)

        print(f"restart of {candidate.name}:", candidate.request("POST", "/restart", {}))
        wait_until("the other standby is synchronous", lambda: primary.roles()[other.name] == "sync_standby")
        print("roles:", primary.roles())

        print(f"{primary.name} crashes")
        primary.crash()
        if await_election(standbys):
            print("OK: the cluster has failed over")
            return 0

        print(f"{primary.name} starts again")
        primary.start()
        await_election([primary, *standbys])

        print("DELETE /switchover:", other.request("DELETE", "/switchover"))
        await_election([primary, *standbys])
        print(f"BUG: the healthy synchronous standby {other.name} was not promoted while the switchover was scheduled")
        return EXIT_BUG


sys.exit(main())
