"""The directory watcher replicates each new database."""

from collections.abc import Iterator

import rashomon


@rashomon.invariant("each database has a replica")
def replicated(_: rashomon.Checkpoint) -> Iterator[str]:
    status, unreplicated = rashomon.http("GET", "/unreplicated")
    if status != 200:
        raise rashomon.Info(str(unreplicated))
    for name in unreplicated:
        yield f"{name} has no replica"


rashomon.main()
