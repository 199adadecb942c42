"""ledger_database.py PORT: appends the line of each connection to the file `ledger`, and then closes the connection."""

import socket
import sys
from pathlib import Path

with socket.create_server(("127.0.0.1", int(sys.argv[1]))) as server:
    print("listening", flush=True)
    while True:
        connection, _ = server.accept()
        with connection, connection.makefile("rb") as lines, Path("ledger").open("ab") as ledger:
            ledger.write(lines.readline())
