#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# COMPAT(0.6): its relay for UNIX sockets and pipes has another protocol. Verifies that an upgrade stops while a node
# relays, that the idle relay is replaced, and that no migration splits such a connection or path between the releases.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/support/releases.sh"
start_with_release released
cluster_up
cluster_vip
long_lease
tmpdir
cp "$TEST_TOP/packaging/debian/netssi.preinst" "$NETDIR/share/preinst"
check() { on "$1" sh /share/preinst upgrade; }
refused_on() { assert_command 1 "end that:.$2.netssi: resume.*nothing was changed" "$1" sh /share/preinst upgrade; }

# `echoes APP` succeeds if the application gets a byte back from the server.
cat >"$NETDIR/share/client" <<'END'
import os, socket, sys, time
s, look = socket.socket(socket.AF_UNIX), "/share/look-" + sys.argv[1]
s.connect(sys.argv[2])
while True:
    while not os.path.exists(look): time.sleep(0.05)
    assert s.send(b"?") and s.recv(9) == b"?"
    os.remove(look)
END
start_client() { on "$1" ssi-run --detach --name "$2" python3 /share/client "$2" "$3" && echoes "$2"; } # NODE NAME PATH
echoes() { touch "$NETDIR/share/look-$1" && wait_for "the echo of $1" 10 test ! -e "$NETDIR/share/look-$1"; }
serve() { on "$1" setsid -f socat "$2" pipe </dev/null &>/dev/null && wait_for "$2" 5 on "$1" sh -c 'ss -Hltxp | grep -q socat'; }
stop() { on n1 netctl signal "$1" KILL && wait_get n1 apps "map(select(.app == \"$1\")) | length" 0; }
is_refused() { assert_command 1 "$3" n2 netctl migrate "$1" "$2" "${@:4}"; } # APP NODE REGEX [OPTION]

step "the upgrade stops on both nodes of a relayed connection, until the named migration has ended it"
serve n1 unix-listen:/run/echo,fork
start_client n1 old /run/echo
on n1 ssi-run --detach --name idle sleep 1d
assert_empty check n1
on n1 netctl migrate old n2
for node in n1 n2; do refused_on $node '  netctl migrate old n1'; done
assert_empty check n3
on n1 netctl migrate old n1

step "it also stops while an application can use a socket of its home node"
on n1 netctl migrate idle n2
for node in n1 n2; do refused_on $node '  netctl migrate idle n1'; done
on n1 netctl migrate idle n1
for node in n1 n2; do wait_for "the check passes" 10 check $node; done

step "netd replaces the idle relay"
old=$(on n2 pgrep -x ssi-streams)
upgrade n2
wait_for "a new ssi-streams" 20 on n2 sh -c "pid=\$(pgrep -x ssi-streams) && [ \$pid != $old ]"
upgrade n3

step "release 0.6 cannot send a socket path or a connection to an upgraded node"
on n1 ssi-run --detach --name server socat unix-listen:/run/own,fork pipe
wait_for "the socket" 5 on n1 test -S /run/own
is_refused server n2 '/run/own: .*the clients of this socket cannot be relayed' --dry-run
stop server
is_refused idle n2 '/run/echo: .*socket of its home node' --dry-run
on n2 touch /run/echo
is_refused old n2 'UNIX connection or pipe cannot be relayed between' --dry-run
is_refused old n2 'UNIX connection or pipe cannot be relayed between'
echoes old
on n2 rm /run/echo

step "nor can an upgraded node send them to release 0.6"
serve n2 unix-listen:/run/new-echo,fork
start_client n2 new /run/new-echo
on n2 ssi-run --detach --name plain sleep 1d
is_refused new n1 'the connection with socat .* cannot be relayed' --dry-run
is_refused plain n1 '/run/new-echo: .*socket of its home node' --dry-run
on n2 netctl migrate plain n1 --accept connections
on n2 netctl migrate plain n2

step "a node that relays with this release can be upgraded again"
on n2 netctl migrate new n3
for node in n2 n3; do assert_empty check $node; done
relay=$(on n2 pgrep -x ssi-streams)
upgrade n2
assert_eq "$(on n2 pgrep -x ssi-streams)" "$relay"
echoes new

step "after the last upgrade, an application that release 0.6 has started takes its connection along"
assert_empty check n1
upgrade n1
on n2 netctl migrate old n2
echoes old
