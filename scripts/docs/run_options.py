# SPDX-License-Identifier: GPL-2.0
"""Reads the options of ssi-run from its help, for the manual page and the shell completions."""
import os
import re
import sys
from pathlib import Path
from typing import NamedTuple


class RunOption(NamedTuple):
    group: str
    name: str
    value: str
    text: str


def run_options() -> list[RunOption]:
    usage = Path(os.environ.get("O", "build"), "docs/ssi-run.txt")
    if not usage.exists():
        sys.exit(f"{usage} is missing; run `make docs`")
    options = []
    for group, body in re.findall(r"^(\S.*):\n((?:  --.*\n)+)", re.sub(r"\n {18}", "  ", usage.read_text("utf-8")), re.M):
        for line in body.splitlines():
            row = re.fullmatch(r"  --(\S+)(?: (\S+))?  +(.*)", line) or sys.exit(f"no description: {line}")
            options.append(RunOption(group, row[1], row[2] or "", " ".join(row[3].split())))
    return options
