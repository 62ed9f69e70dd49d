// SPDX-License-Identifier: GPL-2.0
/* Aggregate two samples of the cluster into the tables of `netctl top`. */
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/tools/top/top_view.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void add(json_t *o, const char *field, double more)
{
	json_object_set_new(o, field, json_real(field_number(o, field) + more));
}

void top_sample_free(struct top_sample *l)
{
	json_t **all[] = {&l->status, &l->nodes, &l->apps,     &l->ps,	     &l->ports,
			  &l->moves,  &l->load,	 &l->app_load, &l->services, &l->port_states};

	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		json_decref(*all[i]);
		*all[i] = nullptr;
	}
}

/* ---- rates ---- */

struct pace {
	json_t *before; /* maps a key to its object in the previous sample */
	double seconds;
};

static void process_key(json_t *o, char key[256])
{
	snprintf(key, 256, "%s/%.0f", field_text(o, "node"), field_number(o, "pid"));
}

static void port_key(json_t *o, char key[256])
{
	snprintf(key, 256, "%s %s/%.0f/%s", field_text(o, "node"), field_text(o, "vip"),
		 field_number(o, "port"), field_text(o, "proto"));
}

static struct pace pace_of(json_t *list, double seconds, void (*key_of)(json_t *o, char key[256]))
{
	struct pace p = {json_object(), seconds};
	char key[256];
	json_t *o;
	size_t i;

	json_array_foreach(list, i, o)
	{
		key_of(o, key);
		json_object_set(p.before, key, o);
	}
	return p;
}

/* Return a counter's increase per second, or 0 if the object is new or its counter was reset. */
static double pace(const struct pace *p, const char *key, json_t *o, const char *field)
{
	json_t *before = json_object_get(p->before, key);
	double more = field_number(o, field) - field_number(before, field);

	return before && more > 0 && p->seconds > 0 ? more / p->seconds : 0;
}

/* ---- tables ---- */

static json_t *find(json_t *list, const char *field, const char *name)
{
	json_t *o;
	size_t i;

	json_array_foreach(list, i, o) if (!strcmp(field_text(o, field), name)) return o;
	return nullptr;
}

static json_t *nodes_of(const struct top_sample *now)
{
	json_t *list = json_array(), *o;
	size_t i;

	json_array_foreach(now->nodes, i, o)
	{
		bool drained = field_true(o, "drained") && !strcmp(field_text(o, "state"), "up");

		json_array_append_new(
			list, json_pack("{ss ss ss si sf sf sf sf}", "node", field_text(o, "node"), "state",
					drained ? "drained" : field_text(o, "state"), "role",
					field_true(o, "leader") ? "leader" : field_text(o, "role"), "apps", 0,
					"cpu", 0.0, "memory", 0.0, "bytes_in_s", 0.0, "bytes_out_s", 0.0));
	}
	return list;
}

static void add_load(const struct top_sample *now, json_t *nodes)
{
	json_t *o;
	size_t i;

	json_array_foreach(now->load, i, o)
	{
		json_object_update_new(find(nodes, "node", field_text(o, "node")),
				       json_pack("{sO* sO* sO*}", "cpu_load", json_object_get(o, "cpu_load"),
						 "memory_load", json_object_get(o, "memory_load"),
						 "cpu_pressure", json_object_get(o, "cpu_pressure")));
	}
}

static json_t *apps_of(const struct top_sample *now, json_t *nodes)
{
	json_t *list = json_array(), *o, *node;
	size_t i;

	json_array_foreach(now->apps, i, o)
	{
		json_t *load = find(now->app_load, "app", field_text(o, "app"));

		json_array_append_new(
			list, json_pack("{ss ss ss sO* sf sf si sO*}", "app", field_text(o, "app"), "node",
					field_text(o, "node"), "state", field_text(o, "state"), "health",
					json_object_get(o, "health"), "cpu", 0.0, "memory", 0.0, "processes",
					0, "cpu_pressure", json_object_get(load, "cpu_pressure")));
		node = find(nodes, "node", field_text(o, "node"));
		if (node)
			json_object_set_new(node, "apps",
					    json_integer((json_int_t)field_number(node, "apps") + 1));
	}
	return list;
}

static json_t *services_of(const struct top_sample *now)
{
	json_t *list = json_array(), *service;
	size_t i;

	json_array_foreach(now->services, i, service)
	{
		json_t *instances = json_object_get(service, "instances");

		for (size_t k = 0; k < (json_array_size(instances) ?: 1); k++) {
			json_t *o = json_array_get(instances, k) ?: service;
			const char *name = field_text(service, "service"),
				   *app = field_string(o, "app") ?: name;

			if (!find(now->apps, "app", app))
				json_array_append_new(list,
						      json_pack("{ss ss ss* ss ss*}", "service", name, "app",
								app, "node", field_string(o, "node"), "state",
								field_text(o, "state"), "reason",
								field_string(o, "reason")));
		}
	}
	return list;
}

static void add_processes(const struct top_sample *now, const struct pace *p, json_t *nodes, json_t *apps)
{
	char key[256];
	json_t *o;
	size_t i;

	json_array_foreach(now->ps, i, o)
	{
		json_t *app = find(apps, "app", field_text(o, "app")),
		       *node = find(nodes, "node", field_text(o, "node"));
		double cpu;

		process_key(o, key);
		cpu = pace(p, key, o, "cpu_ms") / 10;
		if (app)
			json_object_set_new(app, "processes",
					    json_integer((json_int_t)field_number(app, "processes") + 1));
		for (size_t k = 0; k < 2; k++) {
			json_t *to = k ? node : app;

			if (!to)
				continue;
			add(to, "cpu", cpu);
			add(to, "memory", field_number(o, "memory"));
		}
	}
}

/* A node keeps its counters for a port after the application has migrated away. */
static bool is_left_over(const struct top_sample *now, json_t *row)
{
	json_t *app = find(now->apps, "app", field_text(row, "app"));

	return app && strcmp(field_text(app, "node"), field_text(row, "node")) &&
	       !field_number(row, "packets_in_s") && !field_number(row, "packets_out_s");
}

/* `o` has the port's counters, if it has any. */
static json_t *port_row(json_t *o, const struct pace *p, json_t *nodes)
{
	static const char *const fields[][2] = {{"packets_in", "packets_in_s"},
						{"packets_out", "packets_out_s"},
						{"bytes_in", "bytes_in_s"},
						{"bytes_out", "bytes_out_s"}};
	json_t *row = json_pack("{ss sO* ss ss ss}", "vip", field_text(o, "vip"), "port",
				json_object_get(o, "port"), "proto", field_text(o, "proto"), "app",
				field_text(o, "app"), "node", field_text(o, "node"));
	json_t *node = find(nodes, "node", field_text(o, "node"));
	char key[256];

	port_key(o, key);
	for (size_t k = 0; k < ARRAY_SIZE(fields); k++) {
		double rate = pace(p, key, o, fields[k][0]);

		json_object_set_new(row, fields[k][1], json_real(rate));
		if (node && k >= 2)
			add(node, fields[k][1], rate);
	}
	return row;
}

/* No node counts the packets of a port that is reserved, or whose node is dead or does not respond. */
static json_t *ports_of(const struct top_sample *now, const struct pace *p, json_t *nodes)
{
	json_auto_t *counted = json_object();
	json_t *list = json_array(), *o, *row;
	char key[256];
	size_t i;

	json_array_foreach(now->ports, i, o)
	{
		row = port_row(o, p, nodes);
		port_key(o, key);
		if (!is_left_over(now, row)) {
			json_array_append(list, row);
			json_object_set(counted, key, row);
		}
		json_decref(row);
	}
	json_array_foreach(now->port_states, i, o)
	{
		if (!*field_text(o, "vip"))
			continue;
		port_key(o, key);
		row = json_object_get(counted, key);
		if (!row) {
			row = port_row(o, p, nodes);
			json_array_append_new(list, row);
		}
		json_object_update_new(row, json_pack("{sO* sO*}", "state", json_object_get(o, "state"),
						      "note", json_object_get(o, "note")));
	}
	return list;
}

/* ---- sorting by load ---- */

static int by_load(const void *a, const void *b)
{
	json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
	double more = field_number(y, "cpu") + field_number(y, "bytes_in_s") +
		      field_number(y, "bytes_out_s") - field_number(x, "cpu") -
		      field_number(x, "bytes_in_s") - field_number(x, "bytes_out_s");

	return more > 0	  ? 1
	       : more < 0 ? -1
			  : strcmp(field_text(x, "app"), field_text(y, "app"))
				    ?: (int)(field_number(x, "port") - field_number(y, "port"));
}

static json_t *sorted(json_t *list)
{
	size_t n = json_array_size(list), i;
	json_t **all = must(calloc(n + 1, sizeof(*all))), *out = json_array(), *o;

	json_array_foreach(list, i, o) all[i] = o;
	qsort(all, n, sizeof(*all), by_load);
	for (i = 0; i < n; i++)
		json_array_append(out, all[i]);
	free(all);
	json_decref(list);
	return out;
}

json_t *top_view(const struct top_sample *before, const struct top_sample *now)
{
	double seconds = (double)(now->at_ms - before->at_ms) / 1000;
	struct pace cpu = pace_of(before->ps, seconds, process_key);
	struct pace traffic = pace_of(before->ports, seconds, port_key);
	json_t *status = json_array_get(now->status, 0), *nodes = nodes_of(now), *apps = apps_of(now, nodes);
	json_t *problem = json_array_get(json_object_get(status, "problems"), 0), *ports;

	add_processes(now, &cpu, nodes, apps);
	add_load(now, nodes);
	ports = ports_of(now, &traffic, nodes);
	json_decref(cpu.before);
	json_decref(traffic.before);
	return json_pack("{ss ss so so so so so}", "condition", field_text(status, "condition"), "problem",
			 field_text(problem, "problem"), "nodes", nodes, "apps", sorted(apps), "ports",
			 sorted(ports), "moves", now->moves ? json_incref(now->moves) : json_array(),
			 "services", services_of(now));
}
