#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that netctl exports and applies the cluster configuration as a list of commands, that join accepts
# host names, that ps, top and logs cover all nodes, and that lost output is an error.
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/fields.sh"
cluster_up
tmpdir

step "join accepts host names"
on n1 netctl init
on n2 sh -c 'echo "10.77.0.1 first first.example" >>/etc/hosts'
on n1 netctl token | on n2 netctl join first --token-file -
on n3 sh -c 'echo "10.77.0.1 first" >>/etc/hosts'
assert_fails 2 on n3 netctl join nobody.invalid --token-file - </dev/null 2>"$TMP/err"
has "cannot resolve 'nobody.invalid'" <"$TMP/err"
# Wrap the token and add CRLF line endings, as a mail client would.
on n1 netctl token | fold -w 40 | sed 's/$/\r/' | on n3 netctl join first:7946 --token-file -
wait_get n1 nodes '[.[] | select(.state == "up")] | length' 3 20

step "apply configures the cluster from a file and is idempotent"
cat >"$TMP/wanted" <<-END
	# what we want
	netctl set notice_ms 1500

	vip add "$VIP/24"
	port add $VIP:8000-8002 node 'n2'
	netctl port add $VIP:53/udp node n3
END
on n1 netctl -f - <"$TMP/wanted" | tee "$TMP/out"
assert_eq "$(grep -c '^changed: ' "$TMP/out")" 4
on n2 netctl apply - <"$TMP/wanted" | tee "$TMP/out"
assert_eq "$(cat "$TMP/out")" unchanged
printf 'set notice_ms 1600 \\\n\n' | on n1 netctl -f - --dry-run | has -x 'would change: set notice_ms 1600'

step "export prints the configuration in a form that apply accepts"
on n3 netctl export | tee "$TMP/export"
assert_eq "$(cut -d' ' -f1-4 "$TMP/export" | sed 's/ --mac//')" "netctl set notice_ms 1500
netctl vip add $VIP/24
netctl port add $VIP:8000-8002
netctl port add $VIP:53/udp"
assert_eq "$(on n1 netctl -f - <"$TMP/export")" unchanged
on n1 netctl export -j | same export
on n1 netctl port del $VIP:8000-8002
on n1 netctl set notice_ms 1000
on n1 netctl -f - -j <"$TMP/export" | tee "$TMP/out" | same apply
assert_eq "$(jq -c '[.[].changed]' "$TMP/out")" '[true,false,true,false]'
assert_eq "$(on n2 netctl export)" "$(cat "$TMP/export")"

step "an error in the file is reported with its line number, and nothing is changed"
for line in 'set notice_ms' 'leave n2' 'vip ad 10.77.0.101/24' "port add :81 node 'n2" 'set notice_ms $(id)'; do
	printf 'set notice_ms 700\n%s\n' "$line" >"$TMP/bad"
	assert_fails 2 on n1 netctl -f - <"$TMP/bad" 2>"$TMP/err"
	cat "$TMP/err"
	assert_eq "$(grep -c '^netctl: -:2: ' "$TMP/err")" 1
done
assert_eq "$(get n1 set '.[] | select(.key == "notice_ms").value')" 1500

step "a mistake that depends on the cluster or on earlier lines also changes nothing"
on n1 ssi-run --detach --name owner nc -lk 0.0.0.0 8100
wait_get n1 "ports :8100" length 1
while IFS='|' read -r status pattern lines; do
	assert_fails "$status" on n1 netctl -f - <<<"port add :9000 node n1"$'\n'"${lines//;/$'\n'}" 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" "netctl: -:[0-9]+: .*$pattern" "$lines"
	assert_eq "$(on n1 netctl export)" "$(cat "$TMP/export")" "the configuration after '$lines'"
done <<-END
	2|bad address|vip add 10.77.0.300/24
	1|not a host address|vip add 10.77.0.255/24
	1|no interface eth7|vip add 10.77.0.101/24 dev eth7
	1|different parameters|vip add $VIP/24 dev eth0
	1|different parameters|vip add 10.77.0.101/24 --force;vip add 10.77.0.101/32
	2|bad port|port add :91040 node n1
	1|no node n9|port add :9001 node n9
	1|no node n9|port del :9001 node n9
	1|too large|port add :1000-2000 node n1
	2|requires --share|port add :9001 node n1 --weight 5
	2|weight must be|port add :9001 node n1 --share --weight 1001
	1|at most 64|port add :9001-9065 node n1 --share
	1|pinned to node n1|port add :9000 node n2
	1|pinned to node n2|port add :7999-8000 node n1
	1|load-balanced|port add :9001 node n1 --share;port add :9001 node n2
	1|belongs to owner|port add :8100 node n2
	1|belongs to owner|port del :8100
	1|not a VIP|port add 10.77.0.101:9001 node n1
	1|not a VIP|vip del $VIP;port add $VIP:9001 node n1
	1|no setting|set leese_ms 3000
	2|must be from|set lease_ms 5
END
on n1 netctl signal owner KILL

full || exit 0
step "a line may depend on the lines before it"
on n1 netctl -f - <<-END
	vip add FD77:0::100/64 --force
	port add [fd77::100]:8000 node n1
	vip del fd77:0:0::100
	port del :8000
	port add :8000 node n3
END
assert_eq "$(get n1 "ports :8000" 'map(.node) | join(" ")')" n3

step "ps and top list the processes of all nodes"
on n2 ssi-run --detach --name talker sh -c 'i=0; while [ -e /run/netssi ]; do i=$((i + 1)); echo "line $i"; sleep 0.2; done'
on n3 ssi-run --detach --name painter bash -c 'exec -a "$(printf "a\033[31mb")" sleep 1000'
wait_get n1 apps '[.[] | select(.state == "running")] | length' 2
on n1 netctl ps -j | tee "$TMP/ps" | same ps
assert_eq "$(jq -r '[.[] | "\(.app) \(.node)"] | unique | join(",")' "$TMP/ps")" 'painter n3,talker n2'
assert_fails 1 on n1 netctl ps nobody
on n1 netctl ps talker | has 'talker  *n2 .* sh -c'
painted() { on n1 netctl ps painter | has -F 'a\x1b[31mb 1000'; }
wait_for "bash has executed sleep" 5 painted
on n1 netctl ps --color | has $'\033\[1m'
on n1 netctl top -j --interval 1s | tee "$TMP/top" | jq -e '.[0].nodes | length == 3' >/dev/null
assert_eq "$(jq -r '[.[0].apps[].app] | sort | join(",")' "$TMP/top")" painter,talker

step "interactive top: switch tables, open an application's details, quit"
on n1 sh -c 'printf "\t\t\t\rxq" | TERM=xterm script -qec "netctl top --interval 1s" /tmp/screen >/dev/null'
on n1 sh -c "tr '\\033' '~' </tmp/screen" >"$TMP/screen"
has -F 'q quit' <"$TMP/screen"
has 'press any key to return' <"$TMP/screen" || fail "the application details were not shown"
has -F '~[?1049l' <"$TMP/screen" || fail "the terminal is not as it was"

step "logs --follow loses no lines when the application migrates"
on n1 sh -c 'netctl logs talker --follow >/tmp/follow 2>/tmp/follow.err & echo $! >/tmp/follow.pid'
wait_for "the first log lines" 5 on n1 grep -q '^line 9$' /tmp/follow
on n1 netctl migrate talker n1
now=$(on n1 tail -n 1 /tmp/follow)
wait_for "more log lines" 5 on n1 grep -q "^line $((${now#line } + 5))\$" /tmp/follow
on n1 netctl signal talker KILL
wait_for "logs reports the exit" 10 on n1 grep -q 'talker has exited' /tmp/follow.err
on n1 awk '$2 != NR && !/was killed by signal 9/ { print "line " NR " is: " $0; exit 1 }' /tmp/follow

step "output that cannot be written is an error"
on n2 ssi-run --detach --name logger sh -c 'echo line; exec sleep 1000'
for command in 'netctl export' 'netctl nodes -j' 'netctl token' 'netctl --help' 'netctl watch --since 0' \
	'netctl logs logger --follow' 'netd --version' 'ssi-streams --help'; do
	assert_fails 1 on n1 sh -c "timeout 60 $command >/dev/full" 2>"$TMP/err"
	# stdio does not keep the reason if only an earlier write of a long output failed.
	[ "$command" = 'netctl --help' ] && reason='' || reason=': No space left on device'
	assert_match "$(cat "$TMP/err")" "cannot write to standard output$reason" "$command"
done
assert_fails 1 on n1 sh -c 'timeout 60 netctl watch --since 0 >&-'
assert_fails 125 on n1 sh -c 'ssi-run --version >/dev/full'
assert_fails 125 on n1 sh -c 'ssi-run --detach sleep 1000 >/dev/full'

step "--rename replaces the names of nodes, but no word of a command"
cat >"$TMP/foreign" <<-END
	service add renamed --nodes old1,old2 --home=old1 --resolved home=old1 --resolved nodes=old2,n3 -- sh -c 'sleep 1d' --node old1
	vip add 10.77.0.111/24 dev old1:eth0,old2:eth0,n3:eth0
	port add 10.77.0.111:8300 node old2
END
assert_fails 1 on n1 netctl -f - <"$TMP/foreign" 2>"$TMP/err"
assert_match "$(cat "$TMP/err")" 'old2: no such node.*--rename'
for wrong in '' old1 old1= =n1 'old1=n1,' old1=n1=n2 old1=n1,old1=n2; do
	assert_fails 2 on n1 netctl -f - --rename "$wrong" <"$TMP/foreign"
done
on n1 netctl -f - --rename old1=n1,old2=n2,old=n3 <"$TMP/foreign"
on n1 netctl export >"$TMP/export"
for words in 'dev n1:eth0,n2:eth0' ':8300 node n2' '--nodes n2,n3' '--home.n1' '--node old1$'; do has -e "$words" "$TMP/export"; done
on n1 netctl service del renamed
on n1 netctl port del 10.77.0.111:8300
on n1 netctl vip del 10.77.0.111

step "the export is accepted while a node is down, before and after the cluster notices"
on n1 netctl -f - <<-END
	port add :10000-10255 node n3
	port add :10256 node n3
	port add :8200 node n3 --share --weight 7
END
on n1 netctl export >"$TMP/export"
cluster kill n3
wait_for "a leader" 10 on n1 netctl set notice_ms 1500
assert_eq "$(on n1 netctl -f - <"$TMP/export")" unchanged
wait_get n1 "ports :8200" '.[0].state' down 20
assert_eq "$(on n1 netctl -f - <"$TMP/export")" unchanged
on n1 netctl port del :53/udp
on n1 netctl -f - <"$TMP/export" | has '^changed: .*:53/udp'
cluster start n3
wait_get n1 "ports :53" '.[0] | "\(.node) \(.state)"' "n3 pinned" 20
