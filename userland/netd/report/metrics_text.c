// SPDX-License-Identifier: GPL-2.0
/*
 * Renders the metrics in the Prometheus text format. Each family has HELP and TYPE lines, is named netssi_*
 * and uses base units.
 */
#include "metrics.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ctl_status.h"
#include "stats.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/version.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/routed/routed.h"
#include "userland/netd/datapath/serve/serve.h"
#include "userland/netd/datapath/vips/vips.h"
#include "userland/netd/history/history.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/placement/balance.h"
#include "userland/netd/placement/load/load.h"
#include "userland/netd/services/service_report.h"
#include "userland/netd/shadows/report.h"
#include "userland/netd/volumes/volumes.h"
#include "userland/lib/util/cleanup.h"

static void family(FILE *f, const char *name, const char *type, const char *help)
{
	fprintf(f, "# HELP netssi_%s %s\n# TYPE netssi_%s %s\n", name, help, name, type);
}

static void gauge(FILE *f, const char *name, const char *help, double value)
{
	family(f, name, "gauge", help);
	fprintf(f, "netssi_%s %.15g\n", name, value);
}

/* Write a label, escaping quotes, backslashes and newlines in its value. */
static void label(FILE *f, const char *name, const char *value, bool first)
{
	fprintf(f, "%s%s=\"", first ? "" : ",", name);
	for (; value && *value; value++) {
		if (*value == '\n')
			fputs("\\n", f);
		else
			fprintf(f, "%s%c", *value == '"' || *value == '\\' ? "\\" : "", *value);
	}
	fputc('"', f);
}

/* ---- membership ---- */

static void put_state(FILE *f, struct netd *n)
{
	static const enum member_status all[] = {MEMBER_IDLE, MEMBER_JOINING, MEMBER_LIVE, MEMBER_FENCED};

	family(f, "state", "gauge",
	       "State of this node (idle, joining, up or fenced); 1 for the current state");
	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		fprintf(f, "netssi_state{state=\"%s\"} %d\n", member_status_name(all[i]),
			member_get_own_status(n->member) == all[i]);
}

struct node_counts {
	unsigned int up, joining, dead, suspect, refused;
};

static void count_node(void *arg, const struct member_node_status *node)
{
	struct node_counts *c = arg;

	c->up += node->info->state == NODE_UP && !node->refusal;
	c->refused += node->refusal != nullptr;
	c->joining += node->info->state == NODE_JOINING;
	c->dead += node->info->state == NODE_DEAD;
	c->suspect += node->suspect > 0;
}

static void put_nodes(FILE *f, struct netd *n, const struct member_cluster_status *cluster)
{
	struct node_counts c = {};

	member_for_each_node(n->member, count_node, &c);
	family(f, "nodes", "gauge", "Number of cluster nodes by state, as seen from this node");
	fprintf(f,
		"netssi_nodes{state=\"up\"} %u\nnetssi_nodes{state=\"joining\"} "
		"%u\nnetssi_nodes{state=\"dead\"} %u\n",
		c.up, c.joining, c.dead);
	gauge(f, "nodes_unheard", "Number of nodes that the leader cannot reach; valid only on the leader",
	      c.suspect);
	gauge(f, "voters_up", "Number of voting members that are up", cluster->voters_up);
	gauge(f, "one_death_from_loss", "1 if one more node failure would lose the quorum",
	      cluster->one_death_from_loss);
	gauge(f, "nodes_refused", "Number of nodes whose release is too old for the cluster; they are not up",
	      c.refused);
}

static void put_member(FILE *f, struct netd *n)
{
	struct member_cluster_status c;

	put_state(f, n);
	if (member_get_own_status(n->member) == MEMBER_IDLE)
		return;
	member_get_cluster_status(n->member, &c);
	gauge(f, "loaded", "0 until this node has loaded the cluster's state, whose metrics are then absent",
	      !member_awaits_tables(n->member));
	if (!member_awaits_tables(n->member))
		put_nodes(f, n, &c);
	gauge(f, "quorum", "1 if this node holds a lease, 0 if it is cut off and fenced", c.quorum);
	gauge(f, "leader", "1 if this node is the Raft leader", member_is_leader(n->member));
	gauge(f, "witness", "1 if this node is a witness, which only votes and serves no VIP",
	      member_node_is_witness(n->member, member_own_node_number(n->member)));
	gauge(f, "lease_left_seconds", "Time until this node's lease expires unless it is renewed",
	      c.lease_left_ms / 1e3);
	gauge(f, "lease_seconds", "Full duration of a lease", c.lease_ms / 1e3);
	gauge(f, "voters", "Number of voting members", c.voters);
	gauge(f, "secure", "1 if cluster traffic is encrypted, 0 if not", !c.insecure);
	gauge(f, "raft_term", "Current Raft term", c.term);
	gauge(f, "raft_commit_index", "Index of the last Raft log entry known to be committed",
	      c.commit_index);
	gauge(f, "raft_applied_index", "Index of the last Raft log entry applied on this node",
	      c.applied_index);
	gauge(f, "generation", "Number of times that the cluster was rebuilt with netctl recover",
	      c.generation);
}

/* ---- health, as in `netctl status` ---- */

static void put_health(FILE *f, json_t *status)
{
	static const char *const severities[] = {"error", "warning", "notice"};
	int count[3] = {0};
	json_t *problem;
	size_t i;

	json_array_foreach(json_object_get(status, "problems"), i, problem)
	{
		const char *severity = field_text(problem, "severity");

		for (size_t k = 0; k < 3; k++)
			count[k] += !strcmp(severity, severities[k]);
	}
	gauge(f, "healthy", "0 if the cluster needs attention now; planned conditions do not count",
	      !count[0] && !count[1]);
	family(f, "problems", "gauge",
	       "Number of problems in netctl status by severity; a notice is planned or by design");
	for (i = 0; i < 3; i++)
		fprintf(f, "netssi_problems{severity=\"%s\"} %d\n", severities[i], count[i]);
}

static void put_objects(FILE *f, struct netd *n)
{
	const struct {
		const char *set;
		struct kddm_set *kddm;
	} sets[] = {
		{"vips", n->sets.vips},	  {"ports", n->sets.ports},   {"apps", n->sets.apps},
		{"moves", n->sets.moves}, {"blocks", n->sets.blocks},
	};

	family(f, "objects", "gauge", "Number of objects in each replicated table");
	for (size_t i = 0; i < ARRAY_SIZE(sets); i++)
		fprintf(f, "netssi_objects{set=\"%s\"} %zu\n", sets[i].set,
			(size_t)kddm_count_objects(sets[i].kddm));
}

/* As with ports, each node reports only its own applications. */
static void put_apps(FILE *f, struct netd *n)
{
	const struct kddm_object *obj;
	char name[APP_NAME_MAX];
	struct app_record v;

	family(f, "app_serves", "gauge",
	       "Health check result (ssi-run --health) of each application on this node: 1 if "
	       "healthy, 0 if failing");
	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (v.node != member_own_node_number(n->member) || !(v.flags & APP_CHECKED))
			continue;
		tables_key_to_app_name(obj, name);
		fputs("netssi_app_serves{", f);
		label(f, "app", name, true);
		fprintf(f, "} %d\n", !(v.flags & APP_FAILING));
	}
}

struct row_family {
	const char *name, *type, *field, *help;
};

/* Prints a sample of each family for each row, labelled with the row's field `key`. Steals `rows`. */
static void put_rows(FILE *f, const struct row_family *families, size_t n, json_t *rows, const char *key)
{
	json_t *row;
	size_t r;

	for (size_t i = 0; i < n; i++) {
		family(f, families[i].name, families[i].type, families[i].help);
		json_array_foreach(rows, r, row)
		{
			fprintf(f, "netssi_%s{", families[i].name);
			label(f, key, field_text(row, key), true);
			fprintf(f, "} %lld\n", field_int(row, families[i].field));
		}
	}
	json_decref(rows);
}

static void put_volumes(FILE *f, struct netd *n)
{
	static const struct row_family families[] = {
		{"volume_copies_wanted", "gauge", "wanted", "Declared copies of each volume"},
		{"volume_copies_current", "gauge", "current",
		 "Copies of each volume that are current and on a node that is up"},
		{"volume_size_bytes", "gauge", "bytes", "Size of each volume"},
		{"volume_suspect_bytes", "gauge", "suspect_bytes",
		 "Blocks that are unreadable, or have differed between the copies and await a decision"},
		{"volume_used_percent", "gauge", "used_percent",
		 "Blocks or inodes in use, whichever is higher; 0 if unknown"},
	};

	put_rows(f, families, ARRAY_SIZE(families), volumes_to_json(n), "volume");
}

static void put_services(FILE *f, struct netd *n)
{
	static const struct row_family families[] = {
		{"service_instances_wanted", "gauge", "wanted",
		 "Declared instances of each service; 0 if it is stopped"},
		{"service_instances_running", "gauge", "running",
		 "Instances of each service that have started and are ready"},
		{"service_restarts_total", "counter", "restarts",
		 "Failures of each service's instances since it was last stopped"},
	};
	json_t *rows = json_array();
	const struct kddm_object *obj;

	kddm_for_each(n->sets.services, obj)
	{
		if (service_object_is_definition(obj))
			json_array_append_new(rows, service_to_json(n, obj));
	}
	put_rows(f, families, ARRAY_SIZE(families), rows, "service");
}

/* Unlike a counter, a time reveals an event to a Prometheus that has no sample from before the event. */
static void put_last_events(FILE *f)
{
	static const char *const names[] = {"failover", "lost", "dead"};

	family(f, "last_event_timestamp_seconds", "gauge",
	       "Time of the newest such event in netctl history; 0 if there is none");
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		const struct event *e = history_newest();

		while (e && strcmp(e->event, names[i]))
			e = history_older(e);
		fprintf(f, "netssi_last_event_timestamp_seconds{event=\"%s\"} %.15g\n", names[i],
			e ? e->time_ms / 1e3 : 0);
	}
}

/* ---- load, as in `netctl load` ---- */

/* Write one field for each member of `members`, or the member itself if `field` is NULL. */
static void put_each(FILE *f, const char *name, const char *help, const char *key, json_t *members,
		     const char *field)
{
	const char *member;
	json_t *value;

	family(f, name, "gauge", help);
	json_object_foreach(members, member, value)
	{
		fprintf(f, "netssi_%s{", name);
		label(f, key, member, true);
		fprintf(f, "} %.15g\n", field ? field_number(value, field) : json_number_value(value));
	}
}

/* A scrape must not wait for a measurement, so it gets the previous one. */
static void put_load(FILE *f, struct netd *n)
{
	static const struct {
		const char *field, *node, *app, *help;
	} rows[] = {
		{"cpus", "node_cpus", nullptr, "Number of CPUs"},
		{"memory_total", "node_memory_total_bytes", nullptr, "Total memory"},
		{"cpu", "node_cpu_used", "app_cpu_used", "CPU time used per second"},
		{"memory", "node_memory_used_bytes", "app_memory_used_bytes", "Memory in use"},
		{"cpu_pressure", "node_cpu_pressure_ratio", "app_cpu_pressure_ratio",
		 "Fraction of time in which a task waited for a CPU"},
		{"memory_pressure", "node_memory_pressure_ratio", "app_memory_pressure_ratio",
		 "Fraction of time in which a task waited for memory"},
		{"io_pressure", "node_io_pressure_ratio", "app_io_pressure_ratio",
		 "Fraction of time in which a task waited for I/O"},
	};
	json_t *sample = node_load_get_sample_and_refresh(n), *advice = balance_advice(n);

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		if (sample)
			gauge(f, rows[i].node, rows[i].help, field_number(sample, rows[i].field));
		else
			family(f, rows[i].node, "gauge", rows[i].help);
		if (rows[i].app)
			put_each(f, rows[i].app, rows[i].help, "app", json_object_get(sample, "apps"),
				 rows[i].field);
	}
	put_each(f, "probe", "Values that the programs in /etc/netssi/probe.d print", "name",
		 json_object_get(sample, "probes"), nullptr);
	gauge(f, "balance_advice", "1 if the balancer recommends a migration", advice != nullptr);
	json_decref(advice);
}

/* ---- shadows ---- */

static void put_shadows(FILE *f, struct netd *n)
{
	static const struct row_family families[] = {
		{"shadow_age_seconds", "gauge", "age_ms", "Time since the last complete round"},
		{"shadow_interval_seconds", "gauge", "interval_ms", "Actual interval between the rounds"},
		{"shadow_freeze_seconds", "gauge", "freeze_ms", "Freeze of the last round"},
		{"shadow_rounds_total", "counter", "rounds", "Complete rounds"},
		{"shadow_skipped_total", "counter", "skipped", "Skipped rounds"},
	};
	json_auto_t *shadows = shadow_list_own(n);
	const char *app;
	json_t *shadow;

	family(f, "shadow_usable", "gauge", "1 if an application on this node has a usable shadow");
	json_object_foreach(shadows, app, shadow)
		fprintf(f, "netssi_shadow_usable{app=\"%s\",node=\"%s\"} %d\n", app,
			field_text(shadow, "node"), field_equals(shadow, "state", "usable"));
	for (size_t i = 0; i < ARRAY_SIZE(families); i++) {
		const struct row_family *m = &families[i];

		family(f, m->name, m->type, m->help);
		json_object_foreach(shadows, app, shadow)
		{
			if (json_object_get(shadow, m->field))
				fprintf(f, "netssi_%s{app=\"%s\"} %.15g\n", m->name, app,
					field_number(shadow, m->field) /
						(strstr(m->field, "_ms") ? 1000 : 1));
		}
	}
}

static void put_takeovers(FILE *f)
{
	json_auto_t *lost = json_object();

	for (const struct event *e = history_newest(); e; e = history_older(e))
		if (e->value && !strcmp(e->event, "failover") && !json_object_get(lost, e->object))
			json_object_set_new(lost, e->object, json_real((double)e->value / 1e6));
	put_each(f, "shadow_lost_seconds", "Age of the shadow at the last takeover in netctl history", "app",
		 lost, nullptr);
}

/* ---- data path ---- */

static void put_packets(FILE *f, json_t *rows)
{
	static const char *const keys[] = {"dir", "vip", "verdict", "reason"};
	long long lost = 0;
	json_t *row;
	size_t i;

	family(f, "packets_total", "counter", "Packets by verdict and reason");
	json_array_foreach(rows, i, row)
	{
		long long packets = field_int(row, "packets");

		if (!*field_string(row, "dir")) {
			lost = packets;
			continue;
		}
		fputs("netssi_packets_total{", f);
		for (size_t k = 0; k < ARRAY_SIZE(keys); k++)
			label(f, keys[k], field_string(row, keys[k]), !k);
		fprintf(f, "} %lld\n", packets);
	}
	family(f, "socket_events_lost_total", "counter",
	       "Socket events lost because the ring buffer was full");
	fprintf(f, "netssi_socket_events_lost_total %lld\n", lost);
}

static void put_reach(FILE *f, struct netd *n)
{
	family(f, "vip_reachable", "gauge",
	       "0 if other nodes' tests show that clients cannot reach the VIP on this node");
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = vips_find_by_index(n->datapath, i);
		enum serve_fault cause;
		struct ipaddr addr;

		if (!v || !v->exposed)
			continue;
		addr = vip_ip_address(v);
		cause = serve_fault_for_clients(n->datapath, v, member_own_node_number(n->member));
		fputs("netssi_vip_reachable{", f);
		label(f, "vip", ipaddr_text(&addr), true);
		label(f, "node", member_own_node_name(n->member), false);
		label(f, "cause", serve_fault_name(cause), false);
		fprintf(f, "} %d\n", !cause);
	}
}

enum routed_value { ROUTED_ANNOUNCED, ROUTED_PREFERRED, ROUTED_RECEIVED, ROUTED_FORWARDED };

static void put_routed_value(FILE *f, struct netd *n, const char *name, enum routed_value which)
{
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = vips_find_by_index(n->datapath, i);
		struct routed_counts counts;
		enum route_state state;
		struct ipaddr addr;

		if (!v || !vip_is_routed(v))
			continue;
		addr = vip_ip_address(v);
		state = routed_own_state(n->datapath, v);
		counts = routed_read_counts(n->datapath, v);
		fprintf(f, "netssi_%s{", name);
		label(f, "vip", ipaddr_text(&addr), true);
		label(f, "node", member_own_node_name(n->member), false);
		fprintf(f, "} %llu\n",
			(unsigned long long[]){state >= ROUTE_ANNOUNCED, state == ROUTE_PREFERRED,
					       counts.received, counts.forwarded}[which]);
	}
}

static void put_routed(FILE *f, struct netd *n)
{
	family(f, "vip_announced", "gauge", "1 if this node has the route of a routed VIP");
	put_routed_value(f, n, "vip_announced", ROUTED_ANNOUNCED);
	family(f, "vip_preferred", "gauge", "1 if that route has the better metric");
	put_routed_value(f, n, "vip_preferred", ROUTED_PREFERRED);
	family(f, "vip_received_packets_total", "counter",
	       "Packets for a routed VIP, from routers or other nodes");
	put_routed_value(f, n, "vip_received_packets_total", ROUTED_RECEIVED);
	family(f, "vip_forwarded_packets_total", "counter",
	       "Packets for a routed VIP that this node has forwarded");
	put_routed_value(f, n, "vip_forwarded_packets_total", ROUTED_FORWARDED);
}

static void put_port(FILE *f, const char *name, const char *dir, const char *key, json_t *row)
{
	fprintf(f, "netssi_%s{", name);
	label(f, "vip", field_string(row, "vip"), true);
	label(f, "proto", field_string(row, "proto"), false);
	fprintf(f, ",port=\"%lld\"", (long long)field_int(row, "port"));
	label(f, "app", field_string(row, "app"), false);
	label(f, "dir", dir, false);
	fprintf(f, "} %lld\n", (long long)field_int(row, key));
}

static void put_ports(FILE *f, json_t *rows)
{
	json_t *row;
	size_t i;

	family(f, "port_packets_total", "counter", "Packets on each port that this node serves");
	json_array_foreach(rows, i, row)
	{
		put_port(f, "port_packets_total", "in", "packets_in", row);
		put_port(f, "port_packets_total", "out", "packets_out", row);
	}
	family(f, "port_bytes_total", "counter", "Frame bytes on each port that this node serves");
	json_array_foreach(rows, i, row)
	{
		put_port(f, "port_bytes_total", "in", "bytes_in", row);
		put_port(f, "port_bytes_total", "out", "bytes_out", row);
	}
}

static void put_datapath(FILE *f, struct netd *n)
{
	json_t *reasons = stats_reasons(n), *ports = stats_ports(n);
	unsigned int exposed = 0;

	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = vips_find_by_index(n->datapath, i);

		exposed += v && v->exposed;
	}
	gauge(f, "vips_exposed", "Number of VIPs that this node serves", exposed);
	put_reach(f, n);
	put_routed(f, n);
	put_packets(f, reasons);
	put_ports(f, ports);
	json_decref(reasons);
	json_decref(ports);
}

/* ---- complete output ---- */

static void put_self(FILE *f, struct netd *n)
{
	unsigned long pages = 0;
	FILE *statm = fopen("/proc/self/statm", "re");

	family(f, "info", "gauge", "Node name and version of this netd");
	fputs("netssi_info{", f);
	label(f, "node", member_own_node_name(n->member), true);
	label(f, "version", SSI_VERSION, false);
	fputs("} 1\n", f);
	if (statm && fscanf(statm, "%*u %lu", &pages) == 1)
		gauge(f, "memory_bytes", "Resident memory of netd", (double)pages * sysconf(_SC_PAGESIZE));
	if (statm)
		fclose(statm);
}

static void put_tables(FILE *f, struct netd *n)
{
	put_objects(f, n);
	put_apps(f, n);
	put_services(f, n);
	put_volumes(f, n);
	put_last_events(f);
	put_shadows(f, n);
	put_takeovers(f);
}

char *metrics_text(struct netd *n, size_t *len)
{
	char *text = nullptr;
	FILE *f = must(open_memstream(&text, len));
	json_t *status;

	put_self(f, n);
	put_member(f, n);
	status = ctl_status_object(n);
	put_health(f, status);
	json_decref(status);
	if (!member_awaits_tables(n->member))
		put_tables(f, n);
	put_load(f, n);
	if (n->datapath)
		put_datapath(f, n);
	return must(fclose(f) ? nullptr : text);
}
