"""Installs packages of conda-forge without conda, with the library rattler. Needs Python 3.10 and pip.

Usage: python3 conda.py CACHE PREFIX PACKAGE...    only one process at a time may use CACHE
"""

import asyncio
import os
import subprocess
import sys
from pathlib import Path

RATTLER = "py-rattler==0.30.0"
MIN_PYTHON = (3, 10)


def download_rattler(cache):
    folder = cache / RATTLER
    if not folder.exists():
        unfinished = cache / "unfinished"
        options = ["--quiet", "--upgrade", "--no-user", "--only-binary", ":all:", "--disable-pip-version-check"]
        pip = subprocess.run([sys.executable, "-m", "pip", "install", *options, "--target", unfinished, RATTLER])
        if pip.returncode != 0:
            sys.exit(f"pip can't install {RATTLER}")
        unfinished.rename(folder)
    return folder


async def install(cache, prefix, packages):
    sys.path.insert(0, str(download_rattler(cache)))
    import rattler

    client = rattler.Client.from_config(rattler.Config.load_from_default_locations("rattler"))
    records = await rattler.solve(
        ["conda-forge"],
        packages,
        gateway=rattler.Gateway(cache_dir=cache / "repodata", client=client),
        virtual_packages=rattler.VirtualPackage.detect(),
        add_pip_as_python_dependency=True,
    )
    await rattler.install(
        records,
        prefix,
        cache_dir=cache / "pkgs" / "rattler",
        client=client,
        execute_link_scripts=True,
        show_progress=False,
    )


if sys.version_info < MIN_PYTHON:
    sys.exit("this Python is older than 3.10: get a newer one, or micromamba, mamba or conda")
try:
    asyncio.run(install(Path(sys.argv[1]), sys.argv[2], sys.argv[3:]))
except Exception as error:  # A traceback would hide the reason.
    sys.exit(str(error))
# The threads of rattler are still running, and can crash Python while it shuts down.
os._exit(0)
