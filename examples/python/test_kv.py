"""The same runs from pytest. The wheel of Rashomon provides the fixture."""

from pathlib import Path

DESCRIPTION = Path(__file__).with_name("kv.toml")


def test_the_store_survives_faults(rashomon_test):
    rashomon_test(DESCRIPTION, nemesis=["partition", "kill"], time_limit="10s")


def test_stale_reads_are_found(rashomon_test):
    verdict = rashomon_test(DESCRIPTION, set={"bug": "stale-reads"}, time_limit="5s", expect="invalid")
    assert verdict["anomalies"][0]["kind"] == "stale read"
