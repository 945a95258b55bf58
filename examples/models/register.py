"""Registers by key, with read, write, cas and append: rashomon check --model-command 'python3 register.py' HISTORY"""

import rashomon


@rashomon.model(initial=None)
def register(value, op):
    if op.f == "write":
        return op.value
    if op.f == "append":
        return (value or "") + op.value
    if op.f == "cas":
        old, new = op.value
        op.expect(value == old)
        return new if value == old else value
    # Some stores return an empty text for a key that does not exist.
    if (op.result, value) != ("", None):
        op.expect(value)
    return value


rashomon.main()
