// SPDX-License-Identifier: GPL-2.0
/* See waiting.h. Each node publishes its list as a setting, with the entries ",HOME:PORT:APP". */
#include "waiting.h"

#include <stdio.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/system/loop/beat.h"
#include "userland/netd/tables/engine/nodes.h"
#include "userland/netd/tables/records/objects.h"

#define CHECK_MS  1000
#define FORGET_MS 60000
#define LIST_SIZE 200 /* further applications are omitted */
#define NONE	  "-"

static struct netd *netd;
static bool is_writing;
static struct wait {
	char app[APP_NAME_MAX];
	uint32_t home;
	uint16_t port; /* the first one, so that an application with several servers causes no further writes */
	uint64_t until_ms;
} waits[16];

static bool is_current(const struct wait *w)
{
	return w->until_ms > uv_now(netd->loop) && !member_node_is_alive(netd->member, w->home);
}

void localhost_waits_note(struct netd *n, const char *app, uint32_t home, uint16_t port)
{
	struct wait *unused = nullptr;

	for (struct wait *w = waits; w < waits + ARRAY_SIZE(waits); w++) {
		if (!is_current(w)) {
			unused = unused ?: w;
		} else if (!strcmp(w->app, app)) {
			w->until_ms = w->port == port ? uv_now(n->loop) + FORGET_MS : w->until_ms;
			return;
		}
	}
	if (!unused)
		return;
	*unused = (struct wait){.home = home, .port = port, .until_ms = uv_now(n->loop) + FORGET_MS};
	snprintf(unused->app, sizeof(unused->app), "%s", app);
}

static const char *key_of(char key[32], uint32_t node)
{
	snprintf(key, 32, "localhost-waits/%u", node);
	return key;
}

static const char *published(struct netd *n, uint32_t node, char list[LIST_SIZE])
{
	char key[32];

	return member_get_setting(n->member, key_of(key, node), list, LIST_SIZE) ?: NONE;
}

/* The next check repeats a write that has failed. */
static void on_written(void *arg, const struct member_error *error)
{
	is_writing = false;
}

static void publish(void *arg)
{
	char list[LIST_SIZE] = NONE, old[LIST_SIZE], key[32];
	struct member *m = netd->member;
	size_t len = 0;

	if (!m || is_writing || member_get_own_status(m) != MEMBER_LIVE)
		return;
	for (const struct wait *w = waits; w < waits + ARRAY_SIZE(waits); w++)
		if (is_current(w) && len + sizeof(",65535:65535:") + strlen(w->app) <= sizeof(list))
			len += (size_t)snprintf(list + len, sizeof(list) - len, ",%u:%u:%s", w->home, w->port,
						w->app);
	if (!strcmp(list, published(netd, member_own_node_number(m), old)))
		return;
	is_writing = true;
	member_set_setting(m, key_of(key, member_own_node_number(m)), list, on_written, nullptr);
}

void localhost_waits_start(struct netd *n)
{
	static struct beat beat = {.every_ms = CHECK_MS, .due = publish};

	netd = n;
	beat_start(&beat);
}

static void append_entry(struct netd *n, const char *entry, json_t *problems)
{
	char app[APP_NAME_MAX];
	unsigned int home, port;
	const char *name;

	if (sscanf(entry, ",%5u:%5u:%63[^,]", &home, &port, app) != 3 || home > NODES_MAX ||
	    member_node_is_alive(n->member, home))
		return;
	name = member_node_name(n->member, home);
	json_array_append_new(
		problems,
		json_pack("{ss so so}", "severity", "warning", "problem",
			  json_sprintf("%s waits for its server at localhost:%u on %s, which is dead", app,
				       port, name),
			  "remedy",
			  json_sprintf("start %s, or restart %s with --per-node %u if any node's server will "
				       "do, or with another --home",
				       name, app, port)));
}

void localhost_waits_append_problems(struct netd *n, json_t *problems)
{
	const struct kddm_object *obj;
	char list[LIST_SIZE];

	kddm_for_each(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), obj)
	{
		const uint32_t node = ((const struct node_info *)obj->value)->number;

		if (!member_node_is_alive(n->member, node))
			continue;
		for (const char *at = published(n, node, list); (at = strchr(at, ',')); at++)
			append_entry(n, at, problems);
	}
}
