// SPDX-License-Identifier: GPL-2.0
/* The commands that change the membership. Each parses its arguments, calls into member.h and replies. */
#include <arpa/inet.h>
#include <errno.h>
#include <string.h>

#include "cluster_cmd.h"
#include "departure.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/history/history.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/services/services.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/tables/records/objects.h"
#include "userland/netd/placement/drain/needs.h"
#include "userland/netd/volumes/volumes.h"
#include "userland/lib/proto/messages/cluster.h"

#define TOKEN_TTL_S	3600
#define TOKEN_TTL_MAX_S (30 * 86400)
#define EVENTS_POLL_MS	20
#define EVENTS_WAIT_MS	10000

/* ---- init, join, leave ---- */

struct change { /* a request waiting for a member_*() callback */
	struct netd *n;
	struct ctl_request *r;
	char left[NODES_NAME_SIZE];	    /* for `leave`: name of the leaving node */
	json_t *service_notes, *data_notes; /* collected while this node still has the tables */
};

static json_t *self_json(struct netd *n, bool changed)
{
	struct member_cluster_status c;

	member_get_cluster_status(n->member, &c);
	return json_pack("[{s:b, s:s, s:s, s:s}]", "changed", changed, "node",
			 member_own_node_name(n->member), "cluster", c.id, "transport", c.transport ?: "");
}

static void reply_left(void *arg, const char *remaining)
{
	_free_ struct change *ch = arg;

	ctl_reply_ok(ch->r,
		     json_pack("[{s:b, s:s, s:s*, s:o*, s:o*}]", "changed", 1, "node", ch->left, "remaining",
			       remaining, "service_notes", ch->service_notes, "data_notes", ch->data_notes));
}

static void send_note(struct change *ch, json_t *text)
{
	ctl_send_event_to_client(ch->r, json_pack("{so}", "user_note", text));
}

static void note_new_key(struct change *ch)
{
	struct member *m = ch->n->member;
	const struct kddm_object *obj;

	send_note(ch,
		  json_string(
			  member_get_revocation(m) == REVOCATION_PENDING
				  ? "the removed node keeps a valid key until the other nodes have a quorum "
				    "to replace it; see `netctl status`"
				  : "the cluster key was replaced, so earlier join tokens are invalid"));
	kddm_for_each(kddm_find_set_by_id(ch->n->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (info->state == NODE_DEAD && !member_node_can_fetch_key(m, info->number))
			send_note(ch, json_sprintf("%s cannot fetch the new key; copy /etc/netssi/key to it "
						   "(mode 0600) and restart its netd",
						   info->name));
	}
}

static void on_revoked(void *arg)
{
	struct change *ch = arg;

	if (member_get_own_status(ch->n->member) != MEMBER_IDLE && !ch->n->conf.insecure)
		note_new_key(ch);
	departure_await(ch->n, reply_left, ch);
}

static void changed(void *arg, const struct member_error *error)
{
	struct change *ch = arg;

	if (!error && *ch->left) {
		cluster_await_revocation(ch->n, REVOCATION_DONE, on_revoked, ch);
		return;
	}
	if (error)
		ctl_fail(ch->r, error->code, error->remedy, "%s", error->text);
	else
		ctl_reply_ok(ch->r, self_json(ch->n, true));
	json_decref(ch->service_notes);
	json_decref(ch->data_notes);
	free(ch);
}

static struct change *change_new(struct netd *n, struct ctl_request *r)
{
	struct change *ch = must(calloc(1, sizeof(*ch)));

	ch->n = n;
	ch->r = r;
	return ch;
}

/* Command arguments take precedence over the configuration file. */
static struct member_local_node_config
machine_from_args(struct netd *n, const struct machine_arguments *given, const char *address)
{
	struct netd_conf *c = &n->conf;

	return (struct member_local_node_config){
		.name = given->name
				?: *c->name ? c->name
					    : nullptr,
		.address = address
				   ?: *c->address ? c->address
						  : nullptr,
		.bearer = given->bearer
				  ?: *c->bearer ? c->bearer
						: nullptr,
		.transport = *c->transport ? c->transport : nullptr,
		.port = c->port,
	};
}

/*
 * If this node is already a member, complete the request and return true. Repeating init or join under the
 * same node name succeeds.
 */
static bool reply_if_member(struct netd *n, struct ctl_request *r, const char *name)
{
	if (member_get_own_status(n->member) == MEMBER_IDLE)
		return false;
	if (!name || !strcmp(name, member_own_node_name(n->member)))
		ctl_reply_ok(r, self_json(n, false));
	else
		ctl_fail(r, CTL_FAILED, "leave the cluster first with `netctl leave`",
			 "this node is already a member of a cluster, as %s",
			 member_own_node_name(n->member));
	return true;
}

static bool node_has_address(struct netd *n, const char *addr)
{
	struct kddm_set *nodes = kddm_find_set_by_id(n->kddm, NODES_TYPE_ID);
	const struct kddm_object *obj;
	struct in6_addr a = {};
	bool v6 = strchr(addr, ':');

	if (inet_pton(v6 ? AF_INET6 : AF_INET, addr, &a) != 1)
		return false;
	kddm_for_each(nodes, obj)
	{
		const struct node_info *info = obj->value;

		if (v6 ? !memcmp(info->ipv6, &a, sizeof(info->ipv6))
		       : !memcmp(&info->ipv4, &a, sizeof(info->ipv4)))
			return true;
	}
	return false;
}

/*
 * Fail the request and return true if this node is a member of a different cluster than the one it is asked
 * to join.
 */
static bool refuse_other_cluster(struct netd *n, struct ctl_request *r, const char *addr, const char *secret)
{
	if (member_get_own_status(n->member) == MEMBER_IDLE || !secret || n->conf.insecure ||
	    member_is_own_cluster_key_or_token(n->member, secret) || node_has_address(n, addr))
		return false;
	ctl_fail(r, CTL_FAILED, "leave the current cluster first with `netctl leave`",
		 "this node is already a member of another cluster, as %s: neither the address %s nor "
		 "the token or key belongs to that cluster",
		 member_own_node_name(n->member), addr);
	return true;
}

static void cmd_init(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct init_arguments given = DECODE(init_arguments, args);
	struct member_local_node_config machine = machine_from_args(n, &given.machine, given.address);

	if (!reply_if_member(n, r, given.machine.name))
		member_create_cluster(n->member, &machine, given.nodes_min.value, changed, change_new(n, r));
}

static void cmd_join(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct join_arguments given = DECODE(join_arguments, args);
	struct member_local_node_config machine = machine_from_args(n, &given.machine, given.address);
	const char *addr = given.member, *secret = given.token ?: given.key;
	char peer[128];

	machine.witness = given.witness;
	machine.no_vote = given.no_vote;
	if (machine.witness && machine.no_vote) {
		ctl_fail(r, CTL_USAGE, "use only one of them",
			 "join: --witness and --no-vote are mutually exclusive");
		return;
	}
	if (!addr || (!secret && !n->conf.insecure)) {
		ctl_fail(r, CTL_USAGE, "usage: netctl join ADDR[:PORT] --token-file FILE",
			 "join: an address and a token or key are required");
		return;
	}
	if (refuse_other_cluster(n, r, addr, secret) || reply_if_member(n, r, given.machine.name))
		return;
	if (given.port)
		snprintf(peer, sizeof(peer), strchr(addr, ':') ? "[%.100s]:%d" : "%.100s:%d", addr,
			 (int)given.port);
	else
		snprintf(peer, sizeof(peer), "%.120s", addr);
	member_join_cluster(n->member, &machine, peer, secret, changed, change_new(n, r));
}

/*
 * Leaving terminates the applications on this node. To prevent accidents, fail the request and return true
 * if there are any.
 */
static bool refuse_leave_with_apps(struct netd *n, struct ctl_request *r)
{
	const struct kddm_object *obj;
	struct app_record v;

	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (v.node != member_own_node_number(n->member))
			continue;
		ctl_fail(r, CTL_FAILED,
			 "run `netctl drain` or `netctl signal APP TERM` first, or use --force to terminate "
			 "the application",
			 "application %.*s is running on this node", (int)obj->key_len,
			 (const char *)obj->key);
		return true;
	}
	return false;
}

struct leave_check {
	struct netd *netd;
	struct ctl_request *request;
	uint64_t events_until_ms;
	bool breaks_connections; /* their loss is accepted */
};

static void begin_leave(struct netd *n, struct ctl_request *r, uint32_t node, const char *name, bool force)
{
	struct change *ch = change_new(n, r);

	snprintf(ch->left, sizeof(ch->left), "%s", name ?: member_own_node_name(n->member));
	if (!*ch->left) /* the node is still joining and has no name yet */
		strcpy(ch->left, "-");
	ch->service_notes = services_notes_on_leave(n, ch->left);
	ch->data_notes = services_notes_on_abandoned_data(n, node ?: member_own_node_number(n->member));
	member_remove_node_from_cluster(n->member, node == member_own_node_number(n->member) ? 0 : node,
					force, changed, ch);
}

static void on_needs_listed(void *arg, json_t *needs)
{
	_free_ struct leave_check *c = arg;
	json_t *first = json_array_get(needs, 0);

	if (first)
		ctl_fail(c->request, CTL_FAILED, field_text(first, "remedy"), "this node is still needed: %s",
			 field_text(first, "reason"));
	else
		begin_leave(c->netd, c->request, 0, nullptr, false);
	json_decref(needs);
}

/* A node that has left cannot write to the history, so the events of its other commands are written first. */
static void leave_after_events(void *arg)
{
	struct leave_check *c = arg;
	struct netd *n = c->netd;

	if (!n->ctl || refuse_leave_with_apps(n, c->request))
		free(c);
	else if (member_get_own_status(n->member) == MEMBER_LIVE && history_has_pending_events(n) &&
		 uv_now(n->loop) < c->events_until_ms)
		deferred_call_schedule(n->loop, EVENTS_POLL_MS, leave_after_events, c);
	else if (c->breaks_connections)
		on_needs_listed(c, nullptr);
	else
		needs_list(n, member_own_node_number(n->member), nullptr, on_needs_listed, c);
}

static void cmd_leave(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct leave_arguments given = DECODE(leave_arguments, args);
	const char *name = given.node;
	const bool force = given.force;
	const struct node_info *info = nullptr;
	uint32_t node;

	node = name ? member_find_node_by_name(n->member, name) : member_own_node_number(n->member);
	if (name)
		info = nodes_find_by_name(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), name);
	if (info && info->state == NODE_LEFT) {
		ctl_reply_ok(r, json_pack("[{s:b, s:s}]", "changed", 0, "node", name));
		return;
	}
	if (!node && name) {
		if (!ctl_refuse_if_unloaded(r))
			ctl_fail(r, CTL_FAILED, "`netctl nodes` lists the nodes", "there is no node '%s'",
				 name);
		return;
	}
	if (!force &&
	    (volumes_refuse_leave_if_node_needed(n, r, node) ||
	     services_refuse_leave_if_node_has_data(n, r, node) ||
	     (!kind_is_accepted(KIND_OLD_COPIES, given.accept) && data_dirs_refuse_leave(n, r, node))))
		return;
	if (!node || node != member_own_node_number(n->member) || force) {
		begin_leave(n, r, node, name, force);
	} else {
		struct leave_check *c = must(malloc(sizeof(*c)));

		*c = (struct leave_check){n, r, uv_now(n->loop) + EVENTS_WAIT_MS,
					  kind_is_accepted(KIND_CONNECTIONS, given.accept)};
		leave_after_events(c);
	}
}

/* ---- recover ---- */

static void recovered(void *arg, const struct member_error *error, json_t *given_up, json_t *rejoining)
{
	struct change *ch = arg;

	if (error)
		ctl_fail(ch->r, error->code, error->remedy, "%s", error->text);
	else
		ctl_reply_ok(ch->r, json_pack("[{s:b, s:s, s:O, s:O}]", "changed", 1, "node",
					      member_own_node_name(ch->n->member), "given_up", given_up,
					      "rejoining", rejoining));
	free(ch);
}

static void cmd_recover(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;

	member_recover_from_quorum_loss(n->member, DECODE(recover_arguments, args).force, recovered,
					change_new(n, r));
}

/* ---- token ---- */

static void create_token(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const int64_t ttl = given_or(DECODE(token_arguments, args).ttl_s, TOKEN_TTL_S);
	char token[1024];
	int s;

	if (ttl < 1 || ttl > TOKEN_TTL_MAX_S) {
		ctl_fail(r, CTL_USAGE, "give 1s to 30d with --ttl", "the token lifetime is out of range");
		return;
	}
	s = member_create_join_token(n->member, ttl, token, sizeof(token));
	if (s == -ENOTSUP)
		ctl_fail(r, CTL_FAILED, "join without a token, or start netd without --insecure",
			 "an insecure cluster does not use tokens");
	else if (s < 0)
		ctl_reply_table_write_error(r, s, "token");
	else
		ctl_reply_ok(r, json_pack("[{s:s, s:o}]", "token", token, "expires",
					  ctl_time_to_json(realtime_ms() + ttl * 1000)));
}

static void cmd_token(void *arg, struct ctl_request *r, json_t *args)
{
	cluster_run_with_new_key(arg, r, args, create_token);
}

int membership_commands_register(struct netd *n)
{
	ctl_register_command(n->ctl, "init", CTL_ROOT | CTL_EARLY, cmd_init, n);
	ctl_register_command(n->ctl, "join", CTL_ROOT | CTL_EARLY, cmd_join, n);
	ctl_register_command(n->ctl, "leave", CTL_ROOT | CTL_MEMBER | CTL_EARLY, cmd_leave, n);
	ctl_register_command(n->ctl, "recover", CTL_ROOT | CTL_MEMBER | CTL_EARLY, cmd_recover, n);
	ctl_register_command(n->ctl, "token", CTL_ROOT | CTL_QUORUM, cmd_token, n);
	return 0;
}
