// SPDX-License-Identifier: GPL-2.0
/*
 * Updates that a migration makes to the replicated tables: its record, and the application's ports and
 * name. Also builds supervisor requests that several files use.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "migration_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/supervisor/notice.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/tables/engine/kddm_note.h"
#include "userland/netd/tables/records/shadow_table.h"

json_t *move_build_app_advance_notice_request(struct netd *n, const char *what, uint32_t node,
					      unsigned int *timeout_ms)
{
	unsigned int limit = member_get_setting_uint_or_default(n->member, "notice_ms", NOTICE_LIMIT_MS);

	*timeout_ms = limit + SUPERVISOR_MS;
	return REQUEST(notice, .what = what, .node = member_node_name(n->member, node), .limit_ms = limit);
}

json_t *move_notice_failure(int status, json_t *error)
{
	return answer_blocker(KIND_NO_NOTICE, "", "try again, or check the supervisor with `netctl apps`",
			      "cannot notify the application: %s", rpc_reply_describe_failure(status, error));
}

struct migration_plan move_plan_new(struct netd *n, const char *app, char dir[MOVE_DIR_MAX])
{
	static_assert(MESSAGE_NAME_MAX == APP_NAME_MAX, "the handlers rely on the length of a name");

	snprintf(dir, MOVE_DIR_MAX, MOVE_IMAGE_DIR "/%s", app);
	return (struct migration_plan){.dir = dir, .criu = n->conf.criu};
}

json_t *move_build_restore_request(struct netd *n, const char *app, struct migration_plan plan,
				   bool reconnect)
{
	return REQUEST(restore, .plan = plan, .reconnect = reconnect, .node = member_own_node_name(n->member),
		       .streams_expected = node_localhost_mode(n) != STREAMS_STAY,
		       .data_recorded = data_dirs_have_incoming_local_copy(n, app));
}

static bool continues_character(char c)
{
	return (c & 0xc0) == 0x80;
}

/* A long reason loses its middle, which is usually a path, because the cause is at its end. */
static void set_reason(struct migration_record *m, const char *reason)
{
	const size_t len = strlen(reason);
	size_t head = 32;
	const char *tail;

	if (len < sizeof(m->reason)) {
		snprintf(m->reason, sizeof(m->reason), "%s", reason);
		return;
	}
	tail = reason + len - (sizeof(m->reason) - head - sizeof("..."));
	while (head && continues_character(reason[head]))
		head--;
	while (continues_character(*tail))
		tail++;
	snprintf(m->reason, sizeof(m->reason), "%.*s...%s", (int)head, reason, tail);
}

int move_batch_set_record_step(struct kddm_batch *b, struct netd *n, const char *app, enum move_step step,
			       const char *reason)
{
	const struct kddm_object *obj;
	struct migration_record m;

	if (!tables_read_migration_record(&n->sets, app, &m, &obj))
		return -ENOENT;
	m.step = step;
	if (step == MOVE_PREPARED) /* rewritten when the ports are put on hold */
		m.still_ms = datapath_unix_time_ms();
	if (reason)
		set_reason(&m, reason);
	return kddm_put(b, n->sets.moves, app, strlen(app), &m, sizeof(m), obj->version);
}

static bool port_of(const struct kddm_object *obj, const char *app, struct port_claim_record *v)
{
	const struct port_claim_key *k = obj->key;

	tables_copy_value_zero_padded(obj, v, sizeof(*v));
	return k->vip != PORT_VIP_LOCAL && strcmp(v->app, app) == 0;
}

int move_batch_put_ports_on_hold(struct kddm_batch *b, struct netd *n, const char *app, uint32_t dst)
{
	const struct kddm_object *obj;
	struct port_claim_record v;
	int err = 0;

	kddm_for_each(n->sets.ports, obj)
	{
		if (err || !port_of(obj, app, &v) || v.node != member_own_node_number(n->member))
			continue;
		v.state = PORT_HOLD;
		v.flags &= (uint8_t)~PORT_TOLD;
		v.next = (uint16_t)dst;
		err = kddm_put(b, n->sets.ports, obj->key, obj->key_len, &v, sizeof(v), obj->version);
	}
	return err;
}

bool move_app_has_ports_not_on_hold(struct netd *n, const char *app)
{
	const struct kddm_object *obj;
	struct port_claim_record v;

	kddm_for_each(n->sets.ports, obj)
	{
		if (port_of(obj, app, &v) && v.node == member_own_node_number(n->member) &&
		    v.state != PORT_HOLD)
			return true;
	}
	return false;
}

int move_batch_transfer_ports(struct kddm_batch *b, struct netd *n, const char *app, uint32_t node)
{
	const struct kddm_object *obj;
	struct port_claim_record v;
	int err = 0;

	kddm_for_each(n->sets.ports, obj)
	{
		if (err || !port_of(obj, app, &v) || v.state != PORT_HOLD)
			continue;
		v.state = PORT_OWNED;
		v.next = 0;
		if (v.node == node) {
			err = kddm_put(b, n->sets.ports, obj->key, obj->key_len, &v, sizeof(v), obj->version);
			continue;
		}
		v.node = (uint16_t)node;
		err = kddm_put_and_take_ownership(b, n->sets.ports, obj->key, obj->key_len, &v, sizeof(v),
						  obj->version, node);
	}
	return err;
}

/*
 * The state machine clears the places of the shadow when the name changes its node. The first write is therefore
 * only a condition, and the last one puts the complete shadow back.
 */
int move_batch_transfer_name(struct kddm_batch *b, struct netd *n, const struct kddm_object *old,
			     const struct app_record *v)
{
	const struct kddm_object *obj = kddm_find_object(n->sets.shadows, old->key, old->key_len);
	struct shadow_record shadow = obj ? *(const struct shadow_record *)obj->value
					  : (struct shadow_record){0};
	const bool stays = shadow.usable.node && shadow.usable.node != v->node;
	int err = stays ? kddm_put(b, n->sets.shadows, obj->key, obj->key_len, obj->value, obj->value_len,
				   obj->version)
			: 0;

	err = err
		      ?: kddm_put_and_take_ownership(b, n->sets.apps, old->key, old->key_len, v, sizeof(*v),
						     old->version, v->node);
	if (err || !stays)
		return err;
	shadow.app = *v;
	shadow.filling = (struct shadow_place){0};
	return kddm_put(b, n->sets.shadows, obj->key, obj->key_len, &shadow, sizeof(shadow), KDDM_ANY);
}

int move_batch_return_app_to_source(struct kddm_batch *b, struct netd *n, const char *app, uint32_t from,
				    uint32_t pid)
{
	uint16_t self = (uint16_t)member_own_node_number(n->member);
	const struct kddm_object *obj;
	struct port_claim_record v;
	struct app_record a;
	int err = 0;

	kddm_for_each(n->sets.ports, obj)
	{
		if (err || !port_of(obj, app, &v) || v.state == PORT_HOLD || v.node != from)
			continue;
		v.node = self;
		err = kddm_put_and_take_ownership(b, n->sets.ports, obj->key, obj->key_len, &v, sizeof(v),
						  obj->version, self);
	}
	if (err || !tables_read_app_record(&n->sets, app, &a, &obj) || a.node != from)
		return err;
	a.node = self;
	a.pid = pid;
	a.state = APP_RUNNING;
	return move_batch_transfer_name(b, n, obj, &a);
}

int move_batch_set_app_state(struct kddm_batch *b, struct netd *n, const char *app, uint32_t node,
			     enum app_state state, uint32_t pid)
{
	const struct kddm_object *obj;
	struct app_record v;

	if (!tables_read_app_record(&n->sets, app, &v, &obj))
		return -ENOENT;
	if (v.node != node)
		return -ESTALE;
	v.state = (uint8_t)state;
	v.moved_ms = datapath_unix_time_ms();
	if (pid)
		v.pid = pid;
	return kddm_put(b, n->sets.apps, app, strlen(app), &v, sizeof(v), obj->version);
}

struct removal {
	struct netd *netd;
	uint64_t id;
	json_t *note;
	char app[APP_NAME_MAX];
};

/* Retry until the record is removed, because it keeps the application's name and ports reserved. */
static int removal_fill(void *arg, struct kddm_batch *b)
{
	struct removal *r = arg;
	struct netd *n = r->netd;
	const struct kddm_object *obj;
	struct migration_record m;

	if (!n->moves || !tables_read_migration_record(&n->sets, r->app, &m, &obj) || m.id != r->id)
		return KDDM_NO_CHANGE;
	kddm_batch_set_note(b, r->note);
	return kddm_remove(b, n->sets.moves, r->app, strlen(r->app), obj->version);
}

static void removal_done(void *arg, int status, uint64_t index)
{
	json_decref(((struct removal *)arg)->note);
	free(arg);
}

void move_record_remove(struct netd *n, const char *app)
{
	move_record_complete(n, app, &(struct move_order){0}, 0);
}

void move_record_complete(struct netd *n, const char *app, const struct move_order *order, double downtime_ms)
{
	static const struct kddm_write_retry_ops write = {.fill = removal_fill, .done = removal_done};
	struct removal *r;
	struct migration_record m;

	if (!tables_read_migration_record(&n->sets, app, &m, nullptr))
		return;
	r = must(calloc(1, sizeof(*r)));
	r->netd = n;
	r->id = m.id;
	r->note = json_pack("{sf}", "downtime_ms", downtime_ms);
	json_object_set_new(r->note, "order",
			    json_pack("{ss,ss}", "actor", order->actor, "cause", order->cause));
	snprintf(r->app, sizeof(r->app), "%s", app);
	kddm_write_with_retry(n->kddm, &write, r);
}
