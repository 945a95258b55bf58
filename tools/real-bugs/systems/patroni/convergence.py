"""The state that a cluster must reach without faults. https://patroni.readthedocs.io/en/latest/dynamic_configuration.html"""

import json
import time
from collections.abc import Callable, Iterator

import api
import database
import rashomon
from api import Cluster
from rashomon import Checkpoint

Rule = Callable[[Cluster, str], Iterator[str]]

# Patroni needs some cycles anyway, and each check costs CPU time.
PAUSE_AFTER_PROBLEM_S = 3.0
WAL_SEGMENT_BYTES = 1 << 20
RELOADED = "work_mem"
NEED_RESTART = ["shared_buffers", "max_connections"]

# For each leader: its position in the WAL at the first check, which everything else must reach.
marks: dict[str, str] = {}


def rule(name: str) -> Callable[[Rule], None]:
    def register(check: Rule) -> None:
        @rashomon.invariant(name)
        def problems(_: Checkpoint) -> list[str]:
            try:
                cluster = Cluster()
                found = list(check(cluster, cluster.leader)) if cluster.leader else ["no member is the leader"]
            except OSError as error:
                found = [f"a node does not serve: {error}"]
            if found:
                time.sleep(PAUSE_AFTER_PROBLEM_S)
            return found

    return register


def mark(leader: str) -> str:
    if leader not in marks:
        marks[leader] = database.value(leader, "pg_current_wal_flush_lsn()")
    return f"'{marks[leader]}'"


def replicas(leader: str) -> list[str]:
    return [member for member in database.members() if member != leader]


def upstream(cluster: Cluster, leader: str, replica: str) -> str:
    return str(cluster.tags(replica).get("replicatefrom", leader))


def slot_of(member: str) -> str:
    return member.replace("-", "_")


def lacks_wal_for(source: str, replica: str) -> bool:
    """Whether the source has newer segments of the WAL, but not the one that the replica needs next."""
    needed = database.value(replica, f"floor((pg_last_wal_replay_lsn() - '0/0') / {WAL_SEGMENT_BYTES})")
    timeline = database.value(replica, "(pg_control_recovery()).min_recovery_end_timeline")
    files = "(select name from pg_ls_waldir() where name ~ '^[0-9A-F]{24}$') files, pg_split_walfile_name(name)"
    rows = database.query(source, f"select segment_number from {files} where timeline_id >= {timeline}")
    segments = [row["segment_number"] for row in rows]
    return needed not in segments and any(segment > needed for segment in segments)


@rule("all members follow one primary")
def replication(cluster: Cluster, leader: str) -> Iterator[str]:
    if database.standby_names(leader) is None or api.patroni(leader, "GET /primary")[0] != 200:
        yield f"the leader {leader} is no primary"
        return
    for replica in replicas(leader):
        source = upstream(cluster, leader, replica)
        streams = database.query(source, "select application_name from pg_stat_replication where state = 'streaming'")
        if database.standby_names(replica) is not None or api.patroni(replica, "GET /primary")[0] == 200:
            yield f"{replica} is a second primary"
        elif database.value(replica, "pg_is_wal_replay_paused()"):
            # After a change of max_connections, the manual leaves restarts to the operator.
            api.patroni(replica, "POST /restart", {})
            yield f"{replica} has paused its replay"
        elif {"application_name": replica} not in streams and lacks_wal_for(source, replica):
            # After a clone or a rewind, the source may lack old WAL. Without an archive, only an operator can help.
            api.patroni(replica, "POST /reinitialize", {})
            yield f"{replica} needs WAL that {source} no longer has"
        elif {"application_name": replica} not in streams:
            yield f"{replica} does not stream from {source}"
        elif not database.value(replica, f"pg_last_wal_replay_lsn() >= {mark(leader)}"):
            yield f"{replica} does not catch up"
        elif cluster.get(f"members/{replica}").get("state") != "running":
            yield f"{replica} streams, but its key is {cluster.get(f'members/{replica}')}"
        elif (api.patroni(replica, "GET /replica")[0] == 200) == bool(cluster.tags(replica).get("noloadbalance")):
            yield f"GET /replica has the wrong status at {replica}"


@rule("the synchronous standbys are as configured")
def synchronous_standbys(cluster: Cluster, leader: str) -> Iterator[str]:
    names = database.standby_names(leader) or ""
    count, standbys = database.parse_standby_names(leader, names)
    mode, wanted = cluster.config["synchronous_mode"], cluster.config["synchronous_node_count"]
    allowed = {replica for replica in replicas(leader) if not cluster.tags(replica).get("nosync")}
    direct = {replica for replica in allowed if upstream(cluster, leader, replica) == leader}
    # The manual does not say whether a member with this tag counts.
    certain = {replica for replica in direct if not cluster.tags(replica).get("nofailover")}
    if mode:
        is_right = min(wanted, len(certain)) <= count <= wanted and standbys == cluster.voters <= allowed
        is_right &= cluster.sync.get("leader") == leader
        is_right &= certain <= standbys if mode == "quorum" else len(standbys) == count
    else:
        is_right = not names
    if not is_right:
        yield f"with mode {mode} and count {wanted}, {leader} waits for '{names}', and /sync is {cluster.sync}"


@rule("slots exist and advance")
def slots(cluster: Cluster, leader: str) -> Iterator[str]:
    if not cluster.config["postgresql"]["use_slots"]:
        return
    permanent = set(cluster.config.get("slots", {}))
    of_members = set(map(slot_of, database.members()))
    position = "coalesce(confirmed_flush_lsn, restart_lsn)"
    # This rule is the consumer of the permanent slots.
    for name in sorted(permanent - of_members):
        lagging = f"pg_replication_slots where slot_name = '{name}' and {position} < {mark(leader)}"
        database.query(leader, f"select pg_replication_slot_advance(slot_name, {mark(leader)}) from {lagging}")
    for member in database.members():
        sql = f"select slot_name, {position} >= {mark(leader)} as is_current from pg_replication_slots"
        found = {row["slot_name"]: row["is_current"] for row in database.query(member, sql)}
        followers = {slot_of(replica) for replica in replicas(leader) if upstream(cluster, leader, replica) == member}
        # Slots are only promised on members that can become the leader.
        expected = followers if cluster.tags(member).get("nofailover") else permanent | followers
        for name in sorted(expected - {slot_of(member)} - found.keys()):
            yield f"{member} lacks the slot {name}"
        for name, is_current in found.items():
            if name not in permanent | of_members:
                yield f"{member} still has the slot {name}"
            elif not is_current:
                yield f"the slot {name} of {member} does not advance"


def has_value(member: str, name: str, wanted: int | str) -> bool:
    sql = f"pg_size_bytes(current_setting('{name}')) = pg_size_bytes('{wanted}')"
    return bool(database.value(member, sql))


# https://patroni.readthedocs.io/en/latest/patroni_configuration.html
@rule("all members apply the configuration")
def configuration(cluster: Cluster, _: str) -> Iterator[str]:
    parameters = cluster.config["postgresql"]["parameters"]
    for member in database.members():
        if not has_value(member, RELOADED, parameters[RELOADED]):
            yield f"{member} has an old value of {RELOADED}"
        old = [name for name in NEED_RESTART if not has_value(member, name, parameters[name])]
        status = json.loads(api.patroni(member, "GET /patroni")[1])
        if old and not status.get("pending_restart"):
            yield f"{member} has an old value of {old[0]}, but no pending restart"
    if cluster.config["failsafe_mode"] and sorted(cluster.get("failsafe")) != database.members():
        yield f"/failsafe lists {sorted(cluster.get('failsafe'))}"


rashomon.main()
