# SPDX-License-Identifier: GPL-2.0
"""Reads the options of ssi-run from its help, for the manual page and the shell completions."""
import os
import re
import sys
from pathlib import Path
from typing import NamedTuple

INTERNAL = {"keeper", "queued", "again", "again-with"}


class RunOption(NamedTuple):
    group: str
    name: str
    value: str
    text: str


def run_options() -> list[RunOption]:
    """Fails unless the help has exactly the options that ssi-run parses."""
    usage = Path(os.environ.get("O", "build"), "docs/ssi-run.txt")
    if not usage.exists():
        sys.exit(f"{usage} is missing; run `make docs`")
    options = []
    for group, body in re.findall(r"^(\S.*):\n((?:  --.*\n)+)", re.sub(r"\n {18}", "  ", usage.read_text("utf-8")), re.M):
        for line in body.splitlines():
            row = re.fullmatch(r"  --(\S+)(?: (\S+))?  +(.*)", line) or sys.exit(f"no description: {line}")
            options.append(RunOption(group, row[1], row[2] or "", " ".join(row[3].split())))
    table = Path("userland/run/app/options/option_table.c").read_text("utf-8")
    if different := (set(re.findall(r'^\t\{"([a-z-]+)"', table, re.M)) - INTERNAL) ^ {o.name for o in options}:
        sys.exit(f"ssi-run --help and option_table.c differ in: {' '.join(sorted(different))}")
    return options
