#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Verify that the HTTP metrics of a node are correct and well formed, and that idle HTTP clients cannot
# block netd.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir
redis n2
wait_for "the server answers" 10 answers
on n1 netctl service add idle -- sleep 1d

step "metrics are disabled unless an address is configured"
assert_fails 7 on n2 curl -s --max-time 5 http://10.77.0.2:9478/metrics

step "enable metrics"
on n2 sh -c 'echo "metrics = 10.77.0.2:9478" >>/etc/netssi/netd.conf'
cluster netd n2 stop
cluster netd n2 start
wait_get n2 "ports :6379" '.[0].node' n2
scrape() { on n1 curl -sf --max-time 10 http://10.77.0.2:9478/metrics >"$TMP/metrics"; }
metric() { sed -n "s/^netssi_$1 //p" "$TMP/metrics"; }
wait_for "metrics" 10 scrape
up() { scrape && [ "$(metric 'state{state="up"}')$(metric vips_exposed)" = 11 ]; }
wait_for "the node is up" 10 up
measured() { scrape && [ -n "$(metric 'app_memory_used_bytes{app="redis-server"}')" ]; }
wait_for "the load is measured" 10 measured

step "the metrics match the cluster state"
assert_eq "$(metric 'nodes{state="up"}')" 3
assert_eq "$(metric quorum)" 1
assert_eq "$(metric vips_exposed)" 1
assert_eq "$(metric 'objects{set="ports"}')" 1
assert_eq "$(metric 'service_instances_running{service="idle"}')" 1
label='vip="10.77.0.100",proto="tcp",port="6379",app="redis-server"'
before=$(metric "port_packets_total{$label,dir=\"in\"}")
for _ in 1 2 3; do cli PING >/dev/null; done
scrape
[ "$(metric "port_packets_total{$label,dir=\"in\"}")" -ge $((before + 9)) ] || fail "three requests were not counted"
[ "$(metric 'packets_total{dir="in",vip="10.77.0.100",verdict="ACCEPT",reason="OWNED"}')" -gt 0 ]

step "every sample is well formed, unique and belongs to a declared metric family"
awk '
	/^# HELP netssi_[a-z_]+ ./ { help[$3] = 1; next }
	/^# TYPE netssi_[a-z_]+ (gauge|counter)$/ { if (!help[$3] || type[$3]++) print "bad type: " $0; next }
	!/^netssi_[a-z_]+(\{([a-z]+="[^"]*",?)+\})? -?[0-9.e+]+$/ { print "bad line: " $0; next }
	{ name = $1; sub(/\{.*/, "", name); sample = $0; sub(/ [^ ]*$/, "", sample)
	  if (!type[name]) print "no family: " $0; if (seen[sample]++) print "twice: " $0
	  if (name ~ /_total$/) n++ }
	END { if (!n) print "no counter" }' "$TMP/metrics" >"$TMP/wrong"
[ ! -s "$TMP/wrong" ] || fail "$(cat "$TMP/wrong")"

step "the manual lists exactly these metrics"
assert_eq "$(sed -n 's/^| `\(.*\)` | \(.*\) |$/\1 \2/p' "$TEST_TOP/docs/reference/metrics.md" | sort)" \
	"$(sed -n 's/^# HELP netssi_//p' "$TMP/metrics" | sort)"

step "the alerts and the dashboard only query metrics that exist"
# Extract NAME or NAME{LABEL="VALUE"} from each query. netssi_app_serves may have no samples, because no
# application here has a health check. The tests of volumes and shadows check their samples.
{ sed -n 's/^ *expr: //p' "$TEST_TOP"/packaging/monitoring/netssi.rules.yml
	jq -r '.panels[].targets[].expr' "$TEST_TOP"/packaging/monitoring/netssi-dashboard.json; } |
	grep -oE 'netssi_[a-z_]+(\{[^}]*)?' | sort -u >"$TMP/asked"
[ "$(wc -l <"$TMP/asked")" -gt 15 ] || fail "too few metrics are queried: $(cat "$TMP/asked")"
while IFS='{' read -r name label; do
	grep -q "^# TYPE $name " "$TMP/metrics" || fail "there is no $name"
	[[ $name = netssi_app_serves || $name = netssi_volume_* || $name = netssi_shadow_* ]] || grep "^${name}[ {]" "$TMP/metrics" | has -F "$label" || fail "no $name has $label"
done <"$TMP/asked"

step "a drained node is reported as a notice, and the cluster stays healthy"
on n1 netctl drain n3
drained() { scrape && [ "$(metric 'problems{severity="notice"}') $(metric healthy)" = '1 1' ]; }
wait_for "one notice and a healthy cluster" 5 drained
on n1 netctl resume n3

step "health endpoints for load balancers"
code() { on n2 curl -s -o /dev/null -w '%{http_code}' --max-time 5 "http://10.77.0.2:9478/$1"; }
assert_eq "$(code healthz) $(code readyz)" "200 200"

full || exit 0
step "a disconnected node reports that it is unhealthy and not ready"
cluster cut n2
reports_no_quorum() { on n2 curl -sf --max-time 10 http://10.77.0.2:9478/metrics >"$TMP/metrics" && [ "$(metric quorum)" = 0 ]; }
wait_for "no quorum" 20 reports_no_quorum
assert_eq "$(metric healthy)" 0
assert_eq "$(code healthz) $(code readyz)" "200 503"
cluster heal n2
wait_for "the previous state is restored" 30 up

step "unsupported requests are rejected, and idle connections do not block netd"
assert_eq "$(on n1 curl -s -o /dev/null -w '%{http_code}' http://10.77.0.2:9478/)" 404
assert_eq "$(on n1 curl -s -o /dev/null -w '%{http_code}' -X POST -d x http://10.77.0.2:9478/metrics)" 405
on n1 sh -c 'for i in $(seq 100); do sleep 30 | timeout 30 nc 10.77.0.2 9478 >/dev/null 2>&1 & done'
wait_for "metrics despite the idle connections" 40 scrape
on n2 timeout 5 netctl nodes >/dev/null
on n1 pkill -x nc || : # netd may already have closed all these connections.

step "netd logs an unusable metrics address and runs without metrics"
on n2 sh -c 'sed -i "s/^metrics.*/metrics = 192.0.2.1:9478/" /etc/netssi/netd.conf'
cluster netd n2 stop
cluster netd n2 start
wait_get n2 nodes '[.[] | select(.state == "up")] | length' 3 20
has 'cannot serve metrics at 192.0.2.1:9478: Cannot assign requested address' <"$NETDIR/log/n2/netd.log" || fail "netd did not log the unusable address"
