# SPDX-License-Identifier: GPL-2.0
"""The long job. It keeps its steps in a temporary file, and reports its progress over UDP."""
import os
import socket
import tempfile

run, steps, path = os.urandom(4).hex(), 0, tempfile.mkdtemp() + "/steps"
server = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
server.bind(("", 7000))
while True:
    _, client = server.recvfrom(100)
    steps += 1
    try:
        with open(path, "a") as file:
            file.write(".")
        reply = f"{run} {steps}" if os.path.getsize(path) == steps else "the temporary file has changed"
    except OSError as error:
        reply = f"the temporary file is lost: {error}"
    server.sendto(reply.encode(), client)
