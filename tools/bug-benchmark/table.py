"""Prints the result of a try, and the summary of all tries as Markdown."""

import collections
import math
import statistics


def describe_find(bug, find):
    scenario = f", scenario {find['scenario']}" if find["scenario"] else ""
    return f"found {bug} after {find['cpu_s']:.1f} s (seed {find['seed']}{scenario}, {find['signature']})"


def print_result(result):
    runs = ", ".join(f"{count} {outcome}" for outcome, count in result.outcomes.most_common()) or "none finished"
    finds = [describe_find(bug, find) for bug, find in result.found.items()]
    lines = [f"{result.case.name}, {result.side}: {'; '.join(finds) or 'found nothing'}. {result.cpu_s:.1f} CPU s, runs: {runs}"]
    lines += [f"    other failure: {signature}" for signature in sorted(result.other_signatures)]
    lines += [f"    error: {error}" for error in result.errors]
    print("\n".join(lines), flush=True)


def print_row(*cells):
    print("|", " | ".join(cells), "|")


def median_cpu_s(bug, results):
    """A miss counts as endless, so the median is only finite if most tries have found the bug."""
    return statistics.median(result.found[bug]["cpu_s"] if bug in result.found else math.inf for result in results)


def describe_finds(bug, results):
    if not results:
        return "not run"
    finds = f"{sum(bug in result.found for result in results)} of {len(results)}"
    median = median_cpu_s(bug, results)
    if median < math.inf:
        finds += f", {median:.1f} s"
    scenarios = {result.found[bug]["scenario"] for result in results if bug in result.found} - {None}
    return f"{finds} ({', '.join(sorted(scenarios))})" if scenarios else finds


def print_totals(side, results):
    searches = [result for result in results if not result.case.is_control]
    finds = sum(len(result.found) for result in searches)
    targets = sum(len(result.case.targets) for result in searches)
    cpu_s = sum(result.cpu_s for result in searches)
    if searches:
        cost = f", {cpu_s / finds:.1f} CPU s per find" if finds else ""
        print(f"{side}: {finds} of {targets} possible finds in {cpu_s:.0f} CPU s{cost}")
    controls = [result for result in results if result.case.is_control]
    if controls:
        print(f"{side}: {sum(not result.errors for result in controls)} of {len(controls)} tries of controls passed")


def print_changes(results_by_bug):
    gained, lost = [], []
    for bug, sides in results_by_bug.items():
        if sides["baseline"] and sides["current"]:
            was_found = median_cpu_s(bug, sides["baseline"]) < math.inf
            is_found = median_cpu_s(bug, sides["current"]) < math.inf
            if was_found != is_found:
                (gained if is_found else lost).append(bug)
    print(f"gained: {', '.join(gained) or 'none'}")
    print(f"lost: {', '.join(lost) or 'none'}")


def print_summary(sides, results):
    results_by_bug = collections.defaultdict(lambda: {side: [] for side in sides})
    for result in sorted(results, key=lambda result: result.case.name):
        if not result.case.is_control:
            for bug in result.case.targets:
                results_by_bug[bug][result.side].append(result)
    if results_by_bug:
        print()
        print_row("Bug", *(f"{side}: found, median CPU time" for side in sides))
        print("|---" * (len(sides) + 1) + "|")
    for bug, by_side in results_by_bug.items():
        print_row(bug, *(describe_finds(bug, by_side[side]) for side in sides))
    print()
    for side in sides:
        print_totals(side, [result for result in results if result.side == side])
    if "baseline" in sides:
        print_changes(results_by_bug)
    for result in results:
        for error in result.errors:
            print(f"error: {result.case.name}, {result.side}: {error}")
