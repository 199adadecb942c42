"""A modelled at-least-once consumer holds through random faults, and the same one with a planted bug is violated."""

from random import Random  # noqa: TID251

import pytest

from tests.tools.histories.consumer_runs import ConsumerRun

SEEDS = 10
LOSS, HANG = "loss", "hang"


def simulate(seed, bug=""):
    """Plays a campaign second by second. A bug begins at the first fault, in partition 0."""
    rng = Random(seed)
    has_steps = rng.random() < 0.5
    has_relay = rng.random() < 0.8
    session_s = rng.choice([6, 45])
    start_s = rng.randint(1, 20)
    commit_every_s = rng.choice([1, 5, 30])
    per_second = rng.choice([1, 3, 50])
    partitions = range(rng.randint(1, 3))
    is_at_latest = rng.random() < 0.5

    faults = {}
    healed_s = start_s + 15
    for _ in range(rng.randint(1, 3)):
        from_s = healed_s + rng.choice([1, 10, 70])
        healed_s = from_s + rng.randint(1, 20)
        faults[from_s] = healed_s, rng.choice(["workload:own", "node:1"])
    end_of_input_s = healed_s + 5

    run = ConsumerRun(consumes=["in"]) if has_steps else ConsumerRun()
    logs = [[] for _ in partitions]
    positions = committed = None
    resumes_s = start_s
    lost = None
    for now_s in range(2000):
        if now_s <= end_of_input_s:
            for partition in partitions if now_s == end_of_input_s else [now_s % len(partitions)]:
                logs[partition].append(f"{partition}-{now_s}")
                run.input(now_s + rng.random() / 2, logs[partition][-1], partition=partition)
        if now_s in faults:
            to_s, target = faults[now_s]
            run.fault(now_s, to_s, target=target)
            resumes_s = max(resumes_s, to_s + rng.randint(0, 10))
            if target == "workload:own":
                positions = list(committed)
                resumes_s = max(resumes_s, to_s + start_s, now_s + session_s)
        if bug == LOSS and lost is None and now_s > min(faults) and logs[0][-1] == f"0-{now_s}":
            lost = logs[0][-1]
        if now_s < resumes_s:
            continue

        if positions is None:
            positions = [len(log) if is_at_latest else 0 for log in logs]
            committed = list(positions)
            for partition in partitions if has_relay else ():
                run.join(now_s, session_s).fetch(now_s, positions[partition], f"in-{partition}")
        working = [
            partition for partition in partitions if not (bug == HANG and partition == 0 and now_s >= min(faults))
        ]
        behind = [partition for partition in working if positions[partition] < len(logs[partition])]
        for partition in behind if now_s < min(faults) or per_second > 1 else behind[:1]:
            batch = logs[partition][positions[partition] :][:per_second]
            positions[partition] += len(batch)
            handle = run.consume if has_steps else run.output
            handle(now_s + 0.25, *(value for value in batch if value != lost))
        if now_s % commit_every_s == 0:
            committed = list(positions)
            for partition in partitions if has_relay else ():
                run.commit(now_s + 0.75, committed[partition], f"in-{partition}")
        if not behind and now_s > end_of_input_s:
            return run.stop(now_s + (200 if bug else 1))
    raise AssertionError("the model has not caught up")


@pytest.mark.parametrize(("bug", "text"), [("", "held"), (LOSS, "lost 1 message"), (HANG, "stalled")])
def test_the_verdict_agrees_with_the_model(bug, text):
    results = {seed: simulate(seed, bug).result() for seed in range(SEEDS)}
    verdict = "violated" if bug else "held"
    assert not {seed: result for seed, result in results.items() if not (result.startswith(verdict) and text in result)}
