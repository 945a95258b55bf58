"""Builds and installs programs before the measurement starts."""

import hashlib
import shutil
import subprocess
import tempfile
import tomllib
from pathlib import Path

from cases import ROOT

CACHE = ROOT / "target/bug-benchmark"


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
    sources = CACHE / commit
    if not sources.exists():
        subprocess.run(["git", "clone", "--quiet", "--shared", "--no-checkout", ROOT, sources], check=True)
    subprocess.run(["git", "checkout", "--quiet", "--detach", commit], cwd=sources, check=True)
    profile, folder = ("dev", "debug") if is_debug else ("release", "release")
    subprocess.run(["cargo", "build", "--locked", "--profile", profile, "--target-dir", "target"], cwd=sources, check=True)
    return sources / "target" / folder / "rashomon"


def install(binary, system):
    path = ROOT / system
    if path.suffix == ".toml":
        subprocess.run(tomllib.loads(path.read_text())["build"], shell=True, cwd=path.parent, check=True)
    else:
        subprocess.run([binary, "install", "--allow-commands", system], cwd=ROOT, stdout=subprocess.DEVNULL, check=True)
