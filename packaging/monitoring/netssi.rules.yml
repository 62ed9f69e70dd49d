# SPDX-License-Identifier: GPL-2.0
# Prometheus alerts; add this file to rule_files in prometheus.yml. Every node reports the cluster state, so cluster-wide
# alerts aggregate over the nodes. Severity "page" needs immediate attention; "ticket" can wait for working hours.
groups:
  - name: netssi
    rules:
      - alert: NetssiUnhealthy
        expr: min(netssi_healthy) == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: The cluster is unhealthy
          description: "Run `netctl status` on any node for the cause and the remedy."
      - alert: NetssiNoQuorum
        expr: netssi_quorum == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has no lease and does not answer on the virtual IPs"
          description: "Restore the missing nodes or the network. `netctl nodes` shows their last known state."
      - alert: NetssiNodeDead
        expr: max(netssi_nodes{state="dead"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Failed nodes: {{ $value }}"
          description: "Restart each failed node, or remove it with `netctl leave NODE`."
      # These two alerts last for 15 minutes after the event, even if no node can be scraped meanwhile.
      - alert: NetssiFailover
        expr: time() - max(max_over_time(netssi_last_event_timestamp_seconds{event="failover"}[15m])) < 900
        labels: {severity: ticket}
        annotations:
          summary: "A failover occurred {{ $value | humanizeDuration }} ago"
          description: "Run `netctl history` on any node for the cause and for what was lost."
      - alert: NetssiAppLost
        expr: time() - max(max_over_time(netssi_last_event_timestamp_seconds{event="lost"}[15m])) < 900
        labels: {severity: ticket}
        annotations:
          summary: "An application or a job was lost {{ $value | humanizeDuration }} ago"
          description: "Run `netctl history` on any node for its name and the cause."
      - alert: NetssiNetdGone
        expr: max by (instance, node) (max_over_time(netssi_info[1d])) unless on (instance) netssi_info
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "netd on {{ $labels.node }} has stopped reporting metrics"
          description: "Run `systemctl status netd` on that node. It keeps serving until its lease expires."
      - alert: NetssiAppDoesNotServe
        expr: netssi_app_serves == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.app }} fails its health check"
          description: "Check `netctl logs {{ $labels.app }}`."
      - alert: NetssiVolumeDegraded
        expr: min by (volume) (netssi_volume_copies_current) < max by (volume) (netssi_volume_copies_wanted)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Volume {{ $labels.volume }} has a missing or stale copy"
          description: "Run `netctl volumes` for the cause and the progress."
      - alert: NetssiVolumeSuspect
        expr: max by (volume) (netssi_volume_suspect_bytes) > 0
        labels: {severity: page}
        annotations:
          summary: "Volume {{ $labels.volume }} has blocks that differed between its copies or are unreadable"
          description: "Run `netctl status` for the affected files and the remedy."
      - alert: NetssiVolumeFull
        expr: max by (volume) (netssi_volume_used_percent) >= 90
        labels: {severity: ticket}
        annotations:
          summary: "Volume {{ $labels.volume }} is {{ $value }} % full"
          description: "Enlarge it with `netctl volume grow {{ $labels.volume }} --size SIZE`."
      - alert: NetssiServiceDown
        expr: max by (service) (netssi_service_instances_running) < max by (service) (netssi_service_instances_wanted)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Service {{ $labels.service }} lacks an instance"
          description: "Run `netctl service show {{ $labels.service }}` for the cause."
      - alert: NetssiServiceRestarts
        expr: max by (service) (increase(netssi_service_restarts_total[15m])) > 4
        labels: {severity: ticket}
        annotations:
          summary: "Service {{ $labels.service }} keeps failing"
          description: "Run `netctl service show {{ $labels.service }}` for its last exit."
      - alert: NetssiShadowStale
        expr: max by (app) (netssi_shadow_usable) == 0 or max by (app) (netssi_shadow_age_seconds > 3 * netssi_shadow_interval_seconds)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The shadow of {{ $labels.app }} is missing or old"
          description: "Run `netctl status` for the cause."
      - alert: NetssiAddressUnreachable
        expr: netssi_vip_reachable == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Clients cannot reach {{ $labels.vip }} on {{ $labels.node }}; likely cause: {{ $labels.cause }}"
          description: "Run `netctl status` on any node for the details and the remedy."
      - alert: NetssiAddressNotServed
        expr: netssi_vips_exposed < ignoring (set) netssi_objects{set="vips"} unless on (instance) netssi_witness == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} does not serve all virtual IPs"
          description: "Run `netctl vips` for the cause."
      - alert: NetssiOneDeathFromLoss
        expr: max(netssi_one_death_from_loss) == 1
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: One more node failure would lose the quorum
          description: "Restart failed nodes, or add a node or a witness (`netctl join --witness`)."
      - alert: NetssiClearText
        expr: min(netssi_secure) == 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: Cluster traffic is not encrypted
          description: "Start netd without --insecure on all nodes."
