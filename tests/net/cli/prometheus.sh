#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that Debian's Prometheus loads the shipped alert rules, returns data for every dashboard query, and
# raises alerts when a VIP is unreachable, a node fails or a service fails over.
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
on n1 netctl service add idle --node n3 -- sleep 1d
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
start_prometheus()
{
	on client sh -c 'echo $$ >/tmp/prometheus.pid; exec "$@" --storage.tsdb.path="$(mktemp -d)"' - \
		prometheus --config.file=/share/prometheus.yml --web.listen-address=127.0.0.1:9090 >"$TMP/prometheus" 2>&1 </dev/null &
	prometheus=$!
}
start_prometheus

# api PATH JQ-FILTER [CURL-ARGUMENT...]
api() { on client curl -sf --max-time 10 "${@:3}" "http://127.0.0.1:9090/api/v1/$1" | jq -r "$2"; }

step "all alert rules evaluate, and none is active"
alerts=$(grep -c 'alert:' "$monitoring/netssi.rules.yml")
calm()
{
	[ "$(api rules '[.data.groups[].rules[] | "\(.health) \(.state)"] | unique[], length')" = "ok inactive"$'\n'"$alerts" ]
}
wait_for "$alerts inactive alerts" 20 calm

step "a stale copy and a full volume raise alerts, and appear in the panels"
cat >"$NETDIR/share/volumes.yml" <<'END'
rule_files: [netssi.rules.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'netssi_volume_copies_wanted{volume="db"}', values: 2x9}
      - {series: 'netssi_volume_copies_current{volume="db"}', values: 2 1x8}
      - {series: 'netssi_volume_used_percent{volume="db"}', values: 89x4 90x4}
      - {series: 'netssi_volume_suspect_bytes{volume="db"}', values: 0x8 4096}
    promql_expr_test:
      - {eval_time: 3m, expr: 'count(ALERTS{volume="db", alertstate="firing"})', exp_samples: []}
      - {eval_time: 8m, expr: 'count(ALERTS{volume="db", alertstate="firing"})', exp_samples: [{labels: '{}', value: 2}]}
END
# Real volumes need guests, so their panels get the series above.
jq -r '.panels[].targets[].expr' "$monitoring/netssi-dashboard.json" >"$TMP/queries"
grep netssi_volume_ "$TMP/queries" | paste <(printf '%s\n' 1 90 4096) - | while read -r value expr; do
	echo "      - {eval_time: 9m, expr: '$expr', exp_samples: [{labels: '{volume=\"db\"}', value: $value}]}"
done >>"$NETDIR/share/volumes.yml"
on client promtool test rules /share/volumes.yml

step "the failover alert outlasts missing samples, ends, and fires for the next failover"
cat >"$NETDIR/share/failover.yml" <<'END'
rule_files: [netssi.rules.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'netssi_last_event_timestamp_seconds{event="failover"}', values: 0x19 1190 stale 0 1190x16 2390}
    promql_expr_test:
      - {eval_time: 19m, expr: count(ALERTS), exp_samples: []}
      - {eval_time: 21m, expr: count(ALERTS), exp_samples: [{labels: '{}', value: 1}]}
      - {eval_time: 36m, expr: count(ALERTS), exp_samples: []}
      - {eval_time: 40m, expr: count(ALERTS), exp_samples: [{labels: '{}', value: 1}]}
END
on client promtool test rules /share/failover.yml

step "a missing and an old shadow raise an alert, and a recent one does not"
cat >"$NETDIR/share/shadows.yml" <<'END'
rule_files: [netssi.rules.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'netssi_shadow_usable{app="missing"}', values: 1x6 0x9}
      - {series: 'netssi_shadow_age_seconds{app="old"}', values: 30x6 31x9}
      - {series: 'netssi_shadow_interval_seconds{app="old"}', values: 10x16}
    promql_expr_test:
      - {eval_time: 6m, expr: count(ALERTS), exp_samples: []}
      - {eval_time: 13m, expr: 'count(ALERTS{alertstate="firing"})', exp_samples: [{labels: '{}', value: 2}]}
END
on client promtool test rules /share/shadows.yml

step "every dashboard query returns data"
has_data() { [ "$(api query '.data.result != []' --data-urlencode "query=$1")" = true ]; }
grep -v 'netssi_volume_\|netssi_last_event_' "$TMP/queries" >"$TMP/asked"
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
raised | lacks NetssiFailover
on n3 ssi-run --detach --name plain sleep 1d
cluster kill n3
sleep 25 &
outage=$!
alarm() { [[ $(raised) = *NetssiNetdGone*NetssiNodeDead* ]]; }
wait_for "the alarm" 20 alarm

step "after an outage of 25 s, the cluster is healthy and has one alert for the failover"
wait $outage
cluster start n3
wait_get n3 status '.[0].condition' healthy 60
fires_once() { [ "$(api alerts ".data.alerts[] | select(.labels.alertname == \"$1\") | .state")" = firing ]; }
wait_for "the failover alert" 20 fires_once NetssiFailover
wait_for "the alert for the lost application" 20 fires_once NetssiAppLost
assert has_data "count($(grep netssi_last_event_ "$TMP/queries")) == 3"

step "a Prometheus that has missed the outage raises the alert too, even after each netd has restarted"
on client sh -c 'kill "$(cat /tmp/prometheus.pid)"'
wait $prometheus
long_lease
for node in n1 n2 n3; do
	restart_netd $node
done
start_prometheus
wait_for "the failover alert" 40 fires_once NetssiFailover
wait_for "the same time on all nodes" 20 has_data 'count_values("time", netssi_last_event_timestamp_seconds{event="failover"}) == 3'
