#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies that netctl reports the causes and times that the cluster knows, and that its output is safe for a terminal.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
on n3 mount -t tmpfs -o size=40M,mode=700 disk /var/lib/netssi
cluster_form
tmpdir
output() { on n1 netctl "$@" 2>&1 || :; }
netctl_prints() { output "${@:2}" | has -E "$1"; }
on_terminal() { on n1 env NO_COLOR=1 script -qc "netctl $*" /dev/null </dev/null | tr -d '\r'; }

step "a cluster without a VIP gives a hint"
assert_match "$(output status)" 'netctl vip add'
control=$'a\e]0;b\a\xc2\x9b'
assert_match "$(output service add talk --node n2 -- sh -c 'trap "echo new" HUP; echo old; sleep 1d & while :; do wait; done' "$control")" 'no VIP'
on n1 netctl vip add "$VIP/24"
output status | lacks 'netctl vip add'

step "logs have times"
wait_for "the first line" 5 netctl_prints '^20[-0-9]+T[:.0-9]+Z old$' logs talk --timestamps
on n1 netctl service reload talk
wait_for "the second line" 5 netctl_prints '^new' logs talk --since '1h ago'
time=$(on n1 env TZ=NST+3:30 netctl logs talk --timestamps | sed -n 's/ new$//p')
assert_match "$time" '.-03:30$'
assert_eq "$(output logs talk --since "$time" | grep -v ^ssi-run)" new
assert_match "$(output logs talk -f --since 2026-02-30)" 'bad value'

step "a terminal gets no control characters, and a shell restores them"
for command in export 'export -j' apps ps 'service show talk' "apps '$control'"; do
	on_terminal "$command" | LC_ALL=C lacks $'[\e\a\x9b]' || fail "$command"
done
assert_eq "$(bash -c "netctl() { echo \"\${*: -1}\"; }; $(on_terminal export | tail -n 1)")" "$control"

step "a port conflict names the owner, on the same node and on another one"
on n3 sh -c 'dd if=/dev/zero of=/var/lib/netssi/fill bs=64k 2>/dev/null || :'
on n1 netctl service add web --node n1 -- count-server 7000
wait_get n2 'ports :7000' '.[0].app' web
for node in n1 n2; do
	assert_match "$(output service add "on-$node" --nodes $node -- count-server 7000)" '7000/tcp belongs to service web on n1'
done

step "services that do not run are visible"
on n1 netctl service stop on-n1
assert netctl_prints 'on-n1 .* stopped' top --interval 1ms
wait_for "the failing service" 5 netctl_prints 'on-n2 .* failing' top --interval 1ms
on n1 netctl service del on-n2
for command in apps ps freeze; do assert_match "$(output $command on-n1)" 'service on-n1 is not running'; done

step "another node reports a full disk"
wait_for "the warning" 5 netctl_prints '^degraded: /var/lib/netssi on n3 is full' status
on n3 rm /var/lib/netssi/fill

step "a data directory lacks blocks, and then inodes"
on n3 sh -ec 'mount -t tmpfs -o size=1M,nr_inodes=50 tmpfs /srv; mkdir /srv/store'
on n3 netctl service add store --data /srv/store -- sleep 1d
has_space() { get n1 status '.[0].problems[].problem' | lacks 'the data of store'; }
for fill in 'cat /dev/zero >fill' 'touch fill{1..50}'; do
	assert_fails 1 on n3 bash -c "cd /srv; $fill" 2>/dev/null
	wait_for "the warning" 5 netctl_prints 'the file system with the data of store on n3 is full' status
	on n3 sh -c 'rm /srv/fill*'
	wait_for "the end of the warning" 5 has_space
done

step "the cluster is not healthy while a service starts or restarts"
on n1 netctl service add late --no-wait --pre 'until rm /share/go; do sleep 0.1; done 2>/dev/null' -- sleep 1d
for next in restart del; do
	wait_for "the notice" 5 netctl_prints 'service late has no instance that is ready yet' status
	touch "$NETDIR/share/go"
	wait_get n1 'service show late' '.[0].state' running
	output status | lacks 'service late'
	on n1 netctl service $next late --no-wait
done

step "a waiting command says why the health check fails"
output service add slow --health 'test -e /share/ready || { echo warming up; false; }' --health-interval 1s -- sleep 1d >"$TMP/add" &
wait_for "the reason" 10 grep 'slow on n. is starting, and has not yet passed its health check: warming up' "$TMP/add"
touch "$NETDIR/share/ready"
wait $!
wait_for "the end of the warnings" 5 netctl_prints ^healthy status
full || exit 0

step "a long log has times too"
on n1 netctl service add many -- sh -c 'yes "" | head -n 50000; echo last; exec sleep 1d'
wait_for "the last line" 10 netctl_prints 'Z last' logs many --since today --timestamps
{ on n1 timeout 2 netctl logs many -f -j --timestamps --lines 3 || :; } | has '"line":"last","time":"20'

step "the owner of a port is named for a silent program and in a dry run"
# shellcheck disable=SC2016
assert_match "$(output service add mute --nodes n2 --health false --env PORT=7000 -- sh -c 'count-server $PORT 2>&-; sleep 1; false')" 'belongs to service web'
on n1 netctl service del mute
on n2 ssi-run --detach --name plain sleep 1d
assert_match "$(output logs plain --since 1h)" 'has no times'
for node in n1 n2; do
	on $node ssi-run --detach --name "local-$node" socat tcp-listen:7001,bind=127.0.0.1,fork exec:cat
done
wait_for "the refusal" 5 netctl_prints 'on the target node: local-n2' migrate local-n1 n2 --dry-run

step "the loss of a node has a time, and its applications are suspended"
before=$(date +%s)
cluster kill n2
wait_get n1 'service show talk' ".[0].instances[0].last_exit.time // empty | .[:19] + \"Z\" | fromdate >= $before" true 30
for command in apps ps logs 'ports --app'; do
	# shellcheck disable=SC2086
	assert_match "$(output $command plain)" 'plain is suspended'
done
