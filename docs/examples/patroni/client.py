"""`client.py NODES N` writes to node N until it is stopped. `client.py NODES read` reads from the primary."""

import json
import sys
import time
import uuid

import psycopg

nodes, task = dict(entry.split("=") for entry in sys.argv[1].split(",")), sys.argv[2]
hosts = ",".join(nodes.values()) if task == "read" else nodes[task]
url = f"postgresql://postgres@{hosts}/postgres?target_session_attrs=read-write&connect_timeout=2"

if task == "read":
    with psycopg.connect(url) as db:
        values = [value for (value,) in db.execute("select value from writes")]
    print(json.dumps({"type": "ok", "f": "read", "value": values}))
    sys.exit()

while True:
    write, outcome = {"f": "write", "value": uuid.uuid4().hex, "node": int(task)}, "fail"
    print(json.dumps({"type": "invoke", **write}), flush=True)
    try:
        with psycopg.connect(url, autocommit=True) as db:
            outcome = "info"  # after an error from here on, the row may exist
            db.execute("insert into writes values (%s)", [write["value"]])
        print(json.dumps({"type": "ok", **write}), flush=True)
    except psycopg.Error as error:
        print(json.dumps({"type": outcome, **write, "error": str(error)}), flush=True)
    time.sleep(0.2)
