#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Test netctl against running daemons: JSON output, permissions, event watching, shell completion, and
# status reports for a degraded cluster.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
tmpdir

json_array() { jq -e 'type == "array" and all(.[]; type == "object")' >/dev/null; }

step "watch fails on a node that is not in a cluster"
assert_fails 4 on n1 netctl watch 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'not a member .*netctl init'

step "init rejects an address that is not local"
assert_fails 1 on n1 netctl init --addr 192.0.2.7 2>"$TMP/err"
cat "$TMP/err"
assert_fails 4 on n1 netctl nodes 2>/dev/null

step "every list command prints a JSON array of objects with -j, and plain text without"
on n1 groupadd -f netssi
cluster netd n1 stop
cluster netd n1 start
cluster_vip 3
for what in status nodes vips ports apps moves flows sets stats version help check; do
	on n1 netctl "$what" -j >"$TMP/out" || [ "$what" = check ]
	assert json_array <"$TMP/out"
	[ "$(wc -l <"$TMP/out")" = 1 ] || fail "netctl $what -j is not one line"
	on n1 netctl "$what" >"$TMP/out" || [ "$what" = check ]
	[ -s "$TMP/out" ] || fail "netctl $what says nothing"
	! grep -q $'\033' "$TMP/out" || fail "netctl $what prints colours into a file"
done
wait_get n2 status '.[0].healthy' true
assert_match "$(on n2 netctl)" '^healthy: 3 of 3 nodes' "bare netctl"
assert_match "$(get n1 nodes '.[0].since')" '^20[0-9-]{8}T[0-9:.]{12}Z$' "a time"
assert_eq "$(get n3 nodes '[.[] | select(.lease_left_ms == null)] | length')" 0 "nodes whose lease is unknown"

step "check reports why the kernel module cannot be loaded, and the consequences"
check_says() { on n1 sh -c 'netctl check --no-bpf -j || :' | jq -r ".[] | select(.what == \"$1\") | \"\(.ok): \(.text)\""; }
if ! on n1 modprobe -n -q ssi_core; then
	release=$(uname -r)
	assert_match "$(check_says ssi_core)" "^warn: the module is installed for kernel .* only, but $release is running"
	assert_eq "$(check_says listen)" "warn: a UDP bind(), and listen() with --calls all, do not wait for the cluster: the loser of a race for a port is ended later"
	# shellcheck disable=SC2016
	on n1 sh -ec 'mkdir -p /lib/modules/$0/updates; cp /lib/modules/*/updates/ssi_core.ko /lib/modules/$0/updates; depmod $0 2>/dev/null' "$release"
	assert_match "$(check_says ssi_core)" "^warn: the module was built for kernel .*, but $release is running"
	on n1 sh -c 'mkdir -p /etc/modprobe.d; echo "install ssi_core /bin/false" >/etc/modprobe.d/none.conf'
	assert_match "$(check_says ssi_core)" "^warn: modprobe is configured not to load the module: install /bin/false"
	on n1 rm /etc/modprobe.d/none.conf
	assert_match "$(check_says dip)" '^warn: '
	assert_match "$(check_says dynstream)" '^warn: '
fi

step "check fits the terminal"
[ "$(on n1 sh -c 'netctl check || :' | wc -L)" -le 100 ] || fail "check is wider than 100 columns"
on n1 script -qec 'stty cols 72; netctl check --no-bpf --color=never || :' /dev/null </dev/null | tee "$TMP/out"
[ "$(wc -L <"$TMP/out")" -le 72 ] || fail "check is wider than a terminal of 72 columns"

step "an unknown application or node is an error; a filter without matches gives an empty list"
assert_fails 1 on n1 netctl ports --app nobody 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'no application nobody; .netctl apps. lists the applications'
assert_fails 1 on n1 netctl ports --node n9 2>"$TMP/err"
assert_eq "$(get n1 "ports :9" length)" 0
assert_fails 1 on n1 netctl logs nobody 2>"$TMP/err"
assert_fails 1 on n1 netctl apps nobody 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'no application nobody; .netctl apps. lists the applications'

step "read and change a setting"
assert_eq "$(on n1 netctl set nodes_min)" 0
on n1 netctl set nodes_min 1 | has nodes_min
assert_eq "$(on n1 netctl set nodes_min)" 1
assert_eq "$(get n2 "set nodes_min" 'map("\(.key) \(.value)") | join(" ")')" "nodes_min 1"
assert_fails 1 on n1 netctl set nothing 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'no setting .*netctl set'

step "help groups the commands, and covers two-word commands"
on n1 netctl --help | sed -n '/^Migrate and checkpoint/,/^$/p' | has '^  restore '
on n1 netctl vip --help | has 'Usage: netctl vip del ADDR'
on n1 netctl help port | has 'Usage: netctl port add'
assert_fails 2 on n1 netctl vip 2>"$TMP/err"

step "signal confirms delivery, and logs honours --lines"
on n1 ssi-run --detach --name talker sh -c 'trap "echo three" USR1; echo one; echo two; while :; do sleep 0.1; done'
assert_eq "$(get n2 "apps talker" '.[0].node')" n1
written() { on n1 netctl logs talker | has "$1"; }
wait_for "the first lines" 5 written two
assert_eq "$(on n2 netctl signal talker USR1)" "sent SIGUSR1 to talker"
wait_for "the signal handler's output" 5 written three
assert_empty on n3 netctl logs talker --lines 0
assert_eq "$(on n3 netctl logs talker --lines 1)" three
on n1 netctl signal talker KILL
wait_for "the application exits" 5 apps_are_gone
assert_eq "$(on n2 netctl logs talker --lines 2 2>"$TMP/err" | xargs)" \
	"three ssi-run: talker was killed by signal 9 (Killed)"
assert_eq "$(cat "$TMP/err")" "netctl: talker has exited on n1"

step "members of the netssi group have read-only access"
asgroup() { on n1 setpriv --reuid 65534 --regid "$(on n1 getent group netssi | cut -d: -f3)" --clear-groups "$@"; }
asnobody() { on n1 setpriv --reuid 65534 --regid 65534 --clear-groups "$@"; }
asgroup netctl nodes -j | assert json_array
assert_fails 1 asgroup netctl vip del $VIP 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'root'
assert_fails 1 asnobody netctl nodes 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'netssi'

step "watch reports events and continues after a netd restart"
on n1 sh -c 'netctl watch -j >/tmp/watch.json 2>/tmp/watch.err & echo $! >/tmp/watch.pid'
seen() { on n1 cat /tmp/watch.json | jq -se "any(.[]; $1)" >/dev/null; }
pin() { on n1 netctl port add :7777 node n2 >/dev/null; on n1 netctl port del :7777 >/dev/null; seen '.kind == "port" and .port == 7777'; }
wait_for "an event about port 7777" 10 pin
cluster netd n1 kill
cluster netd n1 start
wait_get n1 status '.[0].state' up
on n1 netctl port add :7778 node n2
wait_for "an event after the restart" 10 seen '.kind == "port" and .port == 7778'
assert seen '.kind == "lost" and .restarted'
on n1 cat /tmp/watch.json | jq -se '[.[].seq] | . == sort and length == (unique | length)' >/dev/null ||
	fail "sequence numbers do not grow"
on n1 sh -c 'kill $(cat /tmp/watch.pid)'

step "watch --since resumes at a sequence number and reports events that are no longer stored"
last=$(on n1 cat /tmp/watch.json | jq -s '[.[].seq] | max')
on n1 netctl port del :7778
# Run `netctl watch --since` with the given arguments and save its first output in $TMP/since.
since()
{
	rm -f "$TMP/since" # Discard the output of the previous call.
	on n1 netctl watch --since "$@" >"$TMP/since" &
	wait_for "the watch since $1 to say something" 5 test -s "$TMP/since"
	on n1 pkill -TERM -f "netctl watch --since $1"
	wait $! || :
}
since "$last" -j
jq -se '.[0].seq == '"$((last + 1))"' and (map(select(.kind == "lost")) | length == 0)' "$TMP/since" >/dev/null ||
	fail "watch did not resume after event $last: $(cat "$TMP/since")"
for number in 5 $((last + 1000000)); do
	since $number -j
	jq -se '.[0] | .kind == "lost" and .restarted' "$TMP/since" >/dev/null || fail "watch --since $number did not report lost events"
done
since 5
has 'earlier events are missing' <"$TMP/since"
on n1 netctl port add :7778 node n2
on n1 netctl port del :7778

step "shell completion offers node names and VIPs"
complete() { on n1 netctl --complete "$@" | tr '\n' ' '; }
assert_eq "$(complete port add :1 node n)" "n1 n2 n3 "
assert_eq "$(complete vip del 10.)" "$VIP "

# Call the completion function as readline does, with words also split at ':'.
tab()
{
	on n1 bash -c '. /usr/local/share/bash-completion/completions/${1%% *}
		COMP_LINE=$1 COMP_POINT=${#1} COMPREPLY=()
		read -ra COMP_WORDS <<<"${1//:/ : }"
		COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
		_${COMP_WORDS/-/_} $COMP_WORDS "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"
		echo "${COMPREPLY[*]}"' bash "$1"
}
assert_eq "$(tab 'netctl mi')" migrate
assert_eq "$(tab 'netctl port add :99 node n')" "n1 n2 n3"
assert_eq "$(tab 'netctl port add :99 ')" node
assert_eq "$(tab 'netctl ports --node ')" "n1 n2 n3"
assert_eq "$(tab 'netctl ports --no')" --node
assert_eq "$(tab 'netctl vip del 10.7')" $VIP
assert_eq "$(tab 'netctl watch st')" status
assert_eq "$(tab 'ssi-run --name x --detach --shadow-')" --shadow-max-age
assert_eq "$(tab 'ssi-run --type n')" "notify notify-reload"
assert_eq "$(tab 'ssi-run --job --nodes n1,n3')" n1,n3

step "port add is idempotent"
for twice in 1 2; do on n1 netctl port add :99/udp node n3 >"$TMP/out.$twice"; done
assert_match "$(cat "$TMP/out.2")" unchanged
wait_get n2 "ports :99/udp" '.[0] | .proto + " " + .node + " " + .state' "udp n3 pinned"
assert_eq "$(get n2 "ports :99/tcp" length)" 0 "ports :99/tcp"
on n1 netctl port del :99/udp

step "status reports a failed node and suggests a remedy"
cluster kill n3
wait_get n1 nodes '.[] | select(.node == "n3") | .state' dead 15
assert_fails 1 on n1 netctl status --check >"$TMP/out"
assert_match "$(cat "$TMP/out")" 'n3 is dead; .*netctl leave n3'
on n1 netctl leave n3
on n1 netctl leave n3 | has unchanged
wait_get n2 nodes length 2

step "changes are rejected without a quorum"
leader=$(get n1 status '.[0].leader')
voters=$(get n1 nodes '[.[] | select(.role == "voter") | .node] | join(" ")')
echo "leader $leader, voters $voters"
other=n1
[ "$leader" = n2 ] || other=n2
cluster cut "$leader"
wait_get "$other" status '.[0].quorum' false 15
assert_fails 3 on "$other" netctl status --check
{ on "$other" netctl status || :; } | has 'nodes up, .* at last contact'
rc=0
on "$other" netctl vip del $VIP -j >"$TMP/out" 2>"$TMP/err" || rc=$?
assert_eq $rc 3 "exit status without a quorum"
assert_eq "$(jq -r .code "$TMP/err")" 3 "code in the error"
[ ! -s "$TMP/out" ] || fail "an error printed a result"
on "$other" netctl set nodes_min 2 >"$TMP/out" 2>"$TMP/err" &
waits=$!
reports_waiting() { has '^netctl: .*no quorum, waiting.* \.\.\.$' <"$TMP/err"; }
wait_for "netctl reports that it waits for a quorum" 1 reports_waiting
kill -0 $waits || fail "the progress message appeared only after netctl exited"
assert_fails 3 wait $waits
cluster heal "$leader"
wait_get "$other" status '.[0].quorum' true 20
