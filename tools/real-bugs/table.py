"""Prints the results of all tries as Markdown."""

import collections
import math
import statistics


def print_row(*cells):
    print("|", " | ".join(map(str, cells)), "|")


def print_header(*titles):
    print_row(*titles)
    print("|" + "---|" * len(titles))


def count_finds(bug, tries):
    return sum(bug["id"] in result["found"] for result in tries)


def describe_finds(bug, tries):
    return f"{count_finds(bug, tries)} of {len(tries)}" if tries else "not run"


def median_cpu_s(bug, tries):
    """A miss counts as endless, so there is only a median if most tries have found the bug."""
    times = [result["found"].get(bug["id"], {}).get("cpu_s", math.inf) for result in tries]
    median = statistics.median(times or [math.inf])
    return "" if median == math.inf else f"{median:.0f}"


def print_bugs(systems, tries):
    print_header("Bug", "What happens", "Proven", "Found", "Median CPU s", "In the control")
    are_found = []
    for name, system in systems.items():
        buggy = tries[name, "buggy"]
        for bug in system["bug"]:
            link = f"[{bug['id']}]({bug['source']})"
            control = describe_finds(bug, tries[name, "control"]) if "fixed" in bug else "no fixed release"
            print_row(link, bug["about"], "yes" if "proven" in bug else "no", describe_finds(bug, buggy), median_cpu_s(bug, buggy), control)
            are_found.append(2 * count_finds(bug, buggy) > len(buggy))
    print(f"\n{sum(are_found)} of {len(are_found)} bugs were found in more than half of their tries.\n")


def print_swarms(tries):
    print_header("System", "CPU s of each try", "Runs", "Signatures that no bug of the list explains")
    for (name, version), results in tries.items():
        if results:
            outcomes = collections.Counter(outcome for result in results for outcome in result["outcomes"])
            others = sorted({signature for result in results for signature in result["other_signatures"]})
            print_row(
                f"{name}, {version}",
                ", ".join(f"{result['cpu_s']:.0f}" for result in results),
                ", ".join(f"{count} {outcome}" for outcome, count in outcomes.most_common()),
                "; ".join(f"`{signature}`" for signature in others),
            )


def print_tables(systems, results):
    tries = collections.defaultdict(list)
    for result in results:
        tries[result["system"], result["version"]].append(result)
    print_bugs(systems, tries)
    print_swarms(tries)
