"""What the benchmark can search: cases, and the suites that group them."""

import collections
import re
import subprocess
import tomllib
from dataclasses import dataclass, replace
from pathlib import Path

FOLDER = Path(__file__).resolve().parent
ROOT = FOLDER.parents[1]
REAL_SYSTEMS = tomllib.loads((ROOT / "tools/real-bugs/bugs.toml").read_text())
BLIND_SYSTEMS = tomllib.loads((ROOT / "tools/real-bugs/blind.toml").read_text())
SECOND_BLIND_SYSTEMS = tomllib.loads((ROOT / "tools/real-bugs/second-blind-test/searches.toml").read_text())
HUNTED_SYSTEMS = tomllib.loads((ROOT / "tools/real-bugs/hunt.toml").read_text())
PLANTED_SYSTEMS = tomllib.loads((FOLDER / "planted/bugs.toml").read_text())
RACES = tomllib.loads((FOLDER / "races/bugs.toml").read_text())
QUICK_GROUPS = tomllib.loads((FOLDER / "quick.toml").read_text())["group"]
BINARY_BUDGET_S = 60
SIMULATION_BUDGET_S = 30
RACE_BUDGET_S = 20
REAL_BUDGET_S = 600
BLIND_TRIES = 2
DEPTH_BUGS = ["rocksdb-9922", "openraft-1113", "hashicorp-raft-697"]
DEPTH_BUDGET_S = 180
DEPTH_TRIES = 3


@dataclass(frozen=True)
class Case:
    """One search. It ends when it has found all `targets`, or used its budget. Without targets, it uses the whole budget."""

    name: str
    # The arguments of `rashomon test`, starting with the system.
    arguments: list
    budget_s: float
    # Entries as in real-bugs/bugs.toml. A failure counts for the first one that it matches.
    bugs: list
    # The ids of the bugs to find. A control must have none of them.
    targets: list
    is_control: bool = False
    needs_installation: bool = False
    tries: int = 1


def any_failure_case(name, arguments, budget_s, **fields):
    """For a system without other bugs, where every invalid run counts."""
    return Case(name, arguments, budget_s, [{"id": name, "signature": ""}], [name], **fields)


def binary_cases(system, server):
    arguments = [f"tools/bug-benchmark/planted/{system}.toml", f"--set=program={server}"]
    settings = PLANTED_SYSTEMS[system].get("settings", {})
    for bug in PLANTED_SYSTEMS[system]["bugs"]:
        feature = [f"--set={settings[bug]}"] if bug in settings else []
        yield any_failure_case(bug, [*arguments, f"--set=bug={bug}", *feature], BINARY_BUDGET_S)
    yield any_failure_case(f"{system}-control", arguments, BINARY_BUDGET_S, is_control=True)
    for setting in sorted(set(settings.values())):
        name = f"{system}-{setting.partition('=')[2]}-control"
        yield any_failure_case(name, [*arguments, f"--set={setting}"], BINARY_BUDGET_S, is_control=True)


def simulation_cases(server):
    listing = subprocess.check_output([server, "list", "bugs"], text=True)
    system_of = dict(re.findall(r"^ *([A-Z]+-\d+) +([\w-]+):", listing, re.MULTILINE))
    for bug, system in system_of.items():
        yield any_failure_case(f"sim-{bug}", [system, "--bug", bug], SIMULATION_BUDGET_S)
    for system in dict.fromkeys(system_of.values()):
        yield any_failure_case(f"sim-{system}-control", [system], SIMULATION_BUDGET_S, is_control=True)


def race_cases():
    for race in RACES:
        arguments = ["tools/bug-benchmark/races/server.toml", f"--set=race={race}"]
        repaired = [*arguments, "--set=repaired=true"]
        yield any_failure_case(f"race-{race}", arguments, RACE_BUDGET_S, needs_installation=True)
        yield any_failure_case(f"race-{race}-control", repaired, RACE_BUDGET_S, is_control=True, needs_installation=True)


def real_cases(systems):
    for name, system in systems.items():
        bugs = system["bug"]
        yield Case(name, system["buggy"].split(), REAL_BUDGET_S, bugs, [bug["id"] for bug in bugs], needs_installation=True)
        if "control" in system:
            control = any_failure_case(f"{name}-control", system["control"].split(), REAL_BUDGET_S, is_control=True, needs_installation=True)
            if system.get("has_open_bugs"):
                control = replace(control, bugs=bugs, targets=[bug["id"] for bug in bugs if "fixed" in bug])
            yield control


def cases_without_targets(suite, systems, budget_s, tries=1):
    for name, arguments in systems.items():
        yield Case(f"{suite}-{name}", arguments.split(), budget_s, bugs=[], targets=[], needs_installation=True, tries=tries)


def catalog(server):
    """Maps the name of each suite, case and bug to its cases. `server` is the binary with our servers."""
    suites = {system: list(binary_cases(system, server)) for system in PLANTED_SYSTEMS}
    suites["simulation"] = list(simulation_cases(server))
    suites["races"] = list(race_cases())
    suites["real"] = list(real_cases(REAL_SYSTEMS))
    suites["blind"] = list(real_cases(BLIND_SYSTEMS))
    suites["second-blind"] = list(cases_without_targets("second-blind", SECOND_BLIND_SYSTEMS, REAL_BUDGET_S, BLIND_TRIES))
    suites["hunt"] = list(cases_without_targets("hunt", HUNTED_SYSTEMS, REAL_BUDGET_S))
    cases = [case for suite in suites.values() for case in suite]
    by_bug = {bug: [replace(case, targets=[bug])] for case in cases if not case.is_control for bug in case.targets}
    by_name = by_bug | {case.name: [case] for case in cases}
    suites["quick"] = [replace(case, budget_s=group["cpu_s"]) for group in QUICK_GROUPS for case in select(by_name, group["names"])]
    suites["depth"] = [replace(case, budget_s=DEPTH_BUDGET_S, tries=DEPTH_TRIES) for case in select(by_name, DEPTH_BUGS)]
    return suites | by_name


def select(cases_by_name, names):
    """Real bugs of the same system share one search."""
    groups = collections.defaultdict(list)
    for name in names:
        for case in cases_by_name[name]:
            groups[case.name].append(case)
    return [merge(group) for group in groups.values()]


def merge(cases):
    targets = dict.fromkeys(bug for case in cases for bug in case.targets)
    return replace(cases[0], targets=list(targets), budget_s=max(case.budget_s for case in cases), tries=max(case.tries for case in cases))
