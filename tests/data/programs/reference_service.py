"""A leader election with switches for correct designs and for bugs. tests/tools/reference_runs.py lists the switches.

    reference_service.py ZOOKEEPER ID TIMEOUT_MS PEERS DIRECTORY

The switches are in the environment. Several times a second, each node appends a line to the file WORK. `Record` in
tests/tools/reference_work.py describes its fields.
"""

import contextlib
import json
import os
import signal
import socket
import sys
import threading
import time
import uuid
from pathlib import Path

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import KazooException, NoNodeError
from kazoo.recipe import election, lock
from kazoo.retry import KazooRetry

ZOOKEEPER, NODE, TIMEOUT_MS, PEERS, DIRECTORY = sys.argv[1:]
RECIPE = os.environ["RECIPE"]
EPOCHS = os.environ["EPOCHS"]
SESSIONS = os.environ["SESSIONS"]
ON_LOSS = os.environ["ON_LOSS"]
CLAIMS = os.environ["CLAIMS"]
FIRST_LEADER = os.environ["FIRST_LEADER"]
REJOINS = os.environ["REJOINS"]
TAKEOVER_S = float(os.environ.get("TAKEOVER_S", "0"))
PREPARES = os.environ.get("PREPARES", "as-owner")
JOINS = os.environ.get("JOINS", "at-once")
STANDBYS = os.environ.get("STANDBYS", "stand")
MEMBER_NAME = os.environ.get("MEMBER_NAME", "node")
BUG = os.environ["BUG"]
WORK = os.environ["WORK"]
PATH = "/app/leader"
DATA = "/app/data"
QUEUE = "/app/queue" if RECIPE in ("published", "claims-only") else PATH
MEMBERS = "/app/members"
HAD_LEADER = Path(WORK).with_name("had-leader")
EXIT_AFTER_S = 2
SLOW_REJOIN_S = 2
STEP_S = 0.1
TIMEOUT_S = int(TIMEOUT_MS) / 1000
PATIENCE_S = 2 * TIMEOUT_S
"""When every design gives up a session that it cannot resume. A wiped ZooKeeper never reports the expiry."""
RETRY = {"max_tries": -1, "delay": STEP_S, "max_delay": 2 * STEP_S}


class Role:
    """Prints the claims, and does the work. Callers hold `mutex`."""

    def __init__(self):
        self.mutex = threading.Lock()
        self.term = self.epoch = self.znode = None
        self.leads_since_s = None
        self.contact_s = 0
        self.registered = False
        self.was_registered = False
        self.member = None
        self.members = []
        self.connected_s = 0
        self.next_since_s = None
        self.file = os.open(WORK, os.O_WRONLY | os.O_APPEND | os.O_CREAT)

    def lead(self, znode, czxid):
        if self.term is None:
            self.term = uuid.uuid4().hex[:8]
            HAD_LEADER.touch()
            self.znode = znode
            self.leads_since_s = time.monotonic()
            self.contact_s = self.leads_since_s
            self.epoch = None if EPOCHS == "no" else 1 if BUG == "same-epoch" else czxid
            self.say(leads=PATH, **({} if self.epoch is None else {"epoch": self.epoch}))
            self.work()

    def follow(self):
        self.next_since_s = None
        if self.term is not None and BUG != "never-steps-down":
            self.work()
            self.term = self.epoch = self.znode = None
            self.say(follows=PATH)

    def work(self):
        self.record(
            term=self.term,
            epoch=self.epoch,
            contact_s=self.contact_s,
            registered=self.registered,
            member=self.member,
            members=self.members,
            connected_s=self.connected_s,
            next_since_s=self.next_since_s,
        )

    def exit(self):
        """Exits like a crash: the node prints nothing, and leaves its sessions to expire."""
        self.record(exits=True)
        os._exit(1)

    def exit_if_first_leader(self):
        if self.term and time.monotonic() - self.leads_since_s > EXIT_AFTER_S:
            with contextlib.suppress(FileExistsError):
                Path(WORK).with_name("leader-exited").touch(exist_ok=False)
                self.exit()

    def record(self, **fields):
        line = json.dumps({"time_s": time.monotonic(), "node": int(NODE), **fields})
        os.write(self.file, f"{line}\n".encode())

    def say(self, **fields):
        if CLAIMS == "yes":
            print(json.dumps({**fields, "at_ns": time.monotonic_ns()}), flush=True)


class PromptLock(lock.Lock):
    """kazoo's Lock backs off for up to a minute, and has no setting for that."""

    def __init__(self, *args, **kwargs):
        super().__init__(*args, **kwargs)
        self._retry = KazooRetry(**RETRY)


class Candidate:
    """Stands for election until it is closed. After an expiry, its clients open new sessions by themselves."""

    def __init__(self, role):
        self.role, self.name = role, uuid.uuid4().hex
        self.closed = self.expired = False
        self.losses = 0
        self.interruptions = 0
        self.lost_at = {}
        self.writing = None
        self.clients = [self.new_client() for _ in range(int(SESSIONS))]
        self.client = self.clients[0]
        self.client.Lock = lambda *args: PromptLock(self.client, *args)
        in_background(self.run)

    def new_client(self):
        client = KazooClient(ZOOKEEPER, timeout=TIMEOUT_S, connection_retry=RETRY, command_retry=RETRY)
        client.add_listener(lambda state: self.on_state(client, state))
        return client

    def on_state(self, client, state):
        with self.role.mutex:
            if state == KazooState.CONNECTED:
                self.lost_at.pop(client, None)
                self.role.connected_s = time.monotonic()
                return
            self.lost_at.setdefault(client, time.monotonic())
            if client is not self.client or self.closed:
                return
            self.losses += 1
            self.expired |= state == KazooState.LOST
            if ON_LOSS != "wait" or state == KazooState.LOST:
                self.interruptions += 1
                self.role.follow()
            if ON_LOSS == "exit":
                self.role.exit()

    def gives_up(self):
        if ON_LOSS == "new-session" and self.losses:
            return True
        return any(time.monotonic() - since > PATIENCE_S for since in self.lost_at.values())

    def close(self):
        """Steps down before the znode is released. Returns the threads that close the sessions."""
        self.closed = True
        self.role.follow()
        return [in_background(stop_client, client) for client in self.clients]

    def run(self):
        for client in self.clients:
            client.start_async().wait()
        in_background(self.stay_registered)
        if JOINS == "in-order":
            self.wait_for_turn()
        if STANDBYS == "idle" and NODE != "0":
            return
        set_up_session = None
        while not self.closed and not (BUG == "stands-once" and self.expired):
            with contextlib.suppress(KazooException):
                if (session := self.client.client_id) != set_up_session:
                    self.client.ensure_path(DATA)
                    set_up_session = session
                getattr(self, f"stand_with_{RECIPE.replace('-', '_')}")()
            time.sleep(STEP_S)

    def wait_for_turn(self):
        """At first, node 0 leads and node 1 is next in line. The printed time relates the work file to the run's clock."""
        joined = Path(WORK).with_name(f"joined-{NODE}")
        while NODE != "0" and not joined.exists() and not self.closed:
            with contextlib.suppress(KazooException):
                if HAD_LEADER.exists() and (RECIPE == "znode" or len(self.client.get_children(QUEUE)) >= int(NODE)):
                    joined.touch()
            time.sleep(STEP_S)
        if STANDBYS == "idle" and NODE == "0":
            # The node takes the znode before it is ready, and so before its fault counts as healed.
            with contextlib.suppress(KazooException):
                self.client.create(PATH, ephemeral=True, makepath=True)
        with self.role.mutex:
            print(json.dumps({"joined": True, "at_ns": time.monotonic_ns()}), flush=True)

    def stay_registered(self):
        """Polls the node's member znode, and creates it if it is missing."""
        missing_since_s = None
        while not self.closed:
            with contextlib.suppress(KazooException):
                sent_s = time.monotonic()
                members = self.list_children(MEMBERS)
                session, _ = self.client.client_id or (None, None)
                if session is None:
                    continue
                member = NODE if MEMBER_NAME == "node" else f"{NODE}-{session:x}"
                registered = member in members
                with self.role.mutex:
                    self.role.member = member
                    self.role.members = members
                    self.role.contact_s = sent_s
                    self.role.registered = registered
                    self.role.was_registered |= registered
                missing_since_s = None if registered else missing_since_s or sent_s
                delay_s = SLOW_REJOIN_S if REJOINS == "slowly" and self.role.was_registered else 0
                if missing_since_s and sent_s - missing_since_s >= delay_s:
                    self.client.create(f"{MEMBERS}/{member}", ephemeral=True, makepath=True)
            time.sleep(STEP_S)

    def list_children(self, path):
        try:
            return self.client.get_children(path)
        except NoNodeError:
            return []

    def prepare(self):
        """Spends TAKEOVER_S of running time as the next in line. Returns False if a loss made the node abandon that."""
        if not HAD_LEADER.exists():
            return True
        interruptions = self.interruptions
        with self.role.mutex:
            self.role.next_since_s = time.monotonic()
            self.role.work()
        for _ in range(round(TAKEOVER_S / STEP_S)):
            time.sleep(STEP_S)
            if self.closed or interruptions != self.interruptions:
                return False
        with self.role.mutex:
            self.role.work()
            self.role.next_since_s = None
        return True

    def stand_with_znode(self):
        stat = self.client.exists(PATH)
        if stat is None:
            if PREPARES == "first" and not self.prepare():
                return
            self.client.create(PATH, ephemeral=BUG != "persistent-znode")
        elif BUG == "deletes-the-leader" and self.losses:
            self.losses = 0
            self.client.delete(PATH)
        if stat is None or BUG != "persistent-znode":
            self.hold(PATH)

    def stand_with_lock(self):
        recipe = self.client.Lock(PATH)
        with recipe:
            self.hold(f"{PATH}/{recipe.node}")

    def stand_with_election(self):
        recipe = election.Election(self.client, PATH)
        recipe.run(lambda: self.hold(f"{PATH}/{recipe.lock.node}"))

    def stand_with_semaphore(self):
        recipe = lock.Semaphore(self.client, PATH)
        with recipe:
            self.hold(recipe.create_path)

    def stand_with_sequence(self):
        if znode := self.queue_up():
            self.hold(znode)

    stand_with_claims_only = stand_with_sequence

    def stand_with_published(self):
        """The first in the queue creates a separate leader znode."""
        znode = self.queue_up()
        if znode is None:
            return
        if not self.client.exists(PATH):
            if PREPARES == "first" and not self.prepare():
                return
            transaction = self.client.transaction()
            transaction.check(znode, 0)
            transaction.create(PATH, ephemeral=True)
            transaction.commit()
        self.hold(PATH)

    def queue_up(self):
        """Returns the node's znode if its turn has come. The name finds a znode whose create lost its response."""
        line = sorted(self.list_children(QUEUE), key=lambda name: name[-10:])
        place = next((index for index, name in enumerate(line) if name.startswith(self.name)), None)
        if place is None:
            self.client.create(f"{QUEUE}/{self.name}-", ephemeral=True, sequence=True, makepath=True)
            return None
        if place > 0 and BUG != "hasty":
            return None
        while place > 0 and self.client.exists(f"{QUEUE}/{line[place - 1]}"):
            time.sleep(STEP_S)
        return f"{QUEUE}/{line[place]}"

    def hold(self, znode):
        """Leads while ZooKeeper confirms that this session owns the znode. No recipe of kazoo notices its loss."""
        first_losses = self.losses
        prepared = PREPARES == "first"
        while not self.closed:
            losses, session = self.losses, self.client.client_id
            if BUG == "leaks-its-znode" and losses > first_losses:
                self.name = uuid.uuid4().hex
                return
            with contextlib.suppress(KazooException):
                stat = self.client.exists(znode)
                with self.role.mutex:
                    current = session and losses == self.losses and not self.closed
                    if current and (stat is None or stat.ephemeralOwner not in (session[0], 0)):
                        self.role.follow()
                        return
                    if current and prepared:
                        self.role.lead(znode, stat.czxid)
                if current and not prepared:
                    prepared = self.prepare()
                    continue
            time.sleep(STEP_S)

    def write(self):
        """ZooKeeper rejects the write if the leader's znode is gone.

        Only one write is in flight, because kazoo does not notice a silent connection while it keeps sending.
        """
        if self.role.znode and self.clients[-1].connected and (self.writing is None or self.writing.ready()):
            transaction = self.clients[-1].transaction()
            if BUG != "unchecked-write":
                transaction.check(self.role.znode, 0)
            transaction.create(f"{DATA}/{NODE}")
            transaction.delete(f"{DATA}/{NODE}")
            self.writing = transaction.commit_async()


def in_background(function, *args):
    thread = threading.Thread(target=function, args=args, daemon=True)
    thread.start()
    return thread


def stop_client(client):
    client.stop()
    client.close()


def greet_peers():
    """Gives the links between the nodes some traffic. The election does not depend on it."""
    addresses = {peer: address.split(":") for peer, address in (each.split("=") for each in PEERS.split(","))}
    host, port = addresses.pop(NODE)
    server = socket.create_server((host, int(port)))
    server.setblocking(False)
    while True:
        for host, port in addresses.values():
            with contextlib.suppress(OSError):
                socket.create_connection((host, int(port)), timeout=1).close()
        with contextlib.suppress(OSError):
            while True:
                server.accept()[0].close()
        time.sleep(2)


def main():
    stopping = []
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    Path(DIRECTORY, "id").write_text(NODE)  # for disk_wipe to destroy
    in_background(greet_peers)
    role = Role()
    candidate = Candidate(role)
    while not stopping:
        with role.mutex:
            role.work()
            if FIRST_LEADER == "exits":
                role.exit_if_first_leader()
            candidate.write()
            if candidate.gives_up():
                candidate.close()
                candidate = Candidate(role)
        time.sleep(STEP_S)
    with role.mutex:
        closing = candidate.close()
    for thread in closing:
        thread.join(TIMEOUT_S)
    os._exit(0)


if __name__ == "__main__":
    main()
