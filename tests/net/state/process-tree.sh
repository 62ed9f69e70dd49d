#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that parents, sessions, process groups, thread counts and open files are unchanged after three
# migrations and two checkpoints. The process tree includes daemons and orphans whose session leader has
# exited.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
cp "$TEST_TOP/tests/net/support/memory/shapes.py" "$NETDIR/share/"
# netssi must ignore the administrator's CRIU configuration.
for n in n1 n2 n3; do
	on $n sh -c 'mkdir -p /etc/criu; echo "work-dir /var/log/criu" >/etc/criu/default.conf'
done

# family NODE: print one line per process of the only application on NODE, with the PIDs of its own
# namespace.
family()
{
	# shellcheck disable=SC2016
	on "$1" bash -c '
	say() { sed -n "s/^$2:.*\t//p" "/proc/$1/status"; }
	# Select processes one PID namespace below this one, except PID 1 and CRIU (high PIDs).
	own=$(grep NSpid: /proc/self/status | wc -w)
	for p in $(grep -lE "^NSpid:([[:space:]][0-9]+){$own}$" /proc/[0-9]*/status | cut -d/ -f3); do
		[ "$(say $p NSpid)" -gt 1 ] && [ "$(say $p NSpid)" -lt 1000 ] || continue
		echo "$(say $p NSpid) $(say $p Name), child of $(say "$(say $p PPid)" NSpid), session $(say $p NSsid)," \
			"group $(say $p NSpgid), $(say $p Threads) threads, $(say $p State);" \
			$(find /proc/$p/fd -type l -printf "%f %l\n" | sed "s/:.*//;s/ \/dev\/\(pts\/\|tty\).*/ terminal/" | sort -n)
	done 2>/dev/null | sort -n'
}

# shaped APP SHAPE...: start APP on n1 with the given process-tree shapes.
shaped()
{
	on n1 env CRIU_CONFIG_FILE=/etc/criu/default.conf ssi-run --detach --name "$1" python3 /share/shapes.py "${@:2}" >/dev/null
	wait_for "$* is idle" 5 rests "$1"
	was=$(family n1)
}
rests() { family n1 | has '^3 main'; }
killed()
{
	on n1 netctl signal "$1" KILL
	wait_for "the process exits" 5 apps_are_gone
}

# same NODE APP: fail unless the process tree is unchanged.
same()
{
	local is
	is=$(family "$1")
	[ "$is" = "$was" ] || fail "the process tree of $2 differs on $1: $(diff <(echo "$was") <(echo "$is"))"
}
moves()
{
	local to
	for to in n2 n3 n1; do
		on n1 netctl migrate "$1" $to
		same $to "$1"
	done
}

step "processes reparented to ssi-init are migrated"
shaped many lost daemon orphan group inner zombie early threads bare
echo "$was"
assert_eq "$(grep -c 'lost, child of 2' <<<"$was")" 1 "daemons without a session leader"
moves many

step "a process that would be restored with another parent aborts the migration and is named in the error"
so=/usr/local/libexec/netssi/ssi-adopt.so
on n2 mv $so $so.away
assert_fails 1 on n1 netctl migrate many n2 2>"$TMP/err"
has 'process 5 (lost) had parent PID 2 but would be restored with 0' <"$TMP/err" || fail "$(cat "$TMP/err")"
on n2 mv $so.away $so
same n1 many

step "checkpoint and restore twice"
for node in n1 n2; do
	on $node netctl checkpoint many /share/kept
	wait_for "the process exits" 5 apps_are_gone
	on n2 netctl restore /share/kept
	same n2 many
done
killed many

step "processes reparented to the application itself are migrated"
shaped adopter adopt lost daemon orphan
assert_eq "$(grep -c 'lost, child of 3' <<<"$was")" 1 "daemons without a session leader"
moves adopter
killed adopter

step "process trees that CRIU cannot restore are refused before the freeze"
for shape in stray headless; do
	shaped $shape $shape
	for dry in --dry-run ''; do
		# shellcheck disable=SC2086
		assert_fails 1 on n1 netctl migrate $dry $shape n2 >"$TMP/out" 2>&1
		case $shape in
		stray) words='the session leader of this process has exited.*setsid -f' ;;
		headless) words='the main thread of this process has exited.*wait for the other threads' ;;
		esac
		tr '\n' ' ' <"$TMP/out" | has "$words" || fail "$(cat "$TMP/out")"
	done
	same n1 $shape
	killed $shape
done

full || exit 0
for shape in lost daemon orphan group inner zombie early threads bare tty; do
	step "a single process-tree shape: $shape"
	shaped $shape $shape
	moves $shape
	killed $shape
done
