# SPDX-License-Identifier: GPL-2.0
"""thread_times.py REGEX COMMAND...

Runs the command, and prints the CPU seconds that each thread of the matching processes has used meanwhile, as JSON.
The threads exit, so they are sampled. The time that new_pages.c has recorded is listed separately.
"""

import contextlib
import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path

SAMPLE_SECONDS = 0.04
used, identity = {}, {}


def sample():
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            if not re.search(sys.argv[1], Path(f"/proc/{pid}/comm").read_text()):
                continue
            for task in Path(f"/proc/{pid}/task").iterdir():
                if task not in identity:
                    status = (task / "status").read_text()
                    identity[task] = status.split()[1], re.search(r"NSpid:.*\t(\d+)", status)[1]
                used[task] = int((task / "schedstat").read_text().split()[0])


def describe(task):
    name, inner_tid = identity[task]
    counter = Path(f"/run/new-pages.{inner_tid}")
    pages = int.from_bytes(counter.read_bytes(), sys.byteorder) if counter.exists() else 0
    counter.unlink(missing_ok=True)
    return {"name": name, "seconds": (used[task] - before.get(task, 0) - pages) / 1e9, "new_pages": pages / 1e9}


sample()
before = dict(used)
command = subprocess.Popen(sys.argv[2:])
while command.poll() is None:
    time.sleep(SAMPLE_SECONDS)
    sample()
print(json.dumps([describe(task) for task in used]))
sys.exit(command.returncode)
