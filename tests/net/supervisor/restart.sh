#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that health commands and restarts use the start record after migrations and checkpoints, that the record
# stays secret, and that a restart keeps the backend's name and weight and waits for a drained node.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
long_lease

# The program writes what it inherited to its log, and then becomes Redis, which overwrites /proc/PID/environ.
cat >"$NETDIR/share/start" <<'END'
cd /var/tmp || exit
umask 027
ulimit -S -n 777
trap '' HUP
export REDISCLI_AUTH=s3cr3t-word BYTES=$'a\xff\nb'
exec env --ignore-signal=CHLD nice -n 3 chrt -b 0 ionice -c 3 setarch -R setpriv --bounding-set -mknod --groups 5,6 \
	ssi-run --detach --calls all --health-interval 200ms --health-failures 2 "$@" \
	--health 'test "$(redis-cli ping)" = PONG && ! cat /run/sick 2>/dev/null' bash -c '
	echo "inherited: $({ env | grep -v ^NETSSI | sort; id; pwd; umask; nice; ulimit -S -n
		chrt -p $$ | cut -d: -f2; ionice; cat /proc/self/personality
		trap -p; grep -E "^(Seccomp|CapBnd):" /proc/self/status; echo "$0"; } | md5sum)"
	exec redis-server --protected-mode no --save "" --dir / --requirepass "$REDISCLI_AUTH"' $'two\nlines'
END
inherited() { on n1 netctl logs "$1" 2>/dev/null | grep '^inherited:'; }
protected() { { cli ping 2>&1 || :; } | has NOAUTH; }
starts_are() { [ "$(inherited "$1" | wc -l)" = "$2" ]; }
healthy_on() { wait_get n1 "apps $1" '.[0] | "\(.node) \(.state) \(.health)"' "$2 running ok" 20; }
# sicken APP NODE: fail the check until the application has been terminated.
sicken()
{
	local since
	since=$(get n1 "apps $1" '.[0].since_ms // .[0].since')
	on "$2" sh -c 'echo out of coffee >/run/sick'
	wait_get n1 apps "[.[] | select(.app == \"$1\" and (.since_ms // .since | tostring) == \"$since\")] | length" 0 20
	on "$2" rm /run/sick
}
# restarted APP NODE STARTS: the application has started STARTS times, each time in the same way.
restarted()
{
	wait_for "start $3 of $1" 20 starts_are "$1" "$3"
	healthy_on "$1" "$2"
	assert_eq "$(inherited "$1" | sort -u | wc -l)" 1 "variants of what the program inherited"
	wait_for "Redis asks for its password" 20 protected
}

step "after a migration, a restart keeps the environment, user, directory, limits, name and weight"
on n1 bash /share/start --name db --share --user root
healthy_on db@n1 n1
on n1 netctl weight db@n1 7
on n1 netctl migrate db@n1 n2
on n1 netctl weight db@n1 0
sicken db@n1 n2
restarted db@n1 n2 2
assert_eq "$(get n1 'apps db@n1' '.[0].weight')" 0 "the weight"

step "the environment is not in the replicated log, the logs or netctl's output"
for node in n1 n2 n3; do
	assert_fails 1 on $node grep -rqs -D skip s3cr3t /var/lib/netssi /run/netssi
	{ cluster log $node && on $node netctl apps -j; } | lacks s3cr3t || fail "$node reveals the secret"
done
on n1 netctl signal db@n1 KILL
wait_get n1 apps length 0

step "the health command keeps passing after a migration, and a checkpoint contains the record"
on n1 bash /share/start --name db
healthy_on db n1
on n1 netctl migrate db n2
on n1 netctl checkpoint db /var/tmp/saved
assert_eq "$(on n2 stat -c %a /var/tmp/saved/1 /var/tmp/saved/1/start | xargs)" "700 600" "the modes of the checkpoint and its record"
on n2 netctl restore /var/tmp/saved
healthy_on db n2
sicken db n2
restarted db n2 2
on n1 netctl signal db KILL
wait_get n1 apps length 0

step "a restart on a drained node waits for resume, also across a restart of netd, and status says so"
on n2 bash /share/start --name db --user nobody
healthy_on db n2
on n1 netctl freeze db
assert_fails 1 on n1 netctl drain n2
on n1 netctl thaw db
sicken db n2
waiting() { on n3 netctl status | has 'restart of db is waiting because node n2 is drained'; }
wait_for "status names the restart" 20 waiting
cluster netd n2 stop
cluster netd n2 start
wait_get n2 status '.[0].state' up 20
wait_for "status names the restart again" 20 waiting
on n1 netctl resume n2
restarted db n2 2
assert_eq "$(on n2 ps -o user= -C redis-server)" nobody

step "a waiting restart is dropped when the application is started elsewhere"
on n1 netctl freeze db
assert_fails 1 on n1 netctl drain n2
on n1 netctl thaw db
sicken db n2
wait_for "status names the restart" 20 waiting
on n1 ssi-run --detach --name db sleep 1000
dropped() { ! waiting && ! on n2 pgrep -x 'ssi-run|exe' >/dev/null; }
wait_for "the restart is dropped" 20 dropped
on n1 netctl resume n2

step "an application that migrates while it is being terminated is restarted on the target node"
on n1 ssi-run --detach --name stubborn --stop-timeout 5s --health 'test ! -e /run/sick' --health-interval 100ms --health-failures 1 \
	python3 -uc 'import signal, time; signal.signal(15, signal.SIG_IGN); print("inherited:"); time.sleep(1000)'
wait_for "the program ignores SIGTERM" 20 starts_are stubborn 1
healthy_on stubborn n1
on n1 touch /run/sick
wait_get n1 'apps stubborn' '.[0].health' failing
if on n1 netctl migrate stubborn n3; then
	wait_for "the restart" 30 starts_are stubborn 2
	healthy_on stubborn n3
else
	waive "the program was killed before it could migrate"
fi
on n1 rm /run/sick

step "a restart runs in its migrated data directory"
on n1 sh -c 'mkdir /var/tmp/data; cd /var/tmp/data; echo kept >file
	exec ssi-run --detach --name data --data . --health "test -e file -a ! -e /run/sick" --health-interval 100ms \
		sh -c "echo inherited: \$(cat file); exec sleep 1000"'
healthy_on data n1
on n1 netctl migrate data n2
sicken data n2
wait_for "the restart" 20 starts_are data 2
assert_eq "$(inherited data | sort -u)" 'inherited: kept'

step "checks and restarts enter a directory that the user cannot reach by name, but not through the user's symlink"
on n3 sh -c 'mkdir -m 700 /var/tmp/private; cd /var/tmp/private; mkdir -m 755 work; cd work; echo here >file; chmod 644 file
	exec ssi-run --detach --name inside --user nobody --health "test -e file -a ! -e /run/sick" --health-interval 100ms \
		sh -c "echo inherited: \$(cat file); exec sleep 1000"'
healthy_on inside n3
sicken inside n3
wait_for "the restart" 20 starts_are inside 2
assert_eq "$(inherited inside | sort -u)" 'inherited: here'
on n1 netctl signal inside KILL
on n3 sh -c 'mkdir /var/tmp/own; cd /var/tmp/own
	exec ssi-run --detach --name linked --user nobody --health "test ! -e /run/sick" --health-interval 100ms sleep 1000'
healthy_on linked n3
on n3 sh -c 'cd /var/tmp; rmdir own; ln -s private/work own; chown -h nobody own'
sicken linked n3
wait_for "the restart is refused" 20 on n3 grep -q 'cannot restart linked in /var/tmp/own: Permission denied' /run/netssi/log/linked.log

step "without --user, a restart keeps the groups of ssi-run after a migration"
on n1 setpriv --groups 5,6 ssi-run --detach --name grouped --health 'test ! -e /run/sick' --health-interval 100ms \
	sh -c 'echo "inherited: $(id -G)"; exec sleep 1000'
healthy_on grouped n1
on n1 netctl migrate grouped n3
sicken grouped n3
wait_for "the restart" 20 starts_are grouped 2
assert_eq "$(inherited grouped | sort -u)" 'inherited: 0 5 6'
