"""The model, the generator and the invariant of kv.toml. Tests replace `pass  # in ...` by mistakes."""

import os
import random
import time
from collections import Counter

import rashomon


@rashomon.model(initial=None)
def document(stored, op):
    pass  # in the model
    if op.f == "get":
        op.expect(stored, f"a get missed the document {stored and stored['id']}")
        return stored
    if op.f == "put":
        return op.value
    if stored != op.value["from"]:
        op.expect({"status": 409, "body": stored})
        return stored
    op.expect({"status": 200, "body": None})
    return op.value["to"]


@rashomon.generator
class Chains:
    """Each client replaces the document that it has read."""

    def __init__(self, rng):
        self.rng, self.read, self.count = rng, {}, 0

    def next(self, client, is_reader):
        self.count += 1
        pass  # in the generator
        new = {"id": f"d{self.count}", "size": self.rng.randint(1, 9)}
        if client in self.read and not is_reader:
            return rashomon.Call("replace", "chain", {"from": self.read.pop(client), "to": new})
        return rashomon.Call("get", "chain")

    def observe(self, op):
        if op.f == "get" and op.outcome == "ok":
            self.read[op.fields["client"]] = op.result

    def final_reads(self):
        return [rashomon.Call("get", "chain")]


@rashomon.invariant("ids are unique")
def unique_ids(checkpoint):
    pass  # in the invariant
    ids = Counter(op.value["id"] for op in checkpoint.operations() if op.f == "put")
    yield from (f"{id} was put twice" for id, count in ids.items() if count > 1)


rashomon.main()
