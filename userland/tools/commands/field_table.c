// SPDX-License-Identifier: GPL-2.0
/* The JSON fields of each command. tests/net/support/fields.sh compares this table with real output. */
#include "userland/tools/commands/field_table.h"

#define FIELDS(...) ((const struct field_row[]){__VA_ARGS__, {0}})

/* clang-format off */
const struct field_list field_lists[] = {
	{&cmd_status, NULL, FIELDS(
		{"healthy condition", "healthy, degraded, failed"},
		{"problems .severity .problem .remedy", "the severity is error, warning or notice"},
		{"node state", "idle, joining, up, fenced"},
		{"version cluster", "ID"},
		{"leader term", "Raft term"},
		{"nodes nodes_up voters voters_up quorum generation", "number of recoveries"},
		{"lease_ms", "full lease"},
		{"lease_left_ms log_index", "committed"},
		{"applied_index", "on this node"},
		{"transport secure datapath .datapath .xdp .xdp_why? .hold .listen .vips .exposed .problem?"
		 " .note? vips ports apps moves",
		 "counts"},
		{"pauses?",
		 "applications frozen for seconds: app, node, for (move, checkpoint, restart), ms, until, "
		 "remedy; a checkpoint or restore is listed only on its node"},
		{"restart_gains .service .gain recent_events",
		 "the three latest failovers and losses of the last day, as history lists them; they do not "
		 "affect the verdict"},
		{"recent_event_count shadows?", "only if there are some: app, and shadow as in apps"},
		{"unit_differences .service .problem .remedy",
		 "empty with --check, without a quorum, and for users other than root"},
		{"unprotected .volume .outside"})},
	{&cmd_status, "outside a cluster", FIELDS(
		{"healthy condition problems node state version"})},
	{&cmd_nodes, NULL, FIELDS(
		{"node id role", "voter; standby means non-voter"},
		{"witness no_vote leader state", "joining, up, dead"},
		{"incarnation", "changes at boot"},
		{"lease_left_ms suspect", "unheard"},
		{"away drained serving", "the data path works"},
		{"level", "feature level: 1 for release 0.2, 2 for 0.3, 3 for 0.4, 4 for 0.5, 5 for 0.6"},
		{"transport secure latency_us epoch addr", "on the cluster network"},
		{"peer_addr", "where netd listens"},
		{"applied", "log index"},
		{"since self"})},
	{&cmd_vips, NULL, FIELDS(
		{"addr prefix dev mode way", "current delivery: shared, front"},
		{"why front", "the director, if any"},
		{"datapath mac state", "up, degraded"},
		{"index", "in the kernel tables"},
		{"since nodes .node .dev .datapath .mac .xdp .state .can_serve .can_direct .cause"})},
	{&cmd_ports, NULL, FIELDS(
		{"proto vip addr", "bound address"},
		{"port node app", "empty if pinned"},
		{"pid comm state share", "percentage of the clients"},
		{"weight?", "only for backends"},
		{"epoch since next?", "target node; only during a migration"},
		{"ranges?", "only for ephemeral ports, formatted like ip_local_reserved_ports"},
		{"note?", "why clients are not served as usual"})},
	{&cmd_apps, NULL, FIELDS(
		{"app node origin", "where ssi-run was called"},
		{"state", "starting, running, frozen, moving, waiting"},
		{"pid user cmd ports flags", "detached, standby, shares"},
		{"weight?", "only for backends"},
		{"epoch since home", "not in the mode stay"},
		{"streams", "the mode that applies"},
		{"localhost", "the nodes whose localhost it uses, in order"},
		{"local_tcp", "plain, auto or spin"},
		{"health?",
		 "only with a health check: ok, failing, or starting for a backend before its first result"},
		{"health_action?", "restart or withhold"},
		{"health_reason?", "only if the check fails"},
		{"outdated?", "file names; only if the node responded promptly"},
		{"shadow?", "only with --shadow"})},
	{&cmd_apps, "in a shadow", FIELDS(
		{"node state", "filling, usable, unusable, none"},
		{"interval_ms problem? age_ms?", "this and the rest only if the nodes respond within 0.5 s"},
		{"rounds? skipped? freeze_ms? bytes?", "both of the last round"},
		{"notes?", "texts: what a takeover of the last round would not restore"})},
	{&cmd_apps, "for a waiting application", FIELDS(
		{"app node origin state user cmd flags"})},
	{&cmd_jobs, NULL, FIELDS(
		{"job", "its name"},
		{"state", "waiting, starting, running, frozen, moving"},
		{"node", "null while it waits"},
		{"cpus memory", "reserved bytes"},
		{"user origin", "where it was submitted"},
		{"cmd since", "its submission while it waits, then its start"},
		{"shadow?", "only with --shadow; as in apps"})},
	{&cmd_ps, NULL, FIELDS(
		{"app node pid parent user state", "running, sleeping, waiting, stopped, ended"},
		{"cpu_ms", "total CPU time"},
		{"memory", "resident bytes"},
		{"threads command since"})},
	{&cmd_ps, "for a node that did not respond", FIELDS({"node error"})},
	{&cmd_moves, NULL, FIELDS(
		{"app from to step", "dry-run, checking, prepared, image-complete, flipped, aborted"},
		{"since reason round", "last pre-copy iteration sent"},
		{"sent_bytes?", "only while the source reports progress"},
		{"left_bytes?", "known to need sending"},
		{"send_rate?", "bytes per second"},
		{"change_rate?",
		 "bytes per second that the application changes, or null until that is measured"},
		{"left_ms?", "null while changes are at least as fast as the transfer"},
		{"throttle_percent?", "the share of its CPU time that the application has, or null"})},
	{&cmd_flows, NULL, FIELDS(
		{"proto vip port client client_port node", "empty for a checkpoint"},
		{"app since until"})},
	{&cmd_streams, NULL, FIELDS(
		{"kind", "unix, pipe, tcp"},
		{"app node address", "local address or socket path"},
		{"peer_app peer_program", "empty if unknown"},
		{"peer_node peer_address sent received", "bytes, as seen by the application"},
		{"state way", "ssi-streams; kernel for ESP and for dynstream on the home node"},
		{"since via", "the relaying node if both ends have left it, otherwise empty"})},
	{&cmd_streams, "for a node that did not respond", FIELDS({"node error"})},
	{&cmd_explain, NULL, FIELDS(
		{"client client_port vip port proto outcome", "delivered, refused, dropped, held, unknown"},
		{"effect", "the outcome as a sentence"},
		{"node verdict reason text owner app pid comm addr", "listening address"},
		{"state note?",
		 "as in ports; a free port lacks the fields from owner to state, and a leased one has just these two"},
		{"share?", "only for backends"},
		{"nodes .node .verdict .reason .text .for", "the last is the receiving node"},
		{"checks .what .ok .text .remedy"})},
	{&cmd_explain, "in the writes of the check local-tcp", FIELDS(
		{"short", "used the TCP bypass; the others are reasons for using TCP"},
		{"call", "urgent data, zero-copy or similar"},
		{"socket", "TLS, a filter, timestamps or pacing"},
		{"route", "leaves the node"},
		{"watched", "firewall, capture, trace, tc or netfilter data path"},
		{"peer", "remote or not an application"},
		{"busy", "segments in flight"},
		{"full", "receive buffer full"})},
	{&cmd_trace, NULL, FIELDS(
		{"time node where verdict reason text for", "receiving node"},
		{"dev bytes", "frame size, possibly of coalesced segments"},
		{"client_port flags", "TCP"},
		{"seq icmp", "an error about the flow"})},
	{&cmd_trace, "in a summary", FIELDS(
		{"node packets lost", "unreported packets"},
		{"error"})},
	{&cmd_stats, NULL, FIELDS(
		{"node vip", "empty if unknown"},
		{"dir", "in, out"},
		{"reason verdict packets text"})},
	{&cmd_stats, "with --ports", FIELDS(
		{"node vip proto port app packets_in bytes_in packets_out bytes_out"})},
	{&cmd_top, NULL, FIELDS(
		{"condition problem", "the first"},
		{"nodes apps ports moves services", "those that do not run"})},
	{&cmd_sets, NULL, FIELDS({"set id objects bytes version"})},
	{&cmd_history, NULL, FIELDS(
		{"id time type", "cluster, node, service, app, job, volume, vip, port, setting"},
		{"object event node actor cause detail important text", "all of that in one line"},
		{"downtime_ms?", "only for a migration"})},
	{&cmd_notify_test, NULL, FIELDS({"program node delivered failure"})},
	{&cmd_watch, NULL, FIELDS({"seq time kind"})},
	{&cmd_watch, "of kind node", FIELDS({"node id state"})},
	{&cmd_watch, "of kind vip", FIELDS({"addr change", "added, changed, removed"})},
	{&cmd_watch, "of kind port", FIELDS(
		{"*", "those of ports"},
		{"change", "claimed, changed, moved, released"})},
	{&cmd_watch, "of kind app", FIELDS({"*", "those of apps"})},
	{&cmd_watch, "of kind app-removed", FIELDS({"app"})},
	{&cmd_watch, "of kind app-exited", FIELDS(
		{"app state status?", "or signal; the event appears on the application's node"})},
	{&cmd_watch, "of kind move", FIELDS({"*", "those of moves"})},
	{&cmd_watch, "of kind status", FIELDS({"state", "this node's"})},
	{&cmd_watch, "of kind lost", FIELDS(
		{"count restarted", "the number came from another netd process, so the gap is not counted"})},
	{&cmd_logs, NULL, FIELDS(
		{"lines times?", "only with --timestamps"},
		{"state node?", "only in state ended"},
		{"missing?", "only for a service: the nodes that are not up"},
		{"full?", "only for a service: the nodes that cannot store output"},
		{"omitted?", "only for a service"},
		{"cursor?", "only for a service"})},
	{&cmd_logs, "with --follow", FIELDS({"line time?"})},
	{&cmd_images, NULL, FIELDS(
		{"reference?", "only if named or in use"},
		{"digest?", "only if named or in use"},
		{"id file bytes named apps"})},
	{&cmd_data, NULL, FIELDS(
		{"app dir node path state generation bytes since",
		 "when the copy became current, or was superseded"},
		{"earlier_apps", "up to three other names under which the directory was used"},
		{"note", "set for an old copy that a takeover, restore or revert has given up, or that a shadow has left"})},
	{&cmd_data_revert, NULL, FIELDS(
		{"*", "those of data"},
		{"from from_generation", "these two name the copy that is given up"})},
	{&cmd_data_prune, NULL, FIELDS({"*", "those of data"})},
	{&cmd_data_accept, NULL, FIELDS({"*", "those of data"})},
	{&cmd_data_forget, NULL, FIELDS({"*", "those of data"})},
	{&cmd_migrate, NULL, FIELDS(
		{"app node frozen_ms", "freeze"},
		{"stall_ms", "longest wait in the hold queue"},
		{"total_ms sockets fast_sockets", "file descriptors that took the fast path"},
		{"connections_by", "ssi_core, or criu without the module, also for the fast path"},
		{"connections_why", "why ssi_core was not used"},
		{"bytes", "total sent"},
		{"frozen_bytes", "sent during the freeze"},
		{"memory_stream_bytes?",
		 "the part of bytes that netssi copied instead of CRIU; only if it did"},
		{"compared_bytes?",
		 "memory that netssi read during the freeze to find changes; only with memory_stream_bytes"},
		{"workers .forked .criu .reasons .why?",
		 "the first two count the processes on each path; reasons lists why children did not "
		 "qualify, as reason, processes and one pid; why is present only if a setting, a node or the"
		 " size of the family left all processes to CRIU"},
		{"rounds", "iterations, including the final one"},
		{"rounds_end",
		 "why pre-copy ended: small, steady, limit, untracked, shadow; empty from older supervisors"},
		{"uses_shadow?", "true; only if the target's shadow is continued, also with --dry-run"},
		{"throttle_percent?",
		 "the share of its CPU time that the application had at the end; only if it was throttled"},
		{"data_compared_bytes?",
		 "compared during the freeze; only if data directories were streamed"},
		{"data_examined?",
		 "names in them that were looked up during the freeze; only in the same case"},
		{"verified?",
		 "true; only if the setting verify made the nodes compare streamed memory or data "
		 "directories"},
		{"held_packets", "queued during the freeze"},
		{"held_dropped", "lost because the queue was full or they were too old"},
		{"held_duplicates", "retransmissions of queued packets, which are discarded without loss"},
		{"frozen_at_ms", "Unix time"},
		{"transport", "of the final image: tcp, tipc, smc-r"},
		{"network", "cluster, or bulk with a bulk_address in netd.conf"},
		{"link_mbit", "speed of the slower node's interface, or 0"},
		{"estimated_ms", "expected freeze"},
		{"estimated_parts .base .processes .memory .connections .files dominant",
		 "the largest part; these three are absent for older supervisors"},
		{"notice_ms?", "wait for libnetssi programs"},
		{"program?", "program files and bytes sent"},
		{"notes",
		 "state that was not migrated, as in a dry run; lost is true for a loss after the check"},
		{"changed?", "false; only if the application was already there"},
		{"data_only?", "only for a service that is not running"})},
	{&cmd_migrate, "with --dry-run", FIELDS(
		{"app node dry_run refusals .reason .pid .fd .path .remedy .kind .transient notes",
		 "changes that do not block migration, without the last two fields"},
		{"connections_by connections_why workers estimated_ms estimated_parts dominant program? "
		 "local_connections?",
		 "connections with programs on localhost"})},
	{&cmd_cancel, NULL, FIELDS({"app node changed"})},
	{&cmd_checkpoint, NULL, FIELDS(
		{"app node dir version running frozen_ms bytes", "written"},
		{"since?", "base version; only if incremental"},
		{"connections?", "only if kept"},
		{"kept_until?", "only if connections are kept"},
		{"notes", "state that the checkpoint lacks, as for migrate"})},
	{&cmd_restore, NULL, FIELDS(
		{"app node dir version pid bytes connections?",
		 "resumed; only if the checkpoint kept connections"},
		{"notes", "differences and losses on this node, as for migrate"})},
	{&cmd_restart, NULL, FIELDS({"*", "those of restore"})},
	{&cmd_drain, NULL, FIELDS(
		{"node changed moved", "as for migrate"},
		{"stayed .app .reason .remedy .kind .transient .takeover?", "only for a VIP: failed, impossible"},
		{"data_stayed", "the notes about data, in the same format"},
		{"idle", "application names"},
		{"timed_out", "backends that still have clients"},
		{"fronts", "addr and new front for each reassigned VIP"},
		{"hanging",
		 "applications on other nodes that depend on this one: app, node, kind, program, address, "
		 "peer_app"})},
	{&cmd_resume, NULL, FIELDS(
		{"node changed moved?", "only for a return, as for a drain"},
		{"stayed?", "only for a return, as for a drain"})},
	{&cmd_freeze, NULL, FIELDS({"app node state changed"})},
	{&cmd_thaw, NULL, FIELDS({"app node state changed"})},
	{&cmd_signal, NULL, FIELDS(
		{"app signal", "number"},
		{"state cancelled?", "only if a job left the queue"})},
	{&cmd_weight, NULL, FIELDS({"app weight changed"})},
	{&cmd_load, NULL, FIELDS(
		{"node accepts", "false if drained"},
		{"apps cpus memory_total reserved_cpus reserved_memory", "by jobs"},
		{"cpu cpu_demand", "percent of one CPU"},
		{"memory cpu_load memory_load cpu_pressure memory_pressure io_pressure probes probe_error?",
		 "only if a probe failed or was skipped"},
		{"advice?", "the recommended migration"},
		{"error?", "only if the load is unknown"},
		{"app? movable? rules?"})},
	{&cmd_load, "with --apps", FIELDS(
		{"app movable", "by the balancer"},
		{"rules node cpu cpu_demand memory cpu_pressure memory_pressure io_pressure"})},
	{&cmd_rules, NULL, FIELDS(
		{"app node move checkpoint nodes apart changed?", "only with an option"})},
	{&cmd_balance, NULL, FIELDS(
		{"dry_run failed moves .app .from .to .reason .estimated_ms .frozen_ms? stays .app .node "
		 ".reason nodes .node .cpu_load .memory_load .predicted_cpu_load .predicted_memory_load"})},
	{&cmd_exec, NULL, FIELDS(
		{"node state", "exited, timed-out, not-started, unknown"},
		{"status", "128 plus the number after a signal; null without a result"},
		{"reason", "empty after success"},
		{"stdout stderr truncated step?",
		 "only for a rolling operation: pending, drain, command, reboot, health, done"},
		{"drain?", "only for a rolling operation: the result of the drain, or null"},
		{"return?", "only for a rolling operation: an object with moved and stayed, or null"})},
	{&cmd_push, NULL, FIELDS({"*", "those of exec"})},
	{&cmd_get, NULL, FIELDS({"*", "those of exec"})},
	{&cmd_vip_add, NULL, FIELDS(
		{"*", "those of vips"},
		{"changed exposes",
		 "for each node, an object from ports such as 80/tcp to applications, or null if the node "
		 "cannot list them"},
		{"problem?", "only if the setup failed"})},
	{&cmd_vip_add, "with --dry-run", FIELDS({"addr changed exposes"})},
	{&cmd_vip_del, NULL, FIELDS({"addr changed"})},
	{&cmd_port_add, NULL, FIELDS(
		{"*", "those of ports"},
		{"changed"})},
	{&cmd_port_del, NULL, FIELDS({"vip port proto changed"})},
	{&cmd_init, NULL, FIELDS(
		{"changed node cluster", "ID"},
		{"transport"})},
	{&cmd_token, NULL, FIELDS({"token expires"})},
	{&cmd_join, NULL, FIELDS(
		{"changed node cluster", "ID"},
		{"transport"})},
	{&cmd_leave, NULL, FIELDS(
		{"changed node remaining?", "only after that minute"},
		{"service_notes?", "only if the rules of services list the node: a sentence for each"})},
	{&cmd_recover, NULL, FIELDS({"changed node given_up rejoining"})},
	{&cmd_shutdown, NULL, FIELDS(
		{"changed cancelled stopped", "the applications"},
		{"killed", "a sentence for each that exceeded its stop timeout"},
		{"powered_off unreached timed_out?",
		 "only with a timeout: the applications that were killed at its end"},
		{"incomplete?", "only if the command has stopped waiting"})},
	{&cmd_set, NULL, FIELDS({"key value default text changed"})},
	{&cmd_export, NULL, FIELDS({"words", "the command without netctl"})},
	{&cmd_apply, NULL, FIELDS(
		{"command changed difference?", "only with --dry-run"},
		{"restart?", "only with --dry-run, for a changed service"},
		{"warning?", "only if there is one; -j does not print it on standard error"})},
	{&cmd_key_rotate, NULL, FIELDS(
		{"changed key", "public name"},
		{"generation old_until without", "nodes that lack the new key"})},
	{&cmd_check, NULL, FIELDS(
		{"what ok", "ok, warn, fail"},
		{"text remedy"})},
	{&cmd_ipc_save, NULL, FIELDS(
		{"kind id key size", "bytes of a segment, semaphores of a set, capacity of a queue"})},
	{&cmd_ipc_load, NULL, FIELDS({"kind id key size"})},
	{&cmd_unit, NULL, FIELDS(
		{"unit file", "source unit file"},
		{"text"})},
	{&cmd_version, NULL, FIELDS({"program version protocol kernel"})},
	{&cmd_help, NULL, FIELDS(
		{"command usage summary options .option .value .help fields .field .optional .variant .help"})},
	{&cmd_service_add, NULL, FIELDS(
		{"*", "those of services"},
		{"changed difference", "lines"},
		{"restart?", "only for an existing service"},
		{"killed?", "only after a stop timeout"},
		{"dependents?", "only if the command has stopped some"})},
	{&cmd_service_set, NULL, FIELDS({"*", "those of service add"})},
	{&cmd_service_show, NULL, FIELDS(
		{"*", "those of services"},
		{"definition events", "as in history"},
		{"unproven?", "new or changed; only if the instances of this definition have never all run"},
		{"resolved adjusted?", "only if a command has changed the rules or the weight of a backend"})},
	{&cmd_service_show, "for root and a service with --unit", FIELDS(
		{"current_unit", "the translation for the next start"},
		{"undeclared", "directories"},
		{"unit_differences"})},
	{&cmd_services, NULL, FIELDS(
		{"service state running wanted", "0 if stopped"},
		{"nodes restarts", "failures since the last stop"},
		{"reason?", "only if an instance is failing, waiting or cannot be restarted"},
		{"instances .app .node .state .since .restarts data_node?", "only with --data"},
		{"shadow?", "only with --shadow; as in netctl apps"},
		{"stale?", "only on a node that has no quorum or is behind"})},
	{&cmd_services, "that an instance can also have", FIELDS(
		{"shadow reason last_exit", "node, text, output, time, and status or signal"},
		{"suspended", "it may still continue on a dead node"},
		{"outdated", "the last change or restart has not reached it"})},
	{&cmd_volumes, NULL, FIELDS(
		{"volume state bytes used_percent app owner wanted current", "numbers of copies"},
		{"port problem copies",
		 "the owner's first, each with node, state, synced_percent, device, path, synchronous, "
		 "generation, error, unreadable_bytes"},
		{"verification",
		 "percent while one runs; ended and repaired_bytes of the last one; results, their number"},
		{"saved_bytes", "differences that await a choice"},
		{"version_in_use", "the node from which those blocks come"},
		{"differing_bytes", "those that were not saved"},
		{"suspect_bytes", "both, and the unreadable blocks"},
		{"suspect_files", "one text, with unprintable bytes in octal"},
		{"undecided", "a whole copy must be chosen"},
		{"fsck", "when the file system was last repaired"},
		{"outside", "texts that name the data outside the volume"},
		{"outside_pending", "the first search since the creation or start has no result yet"},
		{"mirror_excluded_by", "the option that prevents a failover, or null"})},
	{&cmd_volume_create, NULL, FIELDS({"volume changed"})},
	{&cmd_volume_grow, NULL, FIELDS({"volume changed"})},
	{&cmd_volume_move, NULL, FIELDS({"volume changed"})},
	{&cmd_volume_verify, NULL, FIELDS({"volume changed repaired_bytes saved_bytes suspect_files"})},
	{&cmd_volume_resolve, NULL, FIELDS(
		{"volume node restored_bytes changed_bytes", "blocks that were written later, and stay"})},
	{&cmd_volume_retry, NULL, FIELDS({"volume changed"})},
	{&cmd_volume_revert, NULL, FIELDS(
		{"volume node from since", "when the copy became stale, or null if it may be current"})},
	{&cmd_volume_del, NULL, FIELDS({"volume changed"})},
	{0},
};
/* clang-format on */
