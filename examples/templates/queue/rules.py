"""What the application promises. Rashomon provides the package `rashomon`, and runs this after the last fault."""

import rashomon


@rashomon.invariant("every accepted job is done")
def every_job_is_done(checkpoint):
    # After a timeout, a job may or may not exist. Only an accepted one must be done.
    accepted = [op for op in checkpoint.operations() if op.f == "submit" and op.outcome == "ok"]
    finished = {key: rashomon.http("GET", f"/{key}")[1] for key in sorted({op.key for op in accepted})}
    for op in accepted:
        if op.value["id"] not in finished[op.key]:
            yield f"job {op.value['id']} was accepted, but never done"


rashomon.main()
