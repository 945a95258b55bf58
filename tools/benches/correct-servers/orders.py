"""The invariant of shop.toml."""

import rashomon


@rashomon.invariant("no accepted order is lost")
def no_order_is_lost(checkpoint):
    accepted = {op.value["id"] for op in checkpoint.operations() if op.f == "place" and op.outcome == "ok"}
    status, stored = rashomon.http("GET", "/orders")
    if status != 200:
        raise OSError(f"listing the orders returned the status {status}")
    for order in sorted(accepted - set(stored)):
        yield f"order {order} is lost"


rashomon.main()
