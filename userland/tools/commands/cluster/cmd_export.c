// SPDX-License-Identifier: GPL-2.0
/* netctl export: print the cluster's configuration as netctl commands. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/pins.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/netctl.h"
#include "userland/tools/service/service_file.h"
#include "userland/tools/service/service_text.h"
#include "userland/lib/util/text/quote.h"
#include "userland/lib/util/text/guard.h"
#include "userland/lib/util/text/escape.h"

/* `words` are the arguments for netctl. This function steals the reference. */
static void add_command(json_t *list, json_t *words)
{
	json_array_append_new(list, json_pack("{so}", "words", words));
}

static void add_settings(json_t *list, json_t *settings)
{
	char value[32];
	json_t *s;
	size_t i;

	json_array_foreach(settings, i, s)
	{
		if (json_equal(json_object_get(s, "value"), json_object_get(s, "default")) ||
		    field_equals(s, "key", "failover")) /* that setting expires */
			continue;
		snprintf(value, sizeof(value), "%d", (int)field_int(s, "value"));
		add_command(list, json_pack("[s s s]", "set", field_text(s, "key"),
					    field_string(s, "value") ?: value));
	}
}

static void add_pair(json_t *words, const char *name, const char *value)
{
	json_array_append_new(words, json_string(name));
	json_array_append_new(words, json_string(value));
}

static void add_vips(json_t *list, json_t *vips)
{
	char addr[80];
	json_t *v, *words;
	size_t i;

	json_array_foreach(vips, i, v)
	{
		snprintf(addr, sizeof(addr), "%s/%d", field_text(v, "addr"), (int)field_int(v, "prefix"));
		words = json_pack("[s s s]", "vip", "add", addr);
		if (*field_text(v, "dev"))
			add_pair(words, "dev", field_text(v, "dev"));
		if (strcmp(field_text(v, "mode"), "auto"))
			add_pair(words, "--mode", field_text(v, "mode"));
		if (!strcmp(field_text(v, "datapath"), "netfilter"))
			add_pair(words, "--datapath", "netfilter");
		add_pair(words, "--mac", field_text(v, "mac"));
		add_command(list, words);
	}
}

/* Return true if an administrator assigned the port, rather than a program claiming it. */
static bool is_pinned(json_t *p)
{
	return !strcmp(field_text(p, "state"), "pinned") || !strcmp(field_text(p, "state"), "down");
}

static bool is_next(json_t *p, json_t *before, int last)
{
	/* Load-balanced ports have individual weights and are never merged into a range. */
	return before && !json_object_get(p, "weight") && !json_object_get(before, "weight") &&
	       (int)field_int(p, "port") == last + 1 &&
	       last + 1 - (int)field_int(before, "port") < PIN_RANGE &&
	       !strcmp(field_text(p, "vip"), field_text(before, "vip")) &&
	       !strcmp(field_text(p, "proto"), field_text(before, "proto")) &&
	       !strcmp(field_text(p, "node"), field_text(before, "node"));
}

static void add_range(json_t *list, json_t *first, int last)
{
	const char *vip = field_text(first, "vip"),
		   *udp = strcmp(field_text(first, "proto"), "udp") ? "" : "/udp";
	bool v6 = strchr(vip, ':');
	char port[128], end[16] = "", weight[16];
	json_t *words;

	if (!first)
		return;
	if (last > (int)field_int(first, "port"))
		snprintf(end, sizeof(end), "-%d", last);
	snprintf(port, sizeof(port), "%s%s%s:%d%s%s", v6 ? "[" : "", vip, v6 ? "]" : "",
		 (int)field_int(first, "port"), end, udp);
	words = json_pack("[s s s s s]", "port", "add", port, "node", field_text(first, "node"));
	if (json_object_get(first, "weight")) {
		json_array_append_new(words, json_string("--share"));
		snprintf(weight, sizeof(weight), "%d", (int)field_int(first, "weight"));
		add_pair(words, "--weight", weight);
	}
	add_command(list, words);
}

static int compare_ports(const void *a, const void *b)
{
	json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;

	return strcmp(field_text(x, "vip"), field_text(y, "vip"))
		       ?: strcmp(field_text(x, "proto"), field_text(y, "proto"))
			       ?: (int)field_int(x, "port") - (int)field_int(y, "port");
}

static void add_ports(json_t *list, json_t *ports)
{
	size_t n = 0, i;
	json_t **pinned = must(calloc(json_array_size(ports) + 1, sizeof(*pinned))), *first = nullptr, *p;
	int last = 0;

	json_array_foreach(ports, i, p) if (is_pinned(p)) pinned[n++] = p;
	if (n)
		qsort(pinned, n, sizeof(*pinned), compare_ports);
	for (i = 0; i < n; i++) {
		if (!is_next(pinned[i], first, last)) {
			add_range(list, first, last);
			first = pinned[i];
		}
		last = (int)field_int(pinned[i], "port");
	}
	add_range(list, first, last);
	free(pinned);
}

/* The cluster chooses the nodes of image files, so they are not exported. */
static void add_volumes(json_t *list, json_t *volumes)
{
	json_t *volume, *copy;
	size_t i, k;

	json_array_foreach(volumes, i, volume)
	{
		json_t *words = json_pack("[s s s s o s o]", "volume", "create", field_text(volume, "volume"),
					  "--size", json_sprintf("%lldM", field_int(volume, "bytes") >> 20),
					  "--copies", json_sprintf("%lld", field_int(volume, "wanted")));
		char nodes[512] = "";
		bool caches = false;

		json_array_foreach(json_object_get(volume, "copies"), k, copy)
		{
			caches |= field_string(copy, "device") && !field_true(copy, "synchronous");
			if (k < (size_t)field_int(volume, "wanted"))
				snprintf(nodes + strlen(nodes), sizeof(nodes) - strlen(nodes), "%s%s%s%s",
					 k ? "," : "--nodes=", field_text(copy, "node"),
					 field_string(copy, "device") ? ":" : "", field_text(copy, "device"));
		}
		if (strchr(nodes, ':'))
			json_array_append_new(words, json_string(nodes));
		if (caches)
			json_array_append_new(words, json_string("--accept=volatile-cache"));
		if (*nodes) /* otherwise the volume is being deleted */
			add_command(list, json_incref(words));
		json_decref(words);
	}
}

static void add_services(json_t *list, json_t *services)
{
	json_auto_t *ordered = service_file_order(services);
	json_t *row;
	size_t i;

	json_array_foreach(ordered, i, row)
	{
		add_command(list, service_words(row));
		if (field_true(row, "adjusted"))
			fprintf(stderr,
				"note: the export omits the weights and rules of "
				"single backends of %s\n",
				field_text(row, "service"));
	}
}

/* On a terminal, control characters appear in the shell's notation $'\033', which `netctl apply` refuses. */
static void print_word(const char *word)
{
	_free_ char *quoted = words_quote(word);
	uint32_t code = 0;

	putchar(' ');
	for (const char *c = quoted; *c;) {
		size_t n = utf8_decode(c, strlen(c), &code) ?: 1;
		const bool escaped = print_is_tty() && escape_is_needed(code) && !strchr("\t\n", *c);

		for (; n--; c++)
			printf(escaped ? "'$'\\%03o''" : "%c", (unsigned char)*c);
	}
}

static void print_words(json_t *words)
{
	json_t *word;
	size_t i;

	printf("netctl");
	json_array_foreach(words, i, word) print_word(json_string_value(word));
	printf("\n");
}

static int run_export(struct netctl *c)
{
	static const struct {
		const char *cmd;
		void (*add)(json_t *list, json_t *objects);
	} parts[] = {{"settings", add_settings},
		     {"vips", add_vips},
		     {"ports", add_ports},
		     {"volumes", add_volumes},
		     {"services", add_services}};
	json_t *list = json_array(), *o;
	int r = EXIT_OK;
	size_t i;

	for (i = 0; i < ARRAY_SIZE(parts) && r == EXIT_OK; i++) {
		json_t *objects = nullptr;

		r = netctl_request(c, parts[i].cmd,
				   json_pack("{sb sb}", "given", 1, "secrets", !!netctl_option(c, "secrets")),
				   nullptr, &objects);
		if (r == EXIT_OK)
			parts[i].add(list, objects);
		json_decref(objects);
	}
	netctl_warn_if_stale(c);
	if (r == EXIT_OK && !netctl_json(c, list)) {
		guard_release_pipes();
		json_array_foreach(list, i, o) print_words(json_object_get(o, "words"));
	}
	json_decref(list);
	return r;
}

const struct netctl_command cmd_export = {
	.name = "export",
	.summary = "print commands that recreate the settings, VIPs, pinned ports, volumes and services",
	.options = {{"secrets", nullptr, VALUE_NONE, nullptr,
		     "include the values of the services' environment (root only)"}},
	.run = run_export,
};
