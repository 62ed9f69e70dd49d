#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1200
# Cuts the power of the source, the target or both at each step of a migration with a data directory. Afterwards
# a start on every node must find all acknowledged writes, and no other node may have a copy at the path.
# shellcheck disable=SC2016 # expanded on the nodes
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
cluster_up
tmpdir

# CRIU waits while /run/shut exists. If /run/swap exists, it stops between the swap and the end of the restore.
cat >"$TMP/criu" <<'X'
#!/bin/bash
while [ -e /run/shut ]; do sleep 0.05; done
[ "$2" != swrk ] || [ ! -e /run/swap ] || ( (
	# Use only builtins: symlinks are not followed during a restore, so no program can start.
	exec 3>&- 4>&- 5>&- 6>&- 9<> <(:)
	image="/run/netssi/images/*/inventory.img" # a FIFO until CRIU waits on it for the image
	until [ -p $image ]; do read -rt 0.002 <&9; done
	while [ -p $image ]; do read -rt 0.002 <&9; done
	kill -STOP $$
	: >/run/stopped
	while [ -e /run/swap ]; do read -rt 0.05 <&9; done
	kill -CONT $$
) & )
exec /opt/criu-testing/criu "$@"
X
for node in n1 n2; do
	on $node sh -c 'cd /etc/netssi; cat >criu; chmod 755 criu; echo "criu = /etc/netssi/criu" >netd.conf' <"$TMP/criu"
	mount_disk $node
	cluster netd $node stop
	cluster netd $node start
done
cluster_vip
on n1 sh -c "mkdir $D; echo 0 >$D/file"

cat >"$NETDIR/share/writer" <<'X'
import os, time
n = int(open("/srv/db/file").read())
data, acks = os.open("/srv/db/file", os.O_WRONLY), os.open("/share/acks", os.O_WRONLY | os.O_APPEND)
while True:
    n += 1
    os.pwrite(data, b"%d\n" % n, 0)
    os.write(acks, b"%d\n" % n)
    time.sleep(0.02)
X
echo 0 >"$NETDIR/share/acks"
acked() { tail -n 1 "$NETDIR/share/acks"; }
acks_past() { [ "$(acked)" -gt "$1" ]; }
writes() { wait_for "writes" 20 acks_past $(($(acked) + 2)); }
holder() { get n3 data '.[] | select(.state == "current").node'; }

# hold_at STEP: start a migration from $source to $target, and stop it at STEP.
hold_at()
{
	case $1 in
	copied) on "$source" touch /run/shut ;;
	swapped) on "$target" touch /run/swap ;;
	*) on "$target" touch /run/shut ;;
	esac
	on n3 netctl migrate db "$target" >"$TMP/move" 2>&1 &
	move=$!
	if [ "$1" = copied ]; then
		wait_for "pre-copy" 20 on "$target" test -e $D.netssi/copy/file
		return
	fi
	wait_get n3 moves '.[0].step' image-complete 20
	[ "$1" != swapped ] || wait_for "the swap" 20 on "$target" test -L $D.netssi/exchanged -a -e /run/stopped
	[ "$1" = switched ] || return 0
	on "$source" pkill -STOP -x ssi-run # it would replace the directory with a link
	on "$target" rm /run/shut
	writes
}
is_tidy() { on "$1" sh -c "! ls -d $D.netssi* $D.before 2>/dev/null && [ \"\$(ls $D >/dev/null 2>&1 && hostname)\" = '$2' ]"; }

for at in copied sent swapped switched; do
	for victims in source target 'source target'; do
		step "$at: $victims"
		on n3 netctl set lease_ms 3000
		if [ $at = copied ] && [ "$victims" = source ]; then starter=n1; else starter=$(holder); fi
		on "$starter" ssi-run --detach --name db --data $D python3 /share/writer
		writes
		source=$(holder)
		target=n$((3 - ${source#n}))
		hold_at $at
		for role in $victims; do cluster kill "${!role}"; done
		if [ "$victims" != 'source target' ]; then
			wait_get n3 nodes ".[] | select(.node == \"${!victims}\").state" dead 20
			[ "$victims" = source ] && survivor=$target || survivor=$source
			on "$survivor" sh -c 'rm -f /run/shut /run/swap; pkill -CONT -x ssi-run || :'
			case "$at $victims" in 'copied source' | 'switched target') ;; *) writes ;; esac
		fi
		for role in $victims; do power_on "${!role}"; done
		wait $move || :
		for node in n1 n2; do
			wait_get $node status '.[0].state' up 30
			wait_get $node vips ".[0].nodes[] | select(.node == \"$node\").state" up 30
		done
		wait_for "a quorum" 30 on n3 netctl set lease_ms 10000
		wait_get n3 moves length 0 30
		on n3 netctl signal db KILL || :
		ended db n2 n3
		current=$(holder)
		for node in n1 n2 n3; do
			read -r where value <<<"$(content $node db)"
			assert_eq "$where" "$current" "the node that runs a start on $node"
			[ "$value" -ge "$(acked)" ] || fail "a start on $node found $value, but $(acked) was acknowledged"
		done
		wait_for "only the current copy is at the path" 10 is_tidy "$current" "$current"
		wait_for "no other copy is at the path" 10 is_tidy "n$((3 - ${current#n}))" ''
	done
done
sort -nc -u "$NETDIR/share/acks" || fail "a write was acknowledged twice"

start_writer()
{
	source=$(holder)
	target=n$((3 - ${source#n}))
	on n3 netctl set lease_ms 3000
	on "$source" ssi-run --detach --name db --data $D python3 /share/writer
	writes
}

step "a target that fails right after the switchover does not mistake another directory for its copy"
start_writer
hold_at switched
cluster kill "$target"
wait_get n3 nodes ".[] | select(.node == \"$target\").state" dead 20
on "$source" pkill -CONT -x ssi-run
wait $move || :
NETD=0 cluster start "$target"
on "$target" mkdir $D # its disk is not mounted yet
cluster netd "$target" start
wait_get n3 data ".[] | select(.node == \"$target\").state" foreign 30
mount_disk "$target"
wait_for "a quorum" 30 on n3 netctl set lease_ms 10000
ended db n2 n3
wait_get n3 data ".[] | select(.node == \"$target\").state" current 30
despite 'not the one that the cluster has recorded' start "$target" db
stop db
assert [ "$(content "$target" db | cut -d' ' -f2)" -ge "$(acked)" ]

step "a restored copy does not resume after a restarted netd has rolled its directory back"
start_writer
hold_at swapped
cluster kill "$source"
on "$target" sh -c 'pkill -STOP -x netd; rm /run/swap; sleep 2; pkill -STOP -x ssi-run'
cluster netd "$target" kill
cluster netd "$target" start
wait_for "the rollback" 40 on "$target" test ! -d $D
last=$(acked)
on "$target" pkill -CONT -x ssi-run
wait_for "the copy is discarded" 20 on "$target" sh -c '! pgrep -x python3 >/dev/null'
assert_eq "$(acked)" "$last" "the last acknowledged write"
wait $move || :
