"""Posts orders to the port in its argument, and prints a step for each one that the service has accepted."""

import itertools
import json
import sys
import time
from contextlib import closing
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException


def post(order):
    with closing(HTTPConnection("127.0.0.1", int(sys.argv[1]), timeout=30)) as connection:
        connection.request("POST", "/orders", order)
        return connection.getresponse().status


for number in itertools.count():
    order = json.dumps({"id": number, "amount": 10})
    try:
        if post(order) == HTTPStatus.CREATED:
            print(json.dumps({"type": "ok", "f": "produce", "topic": "orders", "value": order}), flush=True)
    except (OSError, HTTPException) as error:
        print(error, file=sys.stderr)
    time.sleep(0.2)
