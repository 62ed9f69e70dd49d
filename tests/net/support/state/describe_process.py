#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0
"""describe-process PID: print what a process was started with, in a form that is equal under systemd and netssi."""
import ctypes
import hashlib
import os
import re
import stat
import sys

STATUS = "Umask Uid Gid Groups CapInh CapPrm CapEff CapBnd CapAmb NoNewPrivs Cpus_allowed_list".split()
# The first group describes the manager, and the second one netssi's library.
OWN_VARIABLES = re.compile(r"(INVOCATION_ID|JOURNAL_STREAM|SYSTEMD_EXEC_PID|MEMORY_PRESSURE_\w+|NOTIFY_SOCKET)=|NETSSI_")
SET_BY_SERVERS = re.compile(r"(HAPROXY_PROCESSES|PG_GRANDPARENT_PID)=")
PATHS = """/ /boot /etc /etc/passwd /etc/redis /etc/valkey /home /root /opt /run /run/user /srv /srv/a /srv/a/b /tmp /usr /usr/bin
    /usr/bin/dash /usr/lib /usr/lib/modules /var /var/lib /var/lib/demo /var/lib/redis /var/log /var/log/redis /var/tmp
    /dev /dev/null /dev/net/tun /dev/pts /dev/shm /proc/sys/kernel /proc/sys/net /proc/kallsyms /proc/irq /sys/kernel
    /sys/fs/cgroup""".split()
SEIZE, INTERRUPT, DETACH, GET_FILTER = 0x4206, 0x4207, 17, 0x420c
LISTEN_UNASKED = (0x9c5e71d3).to_bytes(4, "little")  # see call_filter.h

pid = int(sys.argv[1])
libc = ctypes.CDLL(None)
libc.ptrace.argtypes = [ctypes.c_long] * 3 + [ctypes.c_void_p]


def read(name):
    with open(f"/proc/{pid}/{name}", errors="replace") as file:
        return file.read()


def filters():
    """netssi's own filters are the first one, and without ssi_core the one for listen()."""
    code, programs = ctypes.create_string_buffer(8 * 4096), []
    assert libc.ptrace(SEIZE, pid, 0, None) == 0 and libc.ptrace(INTERRUPT, pid, 0, None) == 0
    os.waitpid(pid, 0x40000000)
    while (length := libc.ptrace(GET_FILTER, pid, len(programs), code)) > 0:
        programs.append(code[:8 * length])
    libc.ptrace(DETACH, pid, 0, None)
    others = [program for program in programs if LISTEN_UNASKED not in program]
    return [hashlib.sha256(program).hexdigest()[:6] for program in others["ssi.slice" in read("cgroup"):]]


def describe_path(path):
    inside = f"/proc/{pid}/root{path}"
    if not os.path.exists(inside):
        return "missing"
    own, flags = os.stat(inside), os.statvfs(inside).f_flag
    if not stat.S_IMODE(own.st_mode):
        return "hidden"
    words = [word for word, flag in [("ro", os.ST_RDONLY), ("noexec", os.ST_NOEXEC)] if flags & flag]
    if path.startswith(("/proc/", "/dev/pts")):  # netssi mounts these with noexec, which the test nodes do not
        return str("ro" in words)
    if path in ("/tmp", "/var/tmp", "/dev") and not os.path.samestat(own, os.stat(path)):
        return f"private {stat.filemode(own.st_mode)} {'ro' in words}"
    return " ".join(words)


for line in read("status").splitlines():
    if line.startswith("SigIgn:"):  # glibc reserves signals 32 and 33, and its posix_spawn() leaves them ignored
        print("SigIgn", hex(int(line.split()[1], 16) & ~(3 << 31)))
    elif line.split(":")[0] in STATUS:
        print(line)
print(read("limits"), "oom", read("oom_score_adj"), "personality", read("personality"), end="")
print("priority", os.getpriority(os.PRIO_PROCESS, pid), os.sched_getscheduler(pid))
print("directory", os.readlink(f"/proc/{pid}/cwd").replace(f"/proc/{pid}/root", ""))
print("arguments", read("cmdline").rstrip("\0 ").split("\0"))
for variable in sorted(read("environ").split("\0")):
    if re.match(r"[A-Z_]+=", variable) and not OWN_VARIABLES.match(variable) and not SET_BY_SERVERS.match(variable):
        print("variable", variable)
print("filters", *filters())
for path in PATHS:
    print("path", path, describe_path(path))
