"""Runs each call of Rashomon as one transaction of PostgreSQL."""

import functools
import json
import os
import sys

import psycopg2

ADDRESSES = os.environ["RASHOMON_ADDRESSES"].split()
HOME = ADDRESSES.index(os.environ["RASHOMON_ADDRESS"])
READ_NODE = HOME if os.environ["RASHOMON_SET_READS"] == "home" else 0
ISOLATION = os.environ["RASHOMON_SET_ISOLATION"].replace("-", " ")
UPSERT = "insert into objects values (%s, %s) on conflict (key) do update set value = "


class Overdrawn(Exception):
    """A transfer exceeds the balance."""


@functools.cache
def connection(node):
    host, port = ADDRESSES[node].split(":")
    opened = psycopg2.connect(host=host, port=port, user="rashomon", dbname="postgres")
    # Replicas don't support serializable transactions.
    opened.isolation_level = "repeatable read" if node > 0 and ISOLATION == "serializable" else ISOLATION
    return opened


def read(cursor, key):
    cursor.execute("select (select value from objects where key = %s)", [key])
    return cursor.fetchone()[0]


def write(cursor, key, value):
    cursor.execute(UPSERT + "excluded.value", [key, json.dumps(value)])
    return value


def append(cursor, key, value):
    cursor.execute(UPSERT + "objects.value || excluded.value", [key, json.dumps([value])])
    return value


def balances(cursor):
    cursor.execute("select name, balance from accounts")
    return dict(cursor)


def transfer(cursor, source, target, amount):
    """Computes the balances in the client, so that only the isolation level keeps them right."""
    before = balances(cursor)
    if before[source] < amount:
        raise Overdrawn("the account would be overdrawn")
    for name, balance in sorted({source: before[source] - amount, target: before[target] + amount}.items()):
        cursor.execute("update accounts set balance = %s where name = %s", [balance, name])


def execute(cursor, f, key, value):
    """Returns the value of the completion."""
    if f == "txn":
        return [[step, key, execute(cursor, step, key, value)] for step, key, value in value]
    if f == "transfer":
        transfer(cursor, value["from"], value["to"], value["amount"])
        return value
    if f in ("read", "r"):
        return read(cursor, key) if key else balances(cursor)
    return {"w": write, "append": append, "add": append}[f](cursor, key, value)


def outcome(node, call):
    commit_was_sent = False
    try:
        with connection(node) as transaction:
            value = execute(transaction.cursor(), call["f"], call.get("key"), call.get("value"))
            commit_was_sent = True
        return {"type": "ok", "value": value}
    except (Overdrawn, psycopg2.extensions.TransactionRollbackError) as error:
        return {"type": "fail", "error": str(error).splitlines()[0]}
    except psycopg2.Error as error:
        connection.cache_clear()
        return {"type": "info" if commit_was_sent else "fail", "error": str(error).partition("\n")[0]}


for line in sys.stdin:
    call = json.loads(line)
    steps = [step[0] for step in call["value"]] if call["f"] == "txn" else [call["f"]]
    node = READ_NODE if set(steps) <= {"read", "r"} else 0
    print(json.dumps({**outcome(node, call), "node": f"n{node + 1}"}), flush=True)
