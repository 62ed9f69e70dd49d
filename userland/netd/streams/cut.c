// SPDX-License-Identifier: GPL-2.0
/* See cut.h. */
#include "cut.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/ctl/affected.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/system/loop/beat.h"
#include "userland/netd/tables/engine/nodes.h"

#define CHECK_MS   1000
#define CONFIRM_MS 4000
#define LIST_SIZE  200 /* further nodes are omitted */
#define NONE	   "-"

static struct netd *netd;
static bool is_writing;
static struct path {
	enum { PATH_WORKS, PATH_SUSPECT, PATH_CUT } state;
	bool is_probing;
	uint64_t failed_ms; /* the first failure */
} paths[NODES_MAX + 1];

/* The status already explains a node that is dead or whose netd is stopped. */
static bool should_answer(struct netd *n, uint32_t node)
{
	const struct node_info *info =
		nodes_find_by_number(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), node);

	return info && info->state == NODE_UP && !(info->flags & NODE_AWAY);
}

/* ---- finding the cuts ---- */

void relay_cuts_note_result(struct netd *n, uint32_t node, int status)
{
	struct path *p = &paths[node];

	if (status < 0 && p->state == PATH_WORKS) {
		p->state = PATH_SUSPECT;
		p->failed_ms = uv_now(n->loop);
	}
}

static void on_probed(void *path, int status, int stream)
{
	struct path *p = path;

	close_fd(&stream);
	p->is_probing = false;
	if (!status)
		p->state = PATH_WORKS;
	else if (p->state == PATH_SUSPECT && uv_now(netd->loop) - p->failed_ms >= CONFIRM_MS)
		p->state = PATH_CUT;
}

/* A firewall may admit only established connections, so the probe opens a stream. The peer closes it. */
static void probe(struct netd *n, uint32_t node)
{
	json_auto_t *hello = json_object();
	struct path *p = &paths[node];

	if (member_get_own_status(n->member) != MEMBER_LIVE || !should_answer(n, node)) {
		p->state = PATH_WORKS;
	} else if (!p->is_probing) {
		p->is_probing = true;
		peer_stream_open(n->peers, node, "connections", hello, on_probed, p);
	}
}

/* ---- publishing them ---- */

static const char *key_of(char key[32], uint32_t node)
{
	snprintf(key, 32, "relay-cut/%u", node);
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

static void check(void *arg)
{
	char list[LIST_SIZE] = NONE, old[LIST_SIZE], key[32];
	struct netd *n = netd;
	size_t len = 0;

	if (!n->member)
		return;
	for (uint32_t node = 1; node <= NODES_MAX; node++) {
		if (paths[node].state != PATH_WORKS)
			probe(n, node);
		if (paths[node].state == PATH_CUT && len + sizeof(",65535") <= sizeof(list))
			len += (size_t)snprintf(list + len, sizeof(list) - len, ",%u", node);
	}
	if (is_writing || member_get_own_status(n->member) != MEMBER_LIVE ||
	    !strcmp(list, published(n, member_own_node_number(n->member), old)))
		return;
	is_writing = true;
	member_set_setting(n->member, key_of(key, member_own_node_number(n->member)), list, on_written,
			   nullptr);
}

void relay_cuts_start(struct netd *n)
{
	static struct beat beat = {.every_ms = CHECK_MS, .due = check};

	netd = n;
	beat_start(&beat);
}

/* ---- the status ---- */

/* Returns the set of the homes whose localhost has a part on this node. */
static json_t *homes_on(struct netd *n, uint32_t node)
{
	json_t *homes = json_pack("{sn}", member_node_name(n->member, node));
	const struct kddm_object *obj;
	struct app_record app;

	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &app, sizeof(app));
		if (app.node == node)
			json_object_set_new(homes, app_home_node(n, &app), json_null());
	}
	return homes;
}

static json_t *describe_cut(struct netd *n, uint32_t from, uint32_t to)
{
	json_auto_t *here = homes_on(n, from), *there = homes_on(n, to), *apps = json_object();
	const struct kddm_object *obj;
	struct app_record app;

	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &app, sizeof(app));
		if ((app.node == from || app.node == to) &&
		    json_object_get(app.node == from ? there : here, app_home_node(n, &app)))
			json_object_setn_new(apps, obj->key, obj->key_len, json_null());
	}
	return problem_text_append_affected_apps(
		json_sprintf("node %s cannot relay localhost connections to %s",
			     member_node_name(n->member, from), member_node_name(n->member, to)),
		apps);
}

void relay_cuts_append_problems(struct netd *n, json_t *problems)
{
	const struct kddm_object *obj;
	char list[LIST_SIZE];

	kddm_for_each(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), obj)
	{
		const uint32_t from = ((const struct node_info *)obj->value)->number;

		for (const char *at = published(n, from, list); (at = strchr(at, ','));) {
			const uint32_t to = (uint32_t)strtoul(++at, nullptr, 10);

			if (should_answer(n, from) && should_answer(n, to))
				json_array_append_new(
					problems,
					json_pack("{ss so ss}", "severity", "warning", "problem",
						  describe_cut(n, from, to), "remedy",
						  "check both nodes, and the network between them"));
		}
	}
}
