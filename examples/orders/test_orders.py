"""Ordinary integration tests. They know nothing about Rashomon or faults."""

import json
import time
import uuid
from urllib.request import Request, urlopen

ORDERS = "http://api:8000/customers/ann/orders"
TIMEOUT_S = 5


def test_orders_are_accepted():
    for _ in range(5):
        response = urlopen(Request(f"{ORDERS}/{uuid.uuid4()}", method="PUT"), timeout=TIMEOUT_S)
        assert response.status == 202
        time.sleep(0.2)


def test_all_orders_are_charged():
    orders = json.load(urlopen(ORDERS, timeout=TIMEOUT_S))
    assert orders
    for order, state in orders.items():
        assert state == "charged", f"order {order} is {state}"
