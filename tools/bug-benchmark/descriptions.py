"""Adapts descriptions to an older baseline, which would reject the fields that were added since."""

import functools
import json
import re
import subprocess
import tomllib
from dataclasses import replace

from cases import ROOT

CURL_COMMAND = r'begin = ["curl", "--silent", "--fail", "--noproxy", "*", "--request", "\1", "http://{{ ip }}:{{ port }}\2"]'


def adapt(case, binary):
    if binary.side != "baseline":
        return case
    system, *options = case.arguments
    return replace(case, arguments=[without_unknown_fields(system, binary.path), *options])


@functools.cache
def without_unknown_fields(system, binary):
    """Only handles top-level fields of one line, fault requests without a body, and ranges. The copy is next to the original, so that its relative paths work."""
    file, separator, version = system.partition("@")
    path = ROOT / file
    if path.suffix != ".toml":
        return system
    text = path.read_text()
    schema = json.loads(subprocess.check_output([binary, "schema"]))
    unknown = sorted(set(tomllib.loads(text)) - set(schema["properties"]))
    if "disk_model" not in unknown and "bit-flips" in text and "bit-flips" not in json.dumps(schema["definitions"]["DiskModel"]):
        unknown.append("disk_model")
    if "request" not in schema["definitions"]["CustomFault"]["properties"]:
        text = re.sub(r'^request = "(\w+) (\S+)"$', CURL_COMMAND, text, flags=re.MULTILINE)
    if "SafeValues" not in schema["definitions"]:
        text = re.sub(r'safe = "(\w+)\.\.(\w+)"', r'safe = ["\1", "\2"]', text)
    for field in unknown:
        print(f"the baseline runs {file} without {field}", flush=True)
        text = re.sub(rf"^{field} = .*\n", "", text, count=1, flags=re.MULTILINE)
    if text == path.read_text():
        return system
    copy = path.with_suffix(".baseline.toml")
    copy.write_text(text)
    return f"{copy}{separator}{version}"
