#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0
"""connect_loop.py PORT ADDRESS...

Begins RATE (default 100) connections a second to each address, without waiting for the earlier ones, until stdin has a line or ends.
Prints "ready" after the first connection, and the counts and the longest wait as JSON at the end.
"""
import asyncio
import json
import os
import sys
import time

result = dict(connected=0, refused=0, reset=0, failed=0, longest_ms=0)


async def connect(address):
    began = time.monotonic()
    try:
        _, writer = await asyncio.wait_for(asyncio.open_connection(address, int(sys.argv[1])), 60)
    except ConnectionRefusedError:
        result["refused"] += 1
    except ConnectionResetError:
        result["reset"] += 1
    except OSError as error:
        result["last_error"] = repr(error)
        result["failed"] += 1
    else:
        writer.close()
        if not result["connected"]:
            print("ready", flush=True)
        result["connected"] += 1
        result["longest_ms"] = max(result["longest_ms"], round(1000 * (time.monotonic() - began)))


async def main():
    end = asyncio.create_task(asyncio.to_thread(sys.stdin.readline))
    due = time.monotonic()
    async with asyncio.TaskGroup() as group:
        while not end.done():
            for address in sys.argv[2:]:
                group.create_task(connect(address))
            due += 1 / int(os.environ.get("RATE", 100))
            await asyncio.sleep(due - time.monotonic())
    print(json.dumps(result))


asyncio.run(main())
