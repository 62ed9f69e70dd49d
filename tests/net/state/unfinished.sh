#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that a migration waits for input that the program has only begun to read and for a transfer that could not
# continue, and that it then refuses them. A directory that is merely open is no obstacle.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

# start NAME BEFORE [AFTER]: the program runs AFTER on SIGUSR1.
start()
{
	on n1 ssi-run --detach --name "$1" python3 -uc "import ctypes, os, signal, time
libc = ctypes.CDLL(None)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
$2
print('ready')
signal.sigwait([signal.SIGUSR1])
${3-}
signal.pause()" >/dev/null
	wait_for "$1 is ready" 20 log_has n1 "$1" ready
}

step "a partly read directory"
start partly 'libc.getdents64(os.open("/usr/bin", os.O_RDONLY), ctypes.create_string_buffer(200), 200)'
loses pending-input partly n2 'is reading this directory'

step "a directory that has been read to its end stays there, although the target's has more entries"
on n1 touch /usr/share/first
on n2 touch /usr/share/{first,second,third}
start wholly 'fd, buffer = os.open("/usr/share", os.O_RDONLY), ctypes.create_string_buffer(4096)
while libc.getdents64(fd, buffer, 4096): pass' 'print("read", libc.getdents64(fd, buffer, 4096))'
on n1 netctl migrate wholly n2
on n1 netctl signal wholly USR1
wait_for "the next read" 10 log_has n1 wholly 'read [0-9]'
log_has n1 wholly 'read 0' || fail "$(on n1 netctl logs wholly)"

step "packets in a pipe whose writer has gone"
start packets 'r, w = os.pipe2(os.O_DIRECT)
os.write(w, b"one"), os.write(w, b"two"), os.close(w)' 'print(os.read(r, 9), os.read(r, 9))'
assert_fails 1 on n1 netctl migrate packets n2 --dry-run >"$TMP/out"
assert_match "$(cat "$TMP/out")" 'unread packets'
on n1 netctl signal packets USR1
wait_for "both packets" 10 log_has n1 packets "b'one' b'two'"
on n1 netctl migrate packets n2

[ "$(uname -m)" = x86_64 ] || exit 0
step "a write of a 32-bit program"
gcc -m32 -nostdlib -static -z noexecstack -x assembler -o "$NETDIR/share/write32" - <<'END'
	.globl _start
_start:	mov $4, %eax; mov $1, %ebx; mov $data, %ecx; mov $1 << 20, %edx; int $0x80
	mov $0, %ebx; mov $1, %eax; int $0x80
	.lcomm data, 1 << 20
END
on n1 ssi-run --detach --name narrow sh -c '/share/write32 | { head -c 1 >/dev/null; echo ready; sleep inf; }'
wait_for "the first byte" 20 log_has n1 narrow ready
loses blocked-call narrow n2 'could return a short count'

step "a 32-bit program's wait without a timeout continues, and one with a timeout is a loss but does not end early"
# wait32 NAME MS: the program calls poll() once with this timeout, and exits.
wait32()
{
	gcc -m32 -nostdlib -static -z noexecstack -x assembler -o "$NETDIR/share/$1" - <<END
	.globl _start
_start:	mov \$168, %eax; mov \$0, %ebx; mov \$0, %ecx; mov \$$2, %edx; int \$0x80
	mov \$0, %ebx; mov \$1, %eax; int \$0x80
END
	on n1 ssi-run --detach --name "$1" "/share/$1"
	wait_for "the call of $1" 20 polls n1 "$1"
}
polls() { on "$1" sh -c "cat /proc/\$(pgrep -x $2)/syscall" | has '^168 '; }
wait32 endless -1
on n1 netctl migrate endless n2
wait_for "the same call on the target" 10 polls n2 endless
wait32 timed 1000000
loses blocked-call timed n2 'waits with a timeout'
wait_for "the same call on the target" 10 polls n2 timed

step "MSG_WAITALL with a control buffer"
is_refused() { { on n1 netctl migrate "$1" n2 --dry-run || :; } | has 'MSG_WAITALL.*short count'; }
start control 'from socket import *
a, b = socketpair()
b.send(b"x"), print("ready"), a.recvmsg(9, 99, MSG_WAITALL)'
wait_for "the refusal" 20 is_refused control
