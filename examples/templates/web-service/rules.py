"""What the application promises. Rashomon provides the package `rashomon`, and runs this after the last fault."""

import json
from collections import Counter
from collections.abc import Iterator
from urllib.request import urlopen

import rashomon


@rashomon.invariant("every order is charged once")
def every_order_is_charged_once(checkpoint: rashomon.Checkpoint) -> Iterator[str]:
    with urlopen("http://payments:8000/charges", timeout=5) as response:
        charges = Counter(charge["order"] for charge in json.load(response))
    # After a timeout, an order may or may not exist. Only an accepted one must be charged.
    for op in checkpoint.operations():
        if op.f == "place":
            order = op.value["id"]
            if charges[order] > 1 or (op.outcome == "ok" and charges[order] == 0):
                yield f"order {order} was charged {charges[order]} times"


rashomon.main()
