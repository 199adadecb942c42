"""waiting_client.py COPY: prints a step, an open invoke and half a line, and waits. Copy 1 ignores SIGTERM."""

import os
import signal
import sys
import time


def shut_down(*_):
    while os.getppid() == shell:
        time.sleep(0.01)
    time.sleep(0.1)
    sys.exit("outlived the shell")


shell = os.getppid()
signal.signal(signal.SIGTERM, signal.SIG_IGN if sys.argv[1] == "1" else shut_down)
print('{"type": "ok", "f": "start"}')
print('{"type": "invoke", "f": "work"}')
print('{"type": "ok", "f": "wo', end="", flush=True)
os.write(2, b"waiting\n")
time.sleep(600)
