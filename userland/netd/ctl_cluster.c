/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Cluster management commands. Each handler parses its arguments, calls into member.h and replies.
 * Information that only the leader has (leases, each node's applied log index) is requested from the
 * leader. Runs on the event loop thread.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <string.h>
#include <sys/utsname.h>
#include <time.h>

#include "ctl_cluster.h"
#include "netd.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json_fields.h"
#include "userland/lib/util/version.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/host/source_reserved.h"
#include "userland/netd/member/member.h"
#include "userland/netd/member/member_drain.h"
#include "userland/netd/member/member_level.h"
#include "userland/netd/member/member_no_vote.h"
#include "userland/netd/report/ctl_status.h"
#include "userland/netd/sets/objects.h"
#include "userland/netd/streams/held.h"
#include "userland/netd/services/services.h"
#include "userland/netd/volumes/volumes.h"

#define TOKEN_TTL_S	3600
#define TOKEN_TTL_MAX_S (30 * 86400)
#define LEADER_MS	1000 /* after this timeout, `nodes` replies without the leader's data */

/* ---- init, join, leave, token ---- */

struct change { /* a request waiting for a member_*() callback */
	struct netd *n;
	struct ctl_request *r;
	char left[NODES_NAME_SIZE]; /* for `leave`: name of the leaving node */
};

static json_t *self_json(struct netd *n, bool changed)
{
	struct member_cluster c;

	member_cluster(n->member, &c);
	return json_pack("[{s:b, s:s, s:s, s:s}]", "changed", changed, "node", member_self_name(n->member),
			 "cluster", c.id, "transport", c.transport ?: "");
}

static void changed(void *arg, const struct member_error *error)
{
	struct change *ch = arg;

	if (error)
		ctl_fail(ch->r, error->code, error->remedy, "%s", error->text);
	else if (*ch->left)
		ctl_ok(ch->r, json_pack("[{s:b, s:s}]", "changed", 1, "node", ch->left));
	else
		ctl_ok(ch->r, self_json(ch->n, true));
	free(ch);
}

/* On allocation failure, fails the request and returns NULL. */
static struct change *change_new(struct netd *n, struct ctl_request *r)
{
	struct change *ch = calloc(1, sizeof(*ch));

	if (!ch) {
		ctl_fail(r, CTL_FAILED, "free some memory", "out of memory");
		return NULL;
	}
	ch->n = n;
	ch->r = r;
	return ch;
}

/* Command arguments take precedence over the configuration file. */
static struct member_machine machine_from_args(struct netd *n, json_t *args, const char *addr, bool *bad)
{
	struct netd_conf *c = &n->conf;

	return (struct member_machine){
		.name = ctl_arg_string(args, "name", *c->name ? c->name : NULL, bad),
		.address = ctl_arg_string(args, addr, *c->address ? c->address : NULL, bad),
		.bearer = ctl_arg_string(args, "bearer", *c->bearer ? c->bearer : NULL, bad),
		.transport = *c->transport ? c->transport : NULL,
		.port = c->port,
	};
}

/*
 * If this node is already a member, complete the request and return true. Repeating init or join under the
 * same node name succeeds.
 */
static bool reply_if_member(struct netd *n, struct ctl_request *r, json_t *args)
{
	bool bad = false;
	const char *name = ctl_arg_string(args, "name", NULL, &bad);

	if (member_status(n->member) == MEMBER_IDLE)
		return false;
	if (!name || !strcmp(name, member_self_name(n->member)))
		ctl_ok(r, self_json(n, false));
	else
		ctl_fail(r, CTL_FAILED, "leave the cluster first with `netctl leave`",
			 "this node is already a member of a cluster, as %s", member_self_name(n->member));
	return true;
}

static bool node_has_address(struct netd *n, const char *addr)
{
	struct kddm_set *nodes = kddm_set_by_id(n->kddm, NODES_TYPE_ID);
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
	if (member_status(n->member) == MEMBER_IDLE || !secret || n->conf.insecure ||
	    member_secret_ours(n->member, secret) || node_has_address(n, addr))
		return false;
	ctl_fail(r, CTL_FAILED, "leave the current cluster first with `netctl leave`",
		 "this node is already a member of another cluster, as %s: neither the address %s nor "
		 "the token or key belongs to that cluster",
		 member_self_name(n->member), addr);
	return true;
}

static void cmd_init(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	bool bad = false;
	struct member_machine machine = machine_from_args(n, args, "addr", &bad);
	int64_t nodes_min = ctl_arg_int(args, "nodes_min", 0, 0, NODES_MAX, &bad);
	struct change *ch;

	if (bad) {
		ctl_fail(r, CTL_USAGE,
			 "usage: netctl init [--name N] [--addr IP] [--bearer IF] [--nodes-min 0..1023]",
			 "init: bad arguments");
		return;
	}
	if (reply_if_member(n, r, args))
		return;
	ch = change_new(n, r);
	if (ch)
		member_init(n->member, &machine, nodes_min, changed, ch);
}

static void cmd_join(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	bool bad = false;
	struct member_machine machine = machine_from_args(n, args, "my_addr", &bad);
	const char *addr = ctl_arg_string(args, "addr", NULL, &bad);
	int64_t port = ctl_arg_int(args, "port", 0, 1, 65535, &bad);
	const char *secret = ctl_arg_string(args, "token", NULL, &bad)
				     ?: ctl_arg_string(args, "key", NULL, &bad);
	struct change *ch;
	char peer[128];

	machine.witness = ctl_arg_bool(args, "witness", &bad);
	machine.no_vote = ctl_arg_bool(args, "no_vote", &bad);
	if (machine.witness && machine.no_vote) {
		ctl_fail(r, CTL_USAGE, "use only one of them",
			 "join: --witness and --no-vote are mutually exclusive");
		return;
	}
	if (bad || !addr || (!secret && !n->conf.insecure)) {
		ctl_fail(r, CTL_USAGE, "usage: netctl join ADDR[:PORT] --token-file FILE",
			 "join: an address and a token or key are required");
		return;
	}
	if (refuse_other_cluster(n, r, addr, secret) || reply_if_member(n, r, args))
		return;
	if (port)
		snprintf(peer, sizeof(peer), strchr(addr, ':') ? "[%.100s]:%d" : "%.100s:%d", addr,
			 (int)port);
	else
		snprintf(peer, sizeof(peer), "%.120s", addr);
	ch = change_new(n, r);
	if (ch)
		member_join(n->member, &machine, peer, secret, changed, ch);
}

/*
 * Leaving terminates the applications on this node. To prevent accidents, fail the request and return true
 * if there are any.
 */
static bool refuse_leave_with_apps(struct netd *n, struct ctl_request *r)
{
	const struct kddm_object *obj;
	struct app_value v;

	kddm_for_each(n->sets.apps, obj)
	{
		object_read(obj, &v, sizeof(v));
		if (v.node != member_self(n->member))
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
};

static void begin_leave(struct netd *n, struct ctl_request *r, uint32_t node, const char *name, bool force)
{
	struct change *ch = change_new(n, r);

	if (!ch)
		return;
	snprintf(ch->left, sizeof(ch->left), "%s", name ?: member_self_name(n->member));
	if (!*ch->left) /* the node is still joining and has no name yet */
		strcpy(ch->left, "-");
	member_leave(n->member, node == member_self(n->member) ? 0 : node, force, changed, ch);
}

/* Leaving would break the connections that this node relays between applications on other nodes. */
static void on_relays_listed(void *arg, json_t *list)
{
	_free_ struct leave_check *c = arg;
	json_t *o, *relayed = NULL;
	size_t i;

	json_array_foreach(list, i, o) relayed = *field_text(o, "via") ? o : relayed;
	if (relayed)
		ctl_fail(c->request, CTL_FAILED,
			 "let the applications reconnect, or use --force to break the connections",
			 "%s relays connections, such as that of %s to %s; see `netctl streams`",
			 field_text(relayed, "via"), field_text(relayed, "app"),
			 field_text(relayed, "peer_app"));
	else
		begin_leave(c->netd, c->request, 0, NULL, false);
	json_decref(list);
}

static void cmd_leave(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	bool bad = false;
	const char *name = ctl_arg_string(args, "node", NULL, &bad);
	bool force = ctl_arg_bool(args, "force", &bad);
	const struct node_info *info = NULL;
	uint32_t node;

	if (bad) {
		ctl_fail(r, CTL_USAGE, "usage: netctl leave [NODE] [--force]", "leave: bad arguments");
		return;
	}
	node = name ? member_find(n->member, name) : member_self(n->member);
	if (name)
		info = nodes_by_name(kddm_set_by_id(n->kddm, NODES_TYPE_ID), name);
	if (info && info->state == NODE_LEFT) {
		ctl_ok(r, json_pack("[{s:b, s:s}]", "changed", 0, "node", name));
		return;
	}
	if (!node && name) {
		ctl_fail(r, CTL_FAILED, "`netctl nodes` lists the nodes", "there is no node '%s'", name);
		return;
	}
	if (!force && (volumes_refuse_leave(n, r, node) || services_refuse_leave(n, r, node)))
		return;
	if (!node || node != member_self(n->member) || force) {
		begin_leave(n, r, node, name, force);
	} else if (!refuse_leave_with_apps(n, r)) {
		struct leave_check *c = must(malloc(sizeof(*c)));

		*c = (struct leave_check){n, r};
		held_list(n, node, on_relays_listed, c);
	}
}

/* ---- recover ---- */

static void recovered(void *arg, const struct member_error *error, json_t *given_up, json_t *rejoining)
{
	struct change *ch = arg;

	if (error)
		ctl_fail(ch->r, error->code, error->remedy, "%s", error->text);
	else
		ctl_ok(ch->r, json_pack("[{s:b, s:s, s:O, s:O}]", "changed", 1, "node",
					member_self_name(ch->n->member), "given_up", given_up, "rejoining",
					rejoining));
	free(ch);
}

static void cmd_recover(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	bool bad = false, force = ctl_arg_bool(args, "force", &bad);
	struct change *ch;

	if (bad) {
		ctl_fail(r, CTL_USAGE, "usage: netctl recover [--force]", "recover: bad arguments");
		return;
	}
	ch = change_new(n, r);
	if (ch)
		member_recover(n->member, force, recovered, ch);
}

/* ---- set ---- */

static const struct member_setting *setting_named(const char *key)
{
	const struct member_setting *s;

	for (size_t i = 0; key && (s = member_setting(i)); i++)
		if (!strcmp(s->key, key))
			return s;
	return NULL;
}

static json_t *value_json(const struct member_setting *s, unsigned long value)
{
	return s->words ? json_string(s->words[value]) : json_integer((json_int_t)value);
}

static json_t *setting_json(struct netd *n, const struct member_setting *s)
{
	return json_pack("{s:s, s:o, s:o, s:s}", "key", s->key, "value",
			 value_json(s, member_setting_uint(n->member, s->key)), "default",
			 value_json(s, s->fallback), "text", s->help);
}

struct setting_change {
	struct netd *n;
	struct ctl_request *r;
	const struct member_setting *s;
};

static void setting_done(void *arg, const struct member_error *error)
{
	struct setting_change *c = arg;
	json_t *o;

	if (error) {
		ctl_fail(c->r, error->code, error->remedy, "%s", error->text);
	} else {
		o = setting_json(c->n, c->s);
		json_object_set_new(o, "changed", json_true());
		ctl_ok(c->r, json_pack("[o]", o));
	}
	free(c);
}

/* Check that a source port block fits into this node's ephemeral port range. Otherwise fail the request. */
static bool block_fits(struct ctl_request *r, const char *key, const char *value)
{
	uint16_t low, high;

	source_range(&low, &high);
	if (strcmp(key, "source_block") || strtoul(value, NULL, 10) <= high - low + 1ul)
		return true;
	ctl_fail(r, CTL_FAILED,
		 "choose a smaller block size, or widen net.ipv4.ip_local_port_range on all nodes",
		 "a block of %s source ports is larger than this node's ephemeral port range, %u to %u",
		 value, low, high);
	return false;
}

static bool setting_is(struct netd *n, const struct member_setting *s, const char *value)
{
	unsigned int number = member_setting_uint(n->member, s->key);
	char now[16];

	snprintf(now, sizeof(now), "%u", number);
	return !strcmp(s->words ? s->words[number] : now, value);
}

/* Validate the arguments of `set`. Returns NULL after failing the request. */
static const struct member_setting *parse_set(struct netd *n, struct ctl_request *r, json_t *args,
					      const char **value)
{
	bool bad = false;
	const char *key = ctl_arg_string(args, "key", NULL, &bad);
	const struct member_setting *s = setting_named(key);

	*value = ctl_arg_string(args, "value", NULL, &bad);
	if (bad || !key || !*value)
		ctl_fail(r, CTL_USAGE, "usage: netctl set KEY VALUE", "set: bad arguments");
	else if (!s)
		ctl_fail(r, CTL_FAILED, "`netctl set` lists the settings", "there is no setting '%s'", key);
	else if (setting_is(n, s, *value))
		return s;
	else if (!block_fits(r, key, *value))
		return NULL;
	else if (member_setting_check(key, *value))
		ctl_fail(r, CTL_USAGE, "`netctl set` lists the settings", "%s %s, not \"%s\"", key,
			 member_setting_check(key, *value), *value);
	else
		return s;
	return NULL;
}

static void cmd_set_check(void *arg, struct ctl_request *r, json_t *args)
{
	const char *value;

	if (parse_set(arg, r, args, &value))
		ctl_ok(r, NULL);
}

static void cmd_set(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const char *value;
	const struct member_setting *s = parse_set(n, r, args, &value);
	struct setting_change *c;
	json_t *o;

	if (!s)
		return;
	if (setting_is(n, s, value)) {
		o = setting_json(n, s);
		json_object_set_new(o, "changed", json_false());
		ctl_ok(r, json_pack("[o]", o));
		return;
	}
	c = calloc(1, sizeof(*c));
	if (!c) {
		ctl_fail(r, CTL_FAILED, "free some memory", "out of memory");
		return;
	}
	*c = (struct setting_change){n, r, s};
	member_conf_set(n->member, s->key, value, setting_done, c);
}

static void cmd_settings(void *arg, struct ctl_request *r, json_t *args)
{
	const struct member_setting *s;
	json_t *list = json_array();

	for (size_t i = 0; (s = member_setting(i)); i++)
		json_array_append_new(list, setting_json(arg, s));
	ctl_ok(r, list);
}

/* ---- token ---- */

static void cmd_token(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	bool bad = false;
	int64_t ttl = ctl_arg_int(args, "ttl_s", TOKEN_TTL_S, 1, TOKEN_TTL_MAX_S, &bad);
	char token[1024];
	int s;

	if (bad) {
		ctl_fail(r, CTL_USAGE, "give 1s to 30d with --ttl", "the token lifetime is out of range");
		return;
	}
	s = member_token(n->member, ttl, token, sizeof(token));
	if (s == -ENOTSUP)
		ctl_fail(r, CTL_FAILED, "join without a token, or start netd without --insecure",
			 "an insecure cluster does not use tokens");
	else if (s < 0)
		ctl_fail_status(r, s, "token");
	else
		ctl_ok(r, json_pack("[{s:s, s:o}]", "token", token, "expires",
				    ctl_time(realtime_ms() + ttl * 1000)));
}

/* ---- nodes ---- */

static json_t *address_text(const struct node_info *info)
{
	static const unsigned char none[sizeof(info->ipv6)];
	char text[INET6_ADDRSTRLEN];

	if (info->ipv4)
		inet_ntop(AF_INET, &info->ipv4, text, sizeof(text));
	else if (memcmp(info->ipv6, none, sizeof(none)))
		inet_ntop(AF_INET6, info->ipv6, text, sizeof(text));
	else
		return json_null();
	return json_string(text);
}

struct node_list {
	struct netd *n;
	const char *transport;
	bool secure;
	json_t *list;
};

static void add_node(void *arg, const struct member_node *node)
{
	struct node_list *l = arg;
	const struct node_info *info = node->info;
	const struct kddm_object *obj =
		kddm_find(kddm_set_by_id(l->n->kddm, NODES_TYPE_ID), &info->number, sizeof(info->number));
	char incarnation[24];
	json_t *o;

	snprintf(incarnation, sizeof(incarnation), "%016llx", (unsigned long long)info->incarnation);
	o = json_pack("{s:s, s:i, s:s, s:b, s:s, s:s, s:s, s:I, s:o, s:s}", "node", info->name, "id",
		      (int)info->number, "role", node->role, "leader", node->leader, "state",
		      nodes_state_name(info->state), "incarnation", incarnation, "transport", l->transport,
		      "epoch", (json_int_t)(obj ? obj->epoch : 0), "addr", address_text(info), "peer_addr",
		      info->address);
	json_object_set_new(o, "witness", json_boolean(info->flags & NODE_WITNESS));
	json_object_set_new(o, "no_vote", json_boolean(member_never_votes(info->raft_id)));
	json_object_set_new(o, "level", json_integer(member_level(l->n->member, info->number)));
	json_object_set_new(o, "serving", json_boolean(info->flags & NODE_SERVES));
	json_object_set_new(o, "suspect", node->suspect < 0 ? json_null() : json_boolean(node->suspect));
	json_object_set_new(o, "away", json_boolean(info->flags & NODE_AWAY));
	json_object_set_new(o, "drained", json_boolean(member_drained(l->n->member, info->number)));
	json_object_set_new(o, "self", json_boolean(info->number == member_self(l->n->member)));
	json_object_set_new(o, "secure", json_boolean(l->secure));
	json_object_set_new(o, "lease_left_ms",
			    node->lease_left_ms ? json_integer(node->lease_left_ms) : json_null());
	json_object_set_new(o, "latency_us",
			    node->latency_us >= 0 ? json_integer(node->latency_us) : json_null());
	json_object_set_new(o, "applied", node->applied ? json_integer(node->applied) : json_null());
	ctl_time_set(o, "since", info->changed_ms);
	json_array_append_new(l->list, o);
}

static json_t *nodes_json(struct netd *n)
{
	struct node_list l = {.n = n, .list = json_array()};
	struct member_cluster c;

	member_cluster(n->member, &c);
	l.transport = c.transport ?: "";
	l.secure = !c.insecure;
	member_each(n->member, add_node, &l);
	return l.list;
}

/* Fill the null fields of the local rows from the leader's rows. */
static void fill_gaps(json_t *ours, json_t *theirs)
{
	size_t i, k;
	json_t *a, *b, *value;
	const char *key;

	json_array_foreach(ours, i, a)
	{
		json_array_foreach(theirs, k, b)
		{
			if (field_int(a, "id") != field_int(b, "id"))
				continue;
			json_object_foreach(a, key, value) if (json_is_null(value) && json_object_get(b, key))
				json_object_set(a, key, json_object_get(b, key));
		}
	}
}

static void on_leader_reply(void *arg, int status, json_t *answer)
{
	struct change *ch = arg;
	json_t *ours = nodes_json(ch->n);

	if (status == 0)
		fill_gaps(ours, json_object_get(answer, "nodes"));
	ctl_ok(ch->r, ours);
	free(ch);
}

static void cmd_nodes(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	struct member_cluster c;
	struct change *ch;
	json_t *request;

	member_cluster(n->member, &c);
	if (!c.leader || member_is_leader(n->member)) {
		ctl_ok(r, nodes_json(n));
		return;
	}
	ch = change_new(n, r);
	if (!ch)
		return;
	request = json_object();
	peer_call(n->peers, c.leader, "nodes", request, LEADER_MS, on_leader_reply, ch);
	json_decref(request);
}

static void peer_nodes(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	peer_call_answer(call, json_pack("{s:o}", "nodes", nodes_json(arg)));
}

/* ---- sets, status, version ---- */

static void cmd_sets(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	json_t *list = json_array();
	struct kddm_set *set;
	uint16_t id = 0;

	while ((set = kddm_set_at(n->kddm, &id))) {
		const struct kddm_type *type = kddm_set_type(set);
		const struct kddm_object *obj;
		uint64_t bytes = 0, version = 0;

		kddm_for_each(set, obj)
		{
			bytes += obj->key_len + obj->value_len;
			version = obj->version > version ? obj->version : version;
		}
		json_array_append_new(list,
				      json_pack("{s:s, s:i, s:I, s:I, s:I}", "set", type->name, "id",
						(int)type->id, "objects", (json_int_t)kddm_count(set),
						"bytes", (json_int_t)bytes, "version", (json_int_t)version));
	}
	ctl_ok(r, list);
}

static void cmd_status(void *arg, struct ctl_request *r, json_t *args)
{
	ctl_ok(r, ctl_status_object(arg));
}

static void cmd_version(void *arg, struct ctl_request *r, json_t *args)
{
	struct utsname u;

	uname(&u);
	ctl_ok(r, json_pack("{s:s, s:s, s:i, s:s}", "program", "netd", "version", SSI_VERSION, "protocol",
			    SSI_CTL_PROTOCOL, "kernel", u.release));
}

/* ---- live events ---- */

static void node_event(struct netd *n, const struct kddm_object *obj)
{
	const struct node_info *info =
		nodes_get(kddm_set_by_id(n->kddm, NODES_TYPE_ID), *(const uint32_t *)obj->key);

	if (info && n->ctl)
		ctl_publish(n->ctl, "node",
			    json_pack("{s:s, s:i, s:s}", "node", info->name, "id", (int)info->number, "state",
				      nodes_state_name(info->state)));
}

static void node_inserted(void *arg, const struct kddm_object *obj)
{
	node_event(arg, obj);
}

static void node_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	const struct node_info *was = old->value, *is = obj->value;

	if (was->state != is->state || was->incarnation != is->incarnation)
		node_event(arg, obj);
}

static const struct kddm_linker node_linker = {
	.insert = node_inserted,
	.update = node_updated,
};

int ctl_cluster_start(struct netd *n)
{
	int r;

	ctl_register(n->ctl, "init", CTL_ROOT, cmd_init, n);
	ctl_register(n->ctl, "join", CTL_ROOT, cmd_join, n);
	ctl_register(n->ctl, "leave", CTL_ROOT | CTL_MEMBER, cmd_leave, n);
	ctl_register(n->ctl, "recover", CTL_ROOT | CTL_MEMBER, cmd_recover, n);
	ctl_register(n->ctl, "set", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, cmd_set, n);
	ctl_register(n->ctl, "set-check", CTL_ROOT | CTL_MEMBER | CTL_OFTEN, cmd_set_check, n);
	ctl_register(n->ctl, "settings", CTL_MEMBER, cmd_settings, n);
	ctl_register(n->ctl, "token", CTL_ROOT | CTL_QUORUM, cmd_token, n);
	ctl_register(n->ctl, "nodes", CTL_MEMBER, cmd_nodes, n);
	ctl_register(n->ctl, "sets", CTL_MEMBER, cmd_sets, n);
	ctl_register(n->ctl, "status", 0, cmd_status, n);
	ctl_register(n->ctl, "version", 0, cmd_version, n);
	r = peer_handle(n->peers, "nodes", peer_nodes, n);
	if (r == 0)
		r = kddm_link(kddm_set_by_id(n->kddm, NODES_TYPE_ID), &node_linker, n);
	return r;
}
