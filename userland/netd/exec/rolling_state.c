// SPDX-License-Identifier: GPL-2.0
/*
 * The replicated state of a rolling operation; see exec.h. It is stored in `conf`, under the keys "rolling"
 * and "rolling/NUMBER". The operation is alive as long as its netctl holds ROLLING_LOCK on the owner node.
 * Unlike a connection to netd, that lock survives an upgrade of netssi.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "exec.h"
#include "userland/lib/proto/rolling.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/lib/proto/messages/cluster.h"

#define CONF_TYPE_ID 2
#define RECORD_KEY   "rolling"
#define LIMIT_MS     5000

struct pending {
	struct netd *netd;
	struct ctl_request *request;
	json_t *json; /* the reply of rolling-state, or the arguments of rolling-put */
	uint32_t node;
};

static struct pending *pending_new(struct netd *n, struct ctl_request *r, json_t *json, uint32_t node)
{
	struct pending *p = must(malloc(sizeof(*p)));

	*p = (struct pending){n, r, json_incref(json), node};
	return p;
}

static const char *node_key(char key[32], const char *prefix, uint32_t node)
{
	snprintf(key, 32, "%s/%u", prefix, node);
	return key;
}

static const char *value_of(struct netd *n, const char *key, char value[ROLLING_TEXT_SIZE])
{
	return member_get_setting(n->member, key, value, ROLLING_TEXT_SIZE) ?: "";
}

static uint64_t version_of(struct netd *n, const char *key)
{
	const struct kddm_object *obj =
		kddm_find_object(kddm_find_set_by_id(n->kddm, CONF_TYPE_ID), key, strlen(key));

	return obj ? obj->version : KDDM_ABSENT;
}

/* ---- rolling-state ---- */

static json_t *steps_json(struct netd *n)
{
	char key[32], drain[32], value[ROLLING_TEXT_SIZE];
	const struct kddm_object *obj;
	json_t *steps = json_object();

	kddm_for_each(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		node_key(key, RECORD_KEY, info->number);
		node_key(drain, "drain", info->number);
		json_object_set_new(steps, info->name,
				    json_pack("{ss sb}", "step", value_of(n, key, value), "drain_changed",
					      version_of(n, drain) > version_of(n, key)));
	}
	return steps;
}

static void on_owner_answer(void *arg, int status, json_t *answer)
{
	_free_ struct pending *p = arg;
	const char *owner = member_node_name(p->netd->member, p->node);

	if (status < 0) {
		ctl_fail(p->request, CTL_FAILED, "repeat the command when that node is back or declared dead",
			 "cannot ask %s whether its rolling operation has ended", owner);
		json_decref(p->json);
		return;
	}
	if (DECODE(rolling_lock_reply, answer).locked)
		json_object_set_new(p->json, "owner", json_string(owner));
	ctl_reply_ok(p->request, json_pack("[o]", p->json));
}

static void ctl_state(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	char value[ROLLING_TEXT_SIZE];
	const char *record = value_of(n, RECORD_KEY, value);
	uint32_t owner = (uint32_t)strtoul(record, nullptr, 10);
	json_t *state = json_pack("{ss so}", "record", record, "nodes", steps_json(n));
	json_auto_t *request = json_object();

	if (owner == member_own_node_number(n->member) || !member_node_is_alive(n->member, owner))
		ctl_reply_ok(r, json_pack("[O]", state));
	else
		peer_call(n->peers, owner, rolling_locked_call.name, request, LIMIT_MS, on_owner_answer,
			  pending_new(n, r, state, owner));
	json_decref(state);
}

static void peer_locked(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	_close_ int fd = open(ROLLING_LOCK, O_RDWR | O_CLOEXEC);
	struct flock lock = {.l_type = F_WRLCK};
	bool locked = fd >= 0 && fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;

	peer_call_send_reply(call, ENCODE(rolling_lock_reply, .locked = locked));
}

/* ---- rolling-put ---- */

static int put(struct netd *n, struct kddm_batch *b, const char *key, const char *value)
{
	return kddm_put(b, kddm_find_set_by_id(n->kddm, CONF_TYPE_ID), key, strlen(key), value, strlen(value),
			version_of(n, key));
}

/* The record is part of every batch, so an owner that has been replaced cannot store a step. */
static int put_fill(void *arg, struct kddm_batch *b)
{
	struct pending *p = arg;
	const struct rolling_put_arguments given = DECODE(rolling_put_arguments, p->json);
	char key[32], value[ROLLING_TEXT_SIZE];
	const char *record = given.record ?: "", *step = given.step ?: "";
	const char *now = value_of(p->netd, RECORD_KEY, value);
	bool stored = !strcmp(now, record);

	if (strlen(record) >= ROLLING_TEXT_SIZE || strlen(step) >= ROLLING_TEXT_SIZE)
		return -EINVAL;
	if (!stored && strcmp(now, given.expect ?: ""))
		return -EBUSY;
	node_key(key, RECORD_KEY, p->node);
	if (stored && (!p->node || !strcmp(value_of(p->netd, key, value), step)))
		return KDDM_NO_CHANGE;
	return put(p->netd, b, RECORD_KEY, record) ?: p->node ? put(p->netd, b, key, step) : 0;
}

static void put_done(void *arg, int status, uint64_t index)
{
	_free_ struct pending *p = arg;

	if (status == -EBUSY)
		ctl_fail(p->request, CTL_FAILED, "wait until it has ended",
			 "another rolling operation has started");
	else if (status < 0)
		ctl_reply_table_write_error(p->request, status, "the rolling operation");
	else
		ctl_reply_ok(p->request, nullptr);
	json_decref(p->json);
}

static void ctl_put(void *arg, struct ctl_request *r, json_t *args)
{
	static const struct kddm_write_retry_ops write = {
		.fill = put_fill, .done = put_done, .limit_ms = LIMIT_MS};
	struct netd *n = arg;
	const char *name = DECODE(rolling_put_arguments, args).node;
	struct pending *p = pending_new(n, r, args, name ? member_find_node_by_name(n->member, name) : 0);

	kddm_write_with_retry(n->kddm, &write, p);
}

int rolling_state_start(struct netd *n)
{
	ctl_register_command(n->ctl, "rolling-state", CTL_ROOT | CTL_MEMBER | CTL_QUORUM | CTL_OFTEN,
			     ctl_state, n);
	ctl_register_command(n->ctl, "rolling-put", CTL_ROOT | CTL_MEMBER | CTL_QUORUM | CTL_OFTEN, ctl_put,
			     n);
	return peer_register_call_handler(n->peers, rolling_locked_call.name, peer_locked, n);
}
