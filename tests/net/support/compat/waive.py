#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""waive.py WAIVERS VERSION SOURCE KNOWN-VERSION...: apply the waivers of VERSION to a copy of its source."""
import re
import sys
from pathlib import Path

WAIVER = re.compile(r'(?P<versions>(?:[\d.]+ )+)(?P<file>\S+)\n(?:  \S.*\n)+(?P<old>(?:- .*\n)+)(?P<new>(?:\+ .*\n)+)')


def text_of(lines):
    return '\n'.join(line[2:] for line in lines.splitlines())


def apply(paragraph, version, source, known):
    """Return the reason if the waiver is malformed or stale."""
    waiver = WAIVER.fullmatch(paragraph + '\n')
    if not waiver:
        return 'needs versions and a file, a reason, the old text and the new text'
    versions = waiver['versions'].split()
    if not set(versions) <= set(known):
        return 'names a release whose tests do not run'
    if version not in versions:
        return None
    path = Path(source, 'tests/net', waiver['file'])
    script = path.read_text() if path.is_file() else ''
    old = text_of(waiver['old'])
    if script.count(old) != 1:
        return f'matches {script.count(old)} places in release {version} instead of one'
    path.write_text(script.replace(old, text_of(waiver['new'])))
    return None


def main(waivers, version, source, *known):
    text = re.sub(r'^#.*\n', '', Path(waivers).read_text(), flags=re.M)
    for paragraph in filter(None, re.split(r'\n\n+', text.strip('\n'))):
        reason = apply(paragraph, version, source, known)
        if reason:
            sys.exit(f'FAIL {waivers}: this waiver {reason}; correct or remove it:\n{paragraph}')


main(*sys.argv[1:])
