"""What Patroni promises at every moment. https://patroni.readthedocs.io/en/latest/replication_modes.html"""

import time
from collections.abc import Iterator
from itertools import combinations

import api
import database
import rashomon
from rashomon import Checkpoint

# PostgreSQL reloads its configuration in the background.
RELOAD_S = 1.0
# Longer than any `ttl`, which covers a whole cycle with its retries.
STEP_DOWN_S = 26.0
# After a longer gap between two checks, a node may have been paused in between.
MAX_GAP_S = 9.0

# For each pair of primaries: when it was first seen, and when last.
overlaps: dict[tuple[str, str], tuple[float, float]] = {}


def unprotected_commits() -> str | None:
    cluster = api.Cluster()
    leader = cluster.sync.get("leader")
    is_promised = leader and cluster.config["synchronous_mode"] and not cluster.config.get("pause")
    names = database.standby_names(leader) if is_promised else None
    if names is None:
        return None
    state = f"{leader} has synchronous_standby_names = '{names}', and /sync is {cluster.texts['sync']}"
    state += f" at revision {cluster.revisions['sync']}"
    count, standbys = database.parse_standby_names(leader, names)
    if count == 0 and cluster.config["synchronous_mode_strict"]:
        return f"commits wait for no standby in strict mode: {state}"
    for voters in combinations(sorted(cluster.voters), cluster.sync.get("quorum", 0) + 1):
        if len(standbys.difference(voters)) >= count:
            return f"a failover only needs {' and '.join(voters)}, but a commit does not: {state}"
    return None


@rashomon.invariant("a member that may be promoted has all commits")
def protection(_: Checkpoint) -> Iterator[str]:
    if problem := unprotected_commits():
        time.sleep(RELOAD_S)
        if unprotected_commits() == problem:
            yield problem


def is_primary(member: str) -> bool:
    try:
        return database.standby_names(member) is not None
    except OSError:
        return False


def is_managed(member: str) -> bool:
    """Without a watchdog, nothing stops a primary whose Patroni is down or in the pause mode."""
    try:
        return '"pause"' not in api.patroni(member, "GET /patroni")[1]
    except OSError:
        return False


# https://patroni.readthedocs.io/en/latest/dcs_failsafe_mode.html
@rashomon.invariant("a former primary steps down")
def single_primary(_: Checkpoint) -> Iterator[str]:
    primaries = list(filter(is_primary, database.members()))
    now = time.monotonic()
    earlier = {pair: first for pair, (first, last) in overlaps.items() if now - last < MAX_GAP_S}
    overlaps.clear()
    for pair in combinations(primaries, 2):
        if all(map(is_managed, pair)):
            overlaps[pair] = earlier.get(pair, now), now
            if now - overlaps[pair][0] > STEP_DOWN_S:
                yield f"{pair[0]} and {pair[1]} have both been primaries for more than {STEP_DOWN_S:.0f} s"


rashomon.main()
