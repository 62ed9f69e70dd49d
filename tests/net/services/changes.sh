#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A change never takes a working service down, and a command reports what has happened.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up
cluster_vip
long_lease

# web INSTANCES LIFETIME [OPTION...]
web() { on n1 netctl service add web --share --instances "$1" --min-healthy 3s --health tcp:7000 "${@:3}" -- timeout "$2" count-server 7000; }
pids() { get n1 apps "map(select(.cmd | contains(\"$1\")) | \"\\(.node):\\(.pid)\") | sort | join(\" \")"; }
count() { pids "$1" | wc -w; }
refused() { assert_fails 1 "${@:2}" 2>"$TMP/err"; has -e "$1" "$TMP/err"; }

step "a program that exits soon after it has become healthy replaces one instance, and a rollback only that one"
web 3 1d
refused 'netctl service rollback web' web 3 1.5
assert_eq "$(count 1d)" 2
survivors=$(pids 1d)
refused 'netctl service rollback web' web 3 wrong
on n2 netctl service rollback web | has -e '+ -- timeout 1d'
assert_eq "$(count 1d)" 3
assert_match "$(pids 1d)" "${survivors// /.*}"

step "a change passes an idle instance on a drained node, which follows when it can"
drained=$(get n1 services '.[0].instances[0].node')
on n1 netctl drain "$drained"
refused "was not restarted: node $drained is drained" web 3 2d
assert_eq "$(count 1d) $(count 2d)" '1 2'
on n1 netctl resume "$drained"
wait_get n1 services '.[0].state' running 20

step "fewer instances keep those that serve clients, and the last of several is not restarted"
on n1 netctl drain "$drained"
web 2 2d
assert_eq "$(get n1 services ".[0].nodes | index(\"$drained\")")" null
on n1 netctl weight "$(get n1 services '.[0].instances[0].app')" 0
on n1 netctl resume "$drained"
serving=$(get n1 services '.[0].instances[1].node')
refused 'no other instance can serve' web 2 3d --nodes "$serving"
on n1 netctl service del web

step "a backend gets no new clients once it is told to stop"
cat >"$NETDIR/share/server.py" <<'END'
import os, signal, socket, time
def finish(*_):
    open("/share/stopping", "w").close()
    while not os.path.exists("/share/done"):
        time.sleep(0.05)
    os._exit(0)
signal.signal(signal.SIGTERM, finish)
listener = socket.create_server(("", 7001))
while True:
    with listener.accept()[0] as client:
        client.send(b"served\n")
END
slow() { on n1 netctl service add slow --share --no-wait --instances "$1" -- python3 /share/server.py; }
slow 3
wait_get n1 'ports :7001' 'map(select(.share > 0)) | length' 3
wait_get n1 services '.[0].state' running
slow 2
wait_for "the stop" 10 test -e "$NETDIR/share/stopping"
assert_eq "$(on client sh -c "for i in \$(seq 30); do timeout 5 socat -u tcp:$VIP:7001 - & done; wait" | grep -c served)" 30
touch "$NETDIR/share/done"
on n1 netctl service del slow

step "an instance keeps running if its program, the controller of a new limit or its new image is missing"
on n2 cp /bin/sleep /usr/local/bin/rare
on n1 netctl service add one --nodes n2 -- rare 4d
before=$(pids 4d)
on n2 mv /usr/local/bin/rare /root
refused "was not restarted: on n2, cannot run 'rare'" on n1 netctl service restart one
refused "was not restarted: on n3, cannot run 'rare'" on n1 netctl service add one --nodes n3 -- rare 4d
on n1 netctl service add one --nodes n2 --no-wait -- rare 4d
has -w memory /proc/"$(cat "$NETDIR/holder")"/root/sys/fs/cgroup/cgroup.controllers ||
	refused 'was not restarted: .*cannot enforce --memory-max' on n1 netctl service add one --nodes n2 --memory-max 1G -- sleep 4d
on n1 netctl service add one --nodes n2 --no-wait -- rare 4d
refused 'was not restarted' on n1 netctl service add one --nodes n2 --image oci:/nowhere:tag
assert_eq "$(pids 4d)" "$before"
on n2 mv /root/rare /usr/local/bin
on n1 netctl service rollback one

step "a command fails if another one replaces its definition"
on n1 netctl service add one --health false -- sleep 5d 2>"$TMP/replaced" &
wait_get n2 apps 'any(.cmd == "sleep 5d")' true
on n2 netctl service add one -- sleep 6d
assert_fails 1 wait $!
has 'was changed by another command' "$TMP/replaced"

step "a start that was cancelled too late neither passes for that of the next definition nor stops it"
for i in $(seq 40); do
	on n1 netctl service add quick --no-wait -- sleep "1$i"d >/dev/null
	sleep "0.0$((i % 10))" # the second command meets each phase of the first start
	on n1 netctl service add quick -j -- sh -c "echo $i >>/share/starts; exec sleep 2${i}d" | jq -e '.[0] | has("killed") | not' >/dev/null
	assert_match "$(get n1 'apps quick' '.[0].cmd')" "^sh -c .?echo $i >>"
done
assert_empty on n1 uniq -d /share/starts

step "an instance waits for the node that a scale-down frees"
for node in n2 n3; do
	on n1 netctl service add pair --share --instances 2 --nodes n2,n3 -- count-server 7040
	on n1 netctl service set pair --instances 1 --nodes $node
	assert_eq "$(get n1 'service show pair' '.[0].nodes[]')" $node
	on n1 netctl service del pair
done

step "a lagging node says so, and its commands decide on the current state"
late=$(get n1 nodes 'map(select(.leader | not))[-1].node')
other=$(get n1 nodes '.[] | select(.leader).node')
on n1 netctl set lease_ms 30000
on n1 netctl service add conf --nodes "$other" --env SECRET=old -- sleep 7d
wait_get "$late" status '.[0].lease_left_ms > 15000' true 20
cluster cut "$late"
on "$other" netctl service add conf --nodes "$other" --env SECRET=new -- sleep 7d
warns() { on "$late" netctl "$1" 2>&1 | has 'may be out of date'; }
for command in services apps export; do wait_for "a warning from $command" 5 warns $command; done
on "$late" netctl service add conf --nodes "$other" --keep-env SECRET -- sleep 8d </dev/null &
wait_for "the command" 5 on "$late" pgrep -x netctl
cluster heal "$late"
wait $!
assert_eq "$(count 8d) $(on n1 netctl enter conf -- printenv SECRET </dev/null)" '1 new'
