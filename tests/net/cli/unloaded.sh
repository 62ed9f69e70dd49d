#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# On the first node after a power failure, no command, metric or library reports the unknown tables as empty.
# shellcheck disable=SC2016 # expanded on the node
. "${TEST_TOP:?}/tests/net/lib.sh"
tmpdir
cluster_up
cluster_vip
long_lease
on n1 netctl service add db -- sleep 1d
for node in n1 n2 n3; do
	cluster kill $node
done
cluster start n1
on n1 sh -c 'echo "metrics = 127.0.0.1:9478" >>/etc/netssi/netd.conf'
cluster netd n1 stop
cluster netd n1 start

step "status says that the state is unknown"
assert_command 3 "^failed: no quorum .* has not loaded the cluster's state" n1 netctl status
lacks -E 'vip add|0 of 0' <"$TMP/said"
assert same_value n1 status '.[0] | [.loaded, .vips, .apps, .nodes] | tojson' '[false,null,null,null]'

step "every request of the control socket fails, unless it needs no tables"
grep -rhoP 'ctl_register_command\([^,]+, "\K[^"]+|\{"\Kservice-[a-z-]+(?=", VERB_)' "$TEST_TOP/userland/netd" | sort -u |
	grep -vxE 'status|version|init|join|leave|recover|app-start|data-locate|unit-changed|stream-port' >"$TMP/requests"
assert test "$(wc -l <"$TMP/requests")" -gt 80
assert_empty on n1 python3 -c 'import json, socket, sys
calls = {name: socket.socket(socket.AF_UNIX) for name in sys.stdin.read().split()}
for name, call in calls.items():
    call.connect("/run/netssi/netd.sock")
    call.sendall(json.dumps({"cmd": name}).encode() + b"\n")
for name, call in calls.items():
    last = json.loads(call.makefile().readlines()[-1])
    if "has not loaded" not in last.get("error", "") or last["code"] != 3:
        print(name, last)' <"$TMP/requests"

step "every command of netctl fails, and prints no result"
on n1 netctl --complete '' | grep -vxE 'status|version|help|check|images|init|join|leave|recover' >"$TMP/commands"
printf '%s\n' 'export --secrets' 'service show db' 'logs db' 'leave n2' 'top -j' 'apply /share/file --dry-run' \
	'apply /share/file' 'data prune db' | tee "$TMP/complete" >>"$TMP/commands"
echo 'service del db' >"$NETDIR/share/file"
on n1 xargs -P 0 -I {} sh -c 'out=$(netctl {} 2>/dev/null </dev/null); echo "{}: $? ${#out}"' <"$TMP/commands" | tee "$TMP/results"
lacks -vE ': (3 0|2 [0-9]+)$' <"$TMP/results" # 2: the command lacks an argument
while read -r command; do
	has -x "$command: 3 0" "$TMP/results"
done < <(printf '%s\n' export services apps vips nodes top watch | cat - "$TMP/complete")
assert_empty on n1 netctl --complete service show d

step "the package cannot be removed"
assert_command 1 'is a node of a cluster' n1 sh -c "$(<"$TEST_TOP/packaging/debian/netssi.prerm")" prerm remove

step "the metrics and the libraries report no objects"
on n1 curl -sf --max-time 10 http://127.0.0.1:9478/metrics >"$TMP/metrics"
has -x 'netssi_loaded 0' "$TMP/metrics"
has -x 'netssi_healthy 0' "$TMP/metrics"
lacks -E '^netssi_(objects|nodes|one_death|service|volume)' <"$TMP/metrics"
on n1 sh -c 'gcc -D_GNU_SOURCE -o /run/api-client -xc - $(pkg-config --cflags --libs libnetssi); mv /run/api-client /usr/local/bin' \
	<"$TEST_TOP/tests/net/support/clients/api_client.c"
{ on n1 api-client status apps || :; } | has 'has not loaded'
on n1 python3 -c 'import ctypes
error = ctypes.create_string_buffer(1024)
assert ctypes.CDLL("/usr/local/lib/netssi-drmaa/lib/libdrmaa.so").drmaa_init(None, error, 1024)
print(error.value)' | has 'has not loaded'

step "with a quorum, the lists return, and they outlast its loss"
cluster start n2
wait_get n1 status '.[0].loaded' true 60
cluster kill n2
wait_get n1 'service show db' '.[0].stale' true 30
on n1 netctl export 2>"$TMP/err" | has 'service add db'
has 'may be out of date' "$TMP/err"

step "the last node recovers the cluster after a reboot, as status advises"
cluster kill n1
cluster start n1
explains_risk() { { on n1 netctl recover 2>&1 || :; } | has 'abandons all other nodes.*recover --force'; }
wait_for "the warning of recover" 10 explains_risk
on n1 netctl recover --force
wait_get n1 services '.[0] | "\(.state) \(.nodes[0])"' 'running n1' 60
assert on n1 pgrep -fx 'sleep 1d'
cluster start n3
wait_get n3 status '.[0] | "\(.state) \(.generation)"' 'up 1' 60
