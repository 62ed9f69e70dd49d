#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that Debian's Prometheus loads the shipped alert rules, returns data for every dashboard query, and
# raises alerts when a VIP is unreachable or a node fails.
. "${TEST_TOP:?}/tests/net/lib.sh"
monitoring=$TEST_TOP/packaging/monitoring
layer prometheus
cluster_up
for i in 1 2 3; do
	on n$i sh -c "echo 'metrics = 10.77.0.$i:9478' >>/etc/netssi/netd.conf"
	cluster netd n$i stop
	cluster netd n$i start
done
cluster_vip
tmpdir
redis n1 --health tcp:6379
wait_for "an answer" 5 answers
count_begin

cp "$monitoring/netssi.rules.yml" "$NETDIR/share"
cat >"$NETDIR/share/prometheus.yml" <<'END'
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [netssi.rules.yml]
scrape_configs:
  - job_name: netssi
    static_configs: [{targets: ["10.77.0.1:9478", "10.77.0.2:9478", "10.77.0.3:9478"]}]
END
on client promtool check config /share/prometheus.yml
on client prometheus --config.file=/share/prometheus.yml --storage.tsdb.path=/tmp/prometheus --web.listen-address=127.0.0.1:9090 \
	>"$TMP/prometheus" 2>&1 </dev/null &

# api PATH JQ-FILTER [CURL-ARGUMENT...]
api() { on client curl -sf --max-time 10 "${@:3}" "http://127.0.0.1:9090/api/v1/$1" | jq -r "$2"; }

step "all alert rules evaluate, and none is active"
alerts=$(grep -c 'alert:' "$monitoring/netssi.rules.yml")
calm()
{
	[ "$(api rules '[.data.groups[].rules[] | "\(.health) \(.state)"] | unique[], length')" = "ok inactive"$'\n'"$alerts" ]
}
wait_for "$alerts inactive alerts" 20 calm

step "a stale copy and a full volume raise alerts"
cat >"$NETDIR/share/volumes.yml" <<'END'
rule_files: [netssi.rules.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'netssi_volume_copies_wanted{volume="db"}', values: 2x9}
      - {series: 'netssi_volume_copies_current{volume="db"}', values: 2 1x8}
      - {series: 'netssi_volume_used_percent{volume="db"}', values: 89x4 90x4}
    promql_expr_test:
      - {eval_time: 3m, expr: 'count(ALERTS{volume="db", alertstate="firing"})', exp_samples: []}
      - {eval_time: 8m, expr: 'count(ALERTS{volume="db", alertstate="firing"})', exp_samples: [{labels: '{}', value: 2}]}
END
on client promtool test rules /share/volumes.yml

step "every dashboard query returns data"
has_data() { [ "$(api query '.data.result != []' --data-urlencode "query=$1")" = true ]; }
jq -r '.panels[].targets[].expr' "$monitoring/netssi-dashboard.json" >"$TMP/asked"
[ -s "$TMP/asked" ]
while read -r expr <&3; do
	wait_for "data for $expr" 20 has_data "${expr//\$__rate_interval/10s}"
done 3<"$TMP/asked"
count_end

step "a VIP that clients cannot reach on one node raises an alert that names the node and the cause"
on n2 ip rule add pref 0 to $VIP iif eth0 blackhole
unreachable() { api alerts '.data.alerts[] | select(.labels.alertname == "NetssiAddressUnreachable") | .annotations.summary' | has "$1"; }
wait_for "the alert" 60 unreachable "$VIP on n2; likely cause: routing"
on n2 ip rule del pref 0 to $VIP iif eth0 blackhole

step "a node failure raises alerts"
raised() { api alerts '.data.alerts[].labels.alertname' | sort -u | tr '\n' ' '; }
cluster kill n3
alarm() { [[ $(raised) = *NetssiNetdGone*NetssiNodeDead* ]]; }
wait_for "the alarm" 20 alarm
