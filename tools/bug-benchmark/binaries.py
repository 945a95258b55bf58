"""Builds and installs programs before the measurement starts."""

import hashlib
import shutil
import subprocess
import tempfile
import tomllib
from pathlib import Path

from cases import ROOT

CACHE = ROOT / "target/bug-benchmark"
# Both sides must be optimized alike, also if the baseline is a commit whose release profile has link-time optimization.
RELEASE_PROFILE = ('lto="off"', "incremental=true", "codegen-units=256")


def stable_copy(binary):
    """A rebuild during the benchmark must not change what is measured."""
    checksum = hashlib.sha256(binary.read_bytes()).hexdigest()[:12]
    copy = CACHE / checksum / "rashomon"
    if not copy.exists():
        copy.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=CACHE) as folder:
            Path(shutil.copy(binary, folder)).rename(copy)
    return copy


def baseline_binary(path_or_commit, is_debug):
    if Path(path_or_commit).is_file():
        return Path(path_or_commit)
    command = ["git", "rev-parse", "--verify", "--quiet", f"{path_or_commit}^{{commit}}"]
    commit = subprocess.run(command, cwd=ROOT, capture_output=True, text=True).stdout.strip()
    if not commit:
        raise OSError(f"the baseline {path_or_commit} is neither a file nor a commit")
    profile, folder = ("dev", "debug") if is_debug else ("release", "release")
    binary = CACHE / commit / folder / "rashomon"
    if binary.exists():
        return binary
    # All baselines share one checkout and its target folder, so each only compiles what differs from the last one.
    sources = CACHE / "sources"
    if not sources.exists():
        subprocess.run(["git", "clone", "--quiet", "--shared", "--no-checkout", ROOT, sources], check=True)
    subprocess.run(["git", "checkout", "--quiet", "--detach", commit], cwd=sources, check=True)
    build = ["cargo", "build", "--locked", "--profile", profile, "--target-dir", "target"]
    subprocess.run([*build, *(f"--config=profile.release.{setting}" for setting in RELEASE_PROFILE)], cwd=sources, check=True)
    binary.parent.mkdir(parents=True, exist_ok=True)
    Path(shutil.copy(sources / "target" / folder / "rashomon", binary.with_suffix(".new"))).rename(binary)
    return binary


def install(binary, system):
    path = ROOT / system
    description = tomllib.loads(path.read_text()) if path.suffix == ".toml" else {}
    if "build" in description:
        subprocess.run(description["build"], shell=True, cwd=path.parent, check=True)
    # A role may use a built-in system.
    if "build" not in description or "role" in description:
        subprocess.run([binary, "install", "--allow-commands", system], cwd=ROOT, stdout=subprocess.DEVNULL, check=True)
