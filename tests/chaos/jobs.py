# SPDX-License-Identifier: GPL-2.0
"""Batch jobs: each runs at most once, and its submitter gets its output and its status or an error."""
import collections
import itertools
import time

from cluster import REMOTE

SSI_RUN_FAILED = 125
numbers = itertools.count(1)


def history(world):
    """Return the recorded starts and ends of each job."""
    events = collections.defaultdict(list)
    with open(world.cluster.share + "/jobs") as file:
        for name, event in map(str.split, file):
            events[name].append(event)
    return events


def job(world, rng, via):
    """Submit a job, and migrate it while it runs."""
    name, lines, status = f"job-{next(numbers)}", rng.randint(0, 20), rng.randint(0, 9)
    submitter = world.journal.thread(submit, world, via, name, lines, status)
    time.sleep(rng.uniform(0.1, 0.8))
    world.migrate(via, name, rng.choice(world.nodes))
    submitter.join()


def submit(world, node, name, lines, status):
    with world.lock:
        world.origins[node] += 1
    began, restarts = time.monotonic(), world.journal.counts["netd-restarts"]
    result = world.cluster.on(node, "ssi-run", "--job", "--user", world.user, "--name", name, REMOTE + "/job.sh",
                              name, str(lines), str(status))
    with world.lock:
        world.origins[node] -= 1
    events = history(world)[name]
    for kind in "submitted", "started":
        world.cluster.ledger.expect(kind, name, began, events)
    # The history lacks the status of a job that ends while its node's netd is down.
    netd_was_up = not world.unavailable and restarts == world.journal.counts["netd-restarts"]
    world.cluster.ledger.expect("failed" if status else "finished", name, began,
                                result.status == status and netd_was_up and not world.faults, late=True)
    detail = (f"{name} from {node} recorded {events}; status {result.status}, expected {status}; "
              f"lines {result.out.split()}, expected {lines}; {result.message}")
    world.journal.log(detail)
    if "power-cut" in world.faults.get(node, ()):
        return
    if result.status == SSI_RUN_FAILED and result.message:
        world.journal.refusal("job", result.message)
        if events and not world.faults:
            world.journal.violation("job failed without a fault", detail)
    elif result.status > 128 and world.faults:
        world.journal.count("jobs-killed")
    elif (result.status, events, result.out.split()) != (status, ["start", "end"], [str(n + 1) for n in range(lines)]):
        world.journal.violation("job result wrong", detail)
    else:
        world.journal.count("jobs")


def check_once(world):
    for name, events in history(world).items():
        if len(events) > len(set(events)):
            world.journal.violation("job ran twice", f"{name} recorded {events}")
