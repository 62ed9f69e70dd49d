#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verifies that a service migrates with the runtime files that it has found in place, whether an earlier run or another
# program has created them.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 2
cluster_vip 2
long_lease
tmpdir

# The server creates only what is missing, and keeps some files open.
cat >"$NETDIR/share/server" <<'X'
for d in /run /tmp /var/tmp; do
	[ -d $d/own.d/a ] || { mkdir -p $d/own.d/a/empty; chown nobody $d/own.d/a/empty; chmod 1770 $d/own.d/a/empty; }
	[ -e $d/own ] || cat /etc/nodename >$d/own
	[ -L $d/own.link ] || ln -s "$(cat /etc/nodename)" $d/own.link
	[ -p $d/own.d/pipe ] || mkfifo $d/own.d/pipe
done
rm "$(mktemp -p /run/used)" "$(mktemp -p /run/shared)"
exec 3>>/run/own.d/open 4<>/run/server/written 5</run/server/read 6</run/server/same
echo started >&3
exec sleep 1d
X
listing() { on "$1" sh -c 'find $0 -printf "%p %y %m %u %l\n" -type f -exec cat {} \; 2>/dev/null | sort' "$2"; }
own='/run/own* /tmp/own* /var/tmp/own*' found='/run/used /run/server /tmp/server.state'
has_started() { [ "$(on "$1" grep -c started /run/own.d/open)" = "$2" ] && on "$1" pgrep -fx 'sleep 1d' >/dev/null; }
# The home keeps the named pipes and their directories.
is_gone() { listing "$1" "$own" | lacks -Ev '/own\.d(/pipe p| d) '; }
migrate() { assert_eq "$(on n1 netctl migrate server "$1" -j | jq -c '.[0].notes | map(select(.pid == 0))')" '[]'; }

on n1 sh -ec 'mkdir -p /run/used/sub /run/server/sub /run/shared/sub /run/unrelated; ln -s sub /run/used/link
	echo n1 | tee /run/used/state /run/shared/state /tmp/server.state >/dev/null; echo 999999 >/run/server/other.pid
	setsid socat UNIX-LISTEN:/run/shared/socket,fork /dev/null >/dev/null 2>&1 &'
on n1 sh -c 'cd /run/server; echo text | tee written read same >/dev/null'
on n2 sh -c 'mkdir /run/server; echo text >/run/server/same'
wait_for "the other program" 10 on n1 test -S /run/shared/socket
on n1 netctl service add server --node n1 -- sh -e /share/server
wait_for "the first run" 10 has_started n1 1

step "the files of earlier runs move after a restart and a crash"
on n1 netctl service restart server
wait_for "the second run" 10 has_started n1 2
on n1 pkill -KILL -x ssi-run
wait_for "the third run" 20 has_started n1 3
was=$(listing n1 "$own") before=$(listing n1 "$found")
migrate n2
assert_eq "$(listing n2 "$own")" "$was"
wait_for "the removal on n1" 10 is_gone n1

step "older files in the service's directories are copied, except for those that are evidently another program's"
assert_eq "$(listing n1 "$found")" "$before"
assert_eq "$(listing n2 "$found")" "$(grep -v -e other.pid -e 999999 <<<"$before")"
assert_eq "$(on n2 netctl enter server -- ls /run/shared | xargs)" "socket sub"
on n2 test ! -e /run/unrelated

step "a copy replaces its original after a return, and the original is still not removed"
on n2 sh -c 'echo newer >/run/used/state'
migrate n1
assert_eq "$(on n1 cat /run/used/state)" newer
full || exit 0
migrate n2
assert_eq "$(on n1 cat /run/used/state)" newer

step "the leftovers of a run on the target are replaced"
on n1 sh -ec 'netctl service stop server; netctl drain n2; netctl service start server; netctl resume n2'
wait_for "a run on n1" 10 has_started n1 1
on n1 netctl service restart server
wait_for "another run on n1" 10 has_started n1 2
on n1 sh -c 'chmod 700 /run/own.d/a; chown daemon /run/own.d; rm /run/used/state'
was=$(listing n1 "$own")
migrate n2
assert_eq "$(listing n2 "$own")" "$was"

step "the journals end with the service"
on n2 test -s /var/lib/netssi/runtime-files/server
on n1 netctl service del server
for node in n1 n2; do
	wait_for "the removal on $node" 10 prints_nothing on $node ls /var/lib/netssi/runtime-files
done

step "thousands of older files are copied, and more than the search takes are a loss"
on n1 sh -ec 'mkdir /run/crowd /run/mob; cd /run/crowd; seq 2000 | xargs touch; cd /run/mob; seq 17000 | xargs touch'
for name in crowd mob; do
	on n1 netctl service add $name --node n1 -- sleep 1d
done
on n1 netctl migrate crowd n2
assert_eq "$(on n2 ls /run/crowd | wc -l)" 2000
loses temporary-files mob n2 'could be tracked'
