// SPDX-License-Identifier: GPL-2.0
/*
 * The commands vip-add and vip-del. vip-add first asks every live node whether it can expose the VIP,
 * and writes the entry only if all can, so a VIP is never half configured. A struct request lives until its
 * reply is sent.
 */
#include "vips_list.h"

#include <netinet/in.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "userland/lib/proto/messages/network.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/datapath/director/director.h"
#include "userland/netd/datapath/director/director_entries.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/datapath/routed/routed.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/system/net/mac.h"
#include "userland/netd/membership/member.h"
#include "vips_publish.h"
#include "userland/netd/datapath/tunnel/tunnel_path.h"
#include "userland/netd/membership/state/member_level.h"
#include "vips_segment.h"

#include <ssi/dip_steer.h>

#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/tables/engine/kddm_note.h"

#define EXPOSE_MS   30000 /* wait for a node to expose the VIP once its data path has loaded */
#define APPLIED_MS  5000
#define TURNS_MS    300000 /* nodes attach XDP one at a time; see vips_xdp.c */
#define TURN_MS	    500
#define ANNOUNCE_MS 3000  /* wait for a node to announce the VIP */
#define HOOKS_MS    70000 /* wait for the director's takeover hooks */
#define SETTLE_MS   1500  /* wait for a node to recover from a failure to expose the VIP */
#define FREEZES_MS  60000 /* wait for a moment in which no migration is past its freeze */
#define POLL_MS	    10

struct request {
	struct datapath *dp;
	struct ctl_request *ctl;
	struct vip_key key;
	struct vip_record value;
	bool add;
	bool check; /* vip-add-check: reply where vip-add would write the entry */
	bool force; /* skip duplicate address detection */
	bool changed;
	bool client_gone;
	bool proposed;	   /* this request has set value.onlink */
	uint64_t version;  /* version of the entry whose mode or data path changes; 0 for a new VIP */
	bool turns;	   /* nodes are attaching XDP in turn, so an unreachable node will return */
	uint64_t began_ms; /* uv_now() when vip-add began to wait for the nodes to expose the VIP */
	uint64_t load_ms;  /* the part of that wait in which a node was loading its data path */
	uint64_t until_ms; /* uv_now() at which vip-add stops waiting for migrations */
	uv_timer_t again;
	struct vip_publication publish;
	bool is_unchanged; /* the VIP exists with these parameters, and may only publish more */
};

static struct ipaddr key_addr(const struct vip_key *key)
{
	return ipaddr_of(key->family, key->addr);
}

/*
 * Derives a locally administered unicast MAC from the address and the cluster ID. It is stable, so
 * neighbour caches stay valid.
 */
static void default_mac(struct datapath *dp, const struct ipaddr *addr, uint8_t mac[6])
{
	union dip_addr a = ipaddr_dip(addr);
	struct member_cluster_status cluster;
	uint64_t h = addr->family == DIP_INET ? a.a4 : a.a64[0] ^ dip_hash64(a.a64[1]);

	member_get_cluster_status(dp->netd->member, &cluster);
	for (const char *c = cluster.id; *c; c++)
		h = dip_hash64(h ^ (uint8_t)*c);
	h = dip_hash64(h);
	memcpy(mac, &h, 6);
	mac[0] = (mac[0] & 0xfc) | 0x02;
}

static void on_disconnect(void *arg)
{
	struct request *r = arg;

	r->client_gone = true;
}

static struct request *request_new(struct datapath *dp, struct ctl_request *ctl)
{
	struct request *r = must(calloc(1, sizeof(*r)));

	r->dp = dp;
	r->ctl = ctl;
	ctl_set_disconnect_callback(ctl, on_disconnect, r);
	return r;
}

/* ---- completing a request ---- */
static void answer_added(struct request *r);

static void request_closed(uv_handle_t *timer)
{
	struct request *r = timer->data;

	datapath_unref(r->dp);
	free(r);
}

static void on_poll(uv_timer_t *timer)
{
	struct request *r = timer->data;

	if (!datapath_state_stopped(r->dp->state)) {
		answer_added(r);
		return;
	}
	ctl_fail(r->ctl, CTL_FAILED, REMEDY_NETD_STOPS, "netd is stopping");
	uv_close((uv_handle_t *)timer, request_closed);
}

/* Returns true if a node is still waiting for its XDP turn, in which its link may go down briefly. */
static bool any_turn_pending(struct request *r, json_t *answers)
{
	json_t *answer, *item;
	const char *node;
	bool away = false;
	size_t i;

	json_object_foreach(answers, node, answer)
	{
		const struct vip_state_reply reply = DECODE(vip_state_reply, answer);

		away |= reply.error.text != nullptr;
		json_array_foreach(reply.vips, i, item)
		{
			if (!field_true(item, "waits"))
				continue;
			r->turns = true;
			return true;
		}
	}
	return r->turns && away;
}

static uint64_t waited_ms(const struct request *r)
{
	return uv_now(r->dp->netd->loop) - r->began_ms - r->load_ms;
}

/* The time for which a node loads its data path does not count against the other time limits. */
static void discount_loading(struct request *r, json_t *answers)
{
	const char *node;
	json_t *answer;

	json_object_foreach(answers, node, answer)
	{
		if (DECODE(vip_state_reply, answer).loading)
			r->load_ms = MIN(r->load_ms + waited_ms(r), DATAPATH_LOAD_MS);
	}
}

enum exposure { EXPOSED, EXPOSURE_FAILED, EXPOSURE_PENDING };

/*
 * Summarizes the nodes' states in `o`. A node that does not respond is waited for only if the request
 * changed something, so that a configuration can be applied again while a node is down.
 */
static enum exposure exposure_of(const struct request *r, json_t *answers, json_t *o)
{
	enum exposure all = EXPOSED;
	json_t *node;
	size_t i;

	json_array_foreach(json_object_get(o, "nodes"), i, node)
	{
		const char *state = field_string(node, "state");
		const char *name = field_string(node, "node");
		bool unanswered = json_object_get(json_object_get(answers, name), "error");

		if (unanswered && !r->changed)
			continue;
		if (unanswered || !strcmp(state, VIP_NOT_YET) || !strcmp(state, VIP_STARTING))
			return EXPOSURE_PENDING;
		if (strcmp(state, "up"))
			all = EXPOSURE_FAILED;
	}
	return all;
}

/* Returns why clients cannot rely on the VIP, or NULL if they can. */
static const char *problem_of(const struct request *r, enum exposure exposure)
{
	const struct vip *v = vips_find_by_index(r->dp, r->value.index);

	if (exposure != EXPOSED)
		return "it is not exposed on all nodes";
	if (r->changed && v && director_fault_makes_vip_unreachable(r->dp, v))
		return "it has no director, or a takeover hook failed";
	if (r->changed && v && routed_is_unannounced(r->dp, v))
		return "no node announces it";
	return nullptr;
}

static void done_answered(void *arg, json_t *answers)
{
	static const uint64_t patience_ms[] = {[EXPOSURE_FAILED] = SETTLE_MS, [EXPOSURE_PENDING] = EXPOSE_MS};
	struct request *r = arg;
	json_t *o = vip_to_json(r->dp, &r->key, &r->value, answers);
	enum exposure exposure = exposure_of(r, answers, o);
	bool turns = any_turn_pending(r, answers);

	discount_loading(r, answers);
	if (waited_ms(r) < (turns ? TURNS_MS : patience_ms[exposure])) {
		uv_timer_start(&r->again, on_poll, turns ? TURN_MS : 10 * POLL_MS, 0);
		json_decref(o);
		return;
	}
	json_object_set_new(o, "changed", json_boolean(r->changed));
	if (problem_of(r, exposure))
		json_object_set_new(o, "problem", json_string(problem_of(r, exposure)));
	ctl_reply_ok(r->ctl, json_pack("[o]", o));
	uv_close((uv_handle_t *)&r->again, request_closed);
}

/* Returns true if the reply should wait until the VIP has a director or a route. */
static bool announcement_is_pending(const struct request *r)
{
	const struct vip *v = vips_find_by_index(r->dp, r->value.index);

	if (v && routed_is_unannounced(r->dp, v))
		return waited_ms(r) < ANNOUNCE_MS;
	if (!v || !director_selection_is_pending(r->dp, v))
		return false;
	/* A VIP that this node cannot expose may never get a director, so wait only briefly. */
	if (!v->exposed && director_fault_makes_vip_unreachable(r->dp, v))
		return waited_ms(r) < ANNOUNCE_MS;
	return waited_ms(r) < HOOKS_MS;
}

static void answer_added(struct request *r)
{
	json_t *req;

	if (!r->began_ms) {
		r->began_ms = uv_now(r->dp->netd->loop);
		uv_timer_init(r->dp->netd->loop, &r->again);
		r->again.data = r;
		r->dp->handles++;
	}
	if (announcement_is_pending(r)) {
		uv_timer_start(&r->again, on_poll, POLL_MS, 0);
		return;
	}
	req = json_object();
	datapath_ask(r->dp, 0, "vip-state", req, VIP_STATE_MS, done_answered, r);
	json_decref(req);
}

static void on_published(void *arg, int status);

static void applied(void *arg, int status)
{
	struct request *r = arg;

	/* A concurrent vip-add may have written records without this VIP, which all nodes know by now. */
	if (r->add && vips_publish_has_names(&r->publish)) {
		r->is_unchanged = true;
		vips_publish_write(r->dp->netd, &r->key, &r->publish, on_published, r);
		return;
	}
	if (r->add) {
		answer_added(r);
		return;
	}
	ctl_reply_ok(r->ctl, json_pack("[{ss,sb}]", "addr", vip_address_text(&r->key), "changed", 1));
	free(r);
}

/* Two nodes may have chosen the same index concurrently. The later entry is removed. */
static bool lost_index(const struct request *r)
{
	const struct kddm_object *mine = kddm_find_object(r->dp->netd->sets.vips, &r->key, sizeof(r->key)),
				 *obj;
	struct vip_record v;

	kddm_for_each(r->dp->netd->sets.vips, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (mine && obj != mine && v.index == r->value.index && obj->version < mine->version)
			return true;
	}
	return false;
}

static void roll_back(struct request *r)
{
	struct kddm_batch *b = kddm_batch_new(r->dp->netd->kddm, true);

	if (!kddm_remove(b, r->dp->netd->sets.vips, &r->key, sizeof(r->key), KDDM_ANY))
		kddm_batch_submit(b, nullptr, nullptr);
	else
		kddm_batch_free(b);
	ctl_fail(r->ctl, KIND_BUSY, "try again", "another VIP was added at the same time");
	free(r);
}

static void committed(void *arg, const struct kddm_batch_result *res)
{
	struct request *r = arg;

	if (res->status) {
		ctl_reply_table_write_error(r->ctl, res->status,
					    r->add ? "the VIP was not added" : "the VIP was not removed");
		free(r);
		return;
	}
	for (size_t i = 0; i < res->n_ops; i++) {
		if (!res->op[i])
			continue;
		ctl_fail(r->ctl, CTL_FAILED, "check `netctl vips` and try again",
			 "%s was changed concurrently by another command", vip_address_text(&r->key));
		free(r);
		return;
	}
	if (r->add && lost_index(r)) {
		roll_back(r);
		return;
	}
	r->changed = true;
	kddm_wait_applied_on_nodes(r->dp->netd->kddm, res->index, nullptr, 0, APPLIED_MS, applied, r);
}

/* ---- adding ---- */
static int free_index(struct datapath *dp)
{
	const struct kddm_object *obj;
	uint32_t used = 0;
	struct vip_record v;

	kddm_for_each(dp->netd->sets.vips, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		used |= 1u << v.index;
	}
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (!(used & 1u << i))
			return i;
	return -ENOSPC;
}

static void add_submit(struct request *r)
{
	struct kddm_batch *b = kddm_batch_new(r->dp->netd->kddm, true);
	int index = r->version ? r->value.index : free_index(r->dp), err;

	if (index < 0) {
		ctl_fail(r->ctl, CTL_FAILED, "remove one with `netctl vip del`",
			 "the cluster already has the maximum of %d VIPs", DATAPATH_VIPS);
		kddm_batch_free(b);
		free(r);
		return;
	}
	r->value.index = index;
	if (!r->version)
		r->value.since_ms = realtime_ms();
	err = director_require_of_old_nodes(r->dp, b, &r->value);
	if (err >= 0)
		err = kddm_put(b, r->dp->netd->sets.vips, &r->key, sizeof(r->key), &r->value,
			       sizeof(r->value), r->version ?: KDDM_ABSENT);
	if (err) {
		ctl_reply_table_write_error(r->ctl, err, "the VIP was not added");
		kddm_batch_free(b);
		free(r);
		return;
	}
	kddm_batch_set_note(b, ctl_request_note(r->ctl));
	kddm_batch_submit(b, committed, r);
}

static void on_published(void *arg, int status)
{
	struct request *r = arg;

	r->changed |= status > 0;
	if (status < 0) {
		ctl_reply_table_write_error(r->ctl, status,
					    r->is_unchanged ? "the publication was not changed"
							    : "the VIP was not added or changed");
		free(r);
	} else if (r->is_unchanged) {
		answer_added(r);
	} else {
		add_submit(r);
	}
}

static bool has_frozen_migration(const struct datapath *dp)
{
	const struct kddm_object *obj;
	struct migration_record m;

	kddm_for_each(dp->netd->sets.moves, obj)
	{
		tables_copy_value_zero_padded(obj, &m, sizeof(m));
		if (m.still_ms)
			return true;
	}
	return false;
}

static void add_between_freezes(struct request *r);

static void on_freeze_poll(void *arg)
{
	struct request *r = arg;
	struct datapath *dp = r->dp;

	if (datapath_state_stopped(dp->state)) {
		ctl_fail(r->ctl, CTL_FAILED, REMEDY_NETD_STOPS, "netd is stopping");
		free(r);
	} else if (r->client_gone) {
		ctl_fail(r->ctl, CTL_FAILED, "try again", "the command was interrupted");
		free(r);
	} else {
		add_between_freezes(r);
	}
	datapath_unref(dp);
}

/*
 * A migration transfers only the ports that it has put on hold, and notices a further claim only until its dump ends. A
 * later claim on a new VIP could remain on the node that loses the application.
 */
static void add_between_freezes(struct request *r)
{
	uv_loop_t *loop = r->dp->netd->loop;

	r->until_ms = r->until_ms ?: uv_now(loop) + FREEZES_MS;
	if (r->version && !vips_publish_has_names(&r->publish)) {
		add_submit(r);
	} else if (!has_frozen_migration(r->dp)) {
		vips_publish_write(r->dp->netd, &r->key, &r->publish, on_published, r);
	} else if (uv_now(loop) < r->until_ms) {
		r->dp->handles++;
		deferred_call_schedule(loop, POLL_MS, on_freeze_poll, r);
	} else {
		ctl_fail(r->ctl, KIND_BUSY, "wait until `netctl moves` shows no migration, then try again",
			 "the VIP was not added, because an application is frozen for a migration");
		free(r);
	}
}

/* Returns true if the nodes can run the VIP in director mode. Otherwise it has sent an error reply. */
static bool director_supported(struct request *r, json_t *answers)
{
	const char *node;
	bool near = r->value.mode >= VIP_TUNNEL;
	json_t *answer;

	json_object_foreach(answers, node, answer) near |= DECODE(vip_check_reply, answer).far == MAYBE_FALSE;
	/* If the candidates are on several segments, only a node in the subnet shows which has the VIP. */
	if (r->proposed && vips_segment_has_place(answers, "candidate"))
		near = vips_segment_has_place(answers, "subnet");
	if (!near)
		ctl_fail(r->ctl, CTL_FAILED,
			 "choose an address in a node's subnet, or name the interfaces on its segment with "
			 "`dev NODE:IF,...`; an address that is routed to the nodes needs --mode tunnel or "
			 "routed",
			 "no node has an interface in the subnet of %s", vip_address_text(&r->key));
	return near;
}

/* Returns false after sending an error reply. A VIP that keeps its mode is exposed no more than before. */
static bool tunnel_is_safe(struct request *r, json_t *answers)
{
	const struct ipaddr addr = key_addr(&r->key);
	const struct vip *v = vips_find_by_address(r->dp, &addr);
	const char *node;
	json_t *answer;

	if (r->version && v && v->value.mode == r->value.mode)
		return true;
	json_object_foreach(answers, node, answer)
	{
		if (!DECODE(vip_check_reply, answer).lacks_esp)
			continue;
		ctl_fail(r->ctl, CTL_FAILED, TUNNEL_ESP_REMEDY,
			 "node %s: the tunnel for %s would leave the clients' network, and the kernel has no "
			 "ESP to encrypt it",
			 node, vip_address_text(&r->key));
		return false;
	}
	return true;
}

static void check_passed(struct request *r)
{
	ctl_reply_ok(r->ctl, nullptr);
	free(r);
}

static void ask_nodes(struct request *r);

/* Returns true if the nodes outside the VIP's subnet are being asked again. */
static bool try_onlink(struct request *r, json_t *answers)
{
	if (r->proposed && !vips_segment_has_place(answers, "onlink"))
		r->value.onlink = false; /* all candidates are behind a router */
	if (r->proposed || !vips_segment_propose(answers, &r->value))
		return false;
	r->proposed = true;
	ask_nodes(r);
	return true;
}

static void add_checked(void *arg, json_t *answers)
{
	struct request *r = arg;
	const char *node;
	json_t *answer;

	if (try_onlink(r, answers))
		return;
	json_object_foreach(answers, node, answer)
	{
		const struct error_reply error = DECODE(error_reply, answer);

		if (!error.text)
			continue;
		ctl_fail(r->ctl, CTL_FAILED, error.remedy, "node %s: %s", node, error.text);
		free(r);
		return;
	}
	if (r->value.mode >= VIP_FRONT && (!director_supported(r, answers) || !tunnel_is_safe(r, answers)))
		free(r);
	else if (r->check)
		check_passed(r);
	else
		add_between_freezes(r);
}

/*
 * Compares the request with an existing VIP. Returns 0 if there is none or only the mode or data path
 * differs (r->version is then set), 1 if it is identical, and 2 if other parameters differ. Parameters
 * missing from `args` keep their values.
 */
static int compare_existing(struct request *r, const struct vip_add_arguments *args)
{
	const struct kddm_object *obj = kddm_find_object(r->dp->netd->sets.vips, &r->key, sizeof(r->key));
	struct vip_record was, is;

	if (!obj)
		return 0;
	if (r->check && args->deleted) {
		r->force = true; /* the cluster still answers for the address */
		return 0;
	}
	tables_copy_value_zero_padded(obj, &was, sizeof(was));
	if (was.prefix != r->value.prefix || (*r->value.devs && strcmp(was.devs, r->value.devs)) ||
	    (args->mac && args->mac[0] && memcmp(was.mac, r->value.mac, 6)))
		return 2;
	is = was;
	if (args->mode)
		is.mode = r->value.mode;
	if (args->datapath)
		is.datapath = r->value.datapath;
	/* The new mode may begin to use the tunnel. COMPAT(0.6): its netd drops a VIP in which this field changes. */
	if (is.mode != was.mode && member_all_have_feature_level(r->dp->netd->member, LEVEL_0_7))
		is.requires_esp = true;
	r->value = is;
	if (is.mode == was.mode && is.datapath == was.datapath)
		return 1;
	r->version = obj->version;
	r->force = true; /* the cluster itself has the address, so do not probe */
	return 0;
}

static bool dev_wellformed(const char *devs)
{
	return strlen(devs) < sizeof(((struct vip_record *)0)->devs) && !strpbrk(devs, " /\t\n\"");
}

/* Checks that all nodes named in `devs` exist. */
static bool dev_nodes_known(struct datapath *dp, const char *devs, char unknown[NODES_NAME_SIZE])
{
	struct kddm_set *nodes = kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID);

	for (const char *at = devs; *at;) {
		size_t len = strcspn(at, ","), name = strcspn(at, ":,");

		if (name < len) {
			snprintf(unknown, NODES_NAME_SIZE, "%.*s", (int)name, at);
			if (!nodes_find_by_name(nodes, unknown))
				return false;
		}
		at += len + (at[len] == ',');
	}
	return true;
}

/* Returns the node that has this address. Failed nodes count, because they return with their address. */
static const char *node_of_addr(struct datapath *dp, const struct ipaddr *addr)
{
	const struct kddm_object *obj;

	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;
		const void *own = addr->family == DIP_INET ? (const void *)&info->ipv4 : info->ipv6;

		if (info->state != NODE_LEFT && !memcmp(own, addr->addr, ipaddr_len(addr)))
			return info->name;
	}
	return nullptr;
}

static bool parse_addr(struct ctl_request *ctl, const char *text, struct vip_key *key)
{
	struct ipaddr addr;

	if (!text || !ipaddr_parse(text, &addr)) {
		ctl_fail(ctl, CTL_USAGE, "use ADDR/LEN, for example 10.0.0.100/24 or fd00::100/64",
			 "%s is not an IP address", text ? text : "that");
		return false;
	}
	*key = (struct vip_key){.family = addr.family};
	memcpy(key->addr, addr.addr, sizeof(key->addr));
	return true;
}

/* Validates everything that needs no query to other nodes. Returns false after sending an error reply. */
static bool parse_add(struct request *r, const struct vip_add_arguments *args)
{
	const char *dev = args->dev ?: "", *mode = args->mode ?: "auto", *mac = args->mac ?: "";
	const char *datapath = args->datapath ?: "ebpf";
	char unknown[NODES_NAME_SIZE];
	struct ipaddr addr;
	int64_t prefix;

	r->force = args->force;
	if (!parse_addr(r->ctl, args->addr, &r->key))
		return false;
	addr = key_addr(&r->key);
	prefix = args->prefix ?: ipaddr_bits(&addr);
	if (prefix > ipaddr_bits(&addr))
		ctl_fail(r->ctl, CTL_USAGE, "use ADDR/LEN with LEN from 1 to 32, or up to 128 for IPv6",
			 "the prefix is too long");
	else if (!ipaddr_is_host(&addr, prefix))
		ctl_fail(r->ctl, CTL_FAILED, "choose a free host address in the subnet",
			 "%s is not a host address", vip_address_text(&r->key));
	else if (node_of_addr(r->dp, &addr))
		ctl_fail(r->ctl, CTL_FAILED, "choose a free address in the subnet",
			 "%s is the address of node %s", vip_address_text(&r->key),
			 node_of_addr(r->dp, &addr));
	else if (!dev_wellformed(dev))
		ctl_fail(r->ctl, CTL_USAGE, "use dev [NODE:]IF", "invalid interface name: %s", dev);
	else if (!dev_nodes_known(r->dp, dev, unknown))
		ctl_fail(r->ctl, CTL_FAILED, "`netctl nodes` lists the nodes", "there is no node %s",
			 unknown);
	else if (vip_parse_mode(mode) < 0)
		ctl_fail(r->ctl, CTL_USAGE, "use --mode auto, shared, front, tunnel or routed",
			 "unknown mode %s", mode);
	else if (strcmp(datapath, "ebpf") && strcmp(datapath, "netfilter"))
		ctl_fail(r->ctl, CTL_USAGE, "use --datapath ebpf or netfilter", "unknown datapath %s",
			 datapath);
	else if (mac[0] && (!mac_parse(mac, r->value.mac) || !memcmp(r->value.mac, "\0\0\0\0\0\0", 6) ||
			    !memcmp(r->value.mac, "\xff\xff\xff\xff\xff\xff", 6)))
		ctl_fail(r->ctl, CTL_USAGE, "use the format 02:00:5e:00:00:01",
			 "%s is not a usable MAC address", mac);
	else
		goto good;
	return false;
good:
	r->value.prefix = prefix;
	r->value.mode = (uint8_t)vip_parse_mode(mode);
	r->value.datapath = !strcmp(datapath, "netfilter");
	r->value.requires_esp = true;
	strcpy(r->value.devs, dev);
	if (!mac[0])
		default_mac(r->dp, &addr, r->value.mac);
	return true;
}

static void ask_nodes(struct request *r)
{
	struct ipaddr anchor = ipaddr_of(DIP_INET, r->value.anchor);
	char mac[MAC_TEXT];
	json_t *req;

	req = ENCODE(vip_check_request, .addr = vip_address_text(&r->key), .prefix = r->value.prefix,
		     .dev = r->value.devs, .mac = mac_text(r->value.mac, mac), .force = r->force,
		     .withholds = true, .mode = r->value.mode,
		     .anchor = r->value.onlink ? ipaddr_text(&anchor) : nullptr);
	datapath_ask(r->dp, 0, "vip-check", req, DATAPATH_LOAD_MS, add_checked, r);
	json_decref(req);
}

/* A node that does not respond is acceptable for a new VIP with the default data path. */
static void datapath_checked(void *arg, json_t *answers)
{
	struct request *r = arg;
	const char *node;
	json_t *answer;

	json_object_foreach(answers, node, answer)
	{
		const struct vip_datapath_reply reply = DECODE(vip_datapath_reply, answer);

		if (!reply.error.text || (!reply.refused && !r->version && !r->value.datapath))
			continue;
		ctl_fail(r->ctl, CTL_FAILED,
			 reply.refused ? reply.error.remedy
				       : "all nodes must respond; `datapath` in netd.conf selects the data "
					 "path of a single node",
			 "node %s: %s", node, reply.error.text);
		free(r);
		return;
	}
	ask_nodes(r);
}

static void add_begin(struct datapath *dp, struct ctl_request *ctl, json_t *args, bool check)
{
	struct request *r = request_new(dp, ctl);
	const struct vip_add_arguments given = DECODE(vip_add_arguments, args);
	json_t *req;

	r->add = true;
	r->check = check;
	r->publish = given.publish;
	if (!parse_add(r, &given) || !vips_publish_check(dp->netd, ctl, &r->key, &r->publish)) {
		free(r);
		return;
	}
	switch (compare_existing(r, &given)) {
	case 1:
		r->is_unchanged = true;
		if (check)
			check_passed(r);
		else if (vips_publish_has_names(&r->publish))
			add_between_freezes(r);
		else
			answer_added(r);
		return;
	case 2:
		ctl_fail(ctl, CTL_FAILED,
			 "remove it first with `netctl vip del`, or repeat the parameters that `netctl vips` "
			 "shows",
			 "%s is already exposed with different parameters", vip_address_text(&r->key));
		free(r);
		return;
	}
	req = ENCODE(vip_datapath_request, .netfilter = r->value.datapath);
	datapath_ask(r->dp, 0, "vip-datapath", req, DATAPATH_LOAD_MS, datapath_checked, r);
	json_decref(req);
}

static void cmd_add(void *arg, struct ctl_request *ctl, json_t *args)
{
	add_begin(arg, ctl, args, false);
}

static void cmd_add_check(void *arg, struct ctl_request *ctl, json_t *args)
{
	add_begin(arg, ctl, args, true);
}

/* ---- removing ---- */
/* Submits a batch that removes the VIP and all claims on it. Returns 0 or -errno. */
static int del_submit(struct request *r)
{
	struct replicated_tables *sets = &r->dp->netd->sets;
	struct kddm_batch *b = kddm_batch_new(r->dp->netd->kddm, false);
	int err = kddm_remove(b, sets->vips, &r->key, sizeof(r->key), KDDM_ANY);
	const struct kddm_object *obj;

	kddm_for_each(sets->ports, obj)
	{
		const struct port_claim_key *k = obj->key;

		if (!err && k->vip == r->value.index)
			err = kddm_remove(b, sets->ports, k, sizeof(*k), KDDM_ANY);
	}
	kddm_batch_set_note(b, ctl_request_note(r->ctl));
	if (err)
		kddm_batch_free(b);
	else
		kddm_batch_submit(b, committed, r);
	return err;
}

static bool has_migration(const struct request *r)
{
	const struct kddm_object *obj;
	struct port_claim_record v;

	kddm_for_each(r->dp->netd->sets.ports, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (((const struct port_claim_key *)obj->key)->vip == r->value.index && v.state == PORT_HOLD)
			return true;
	}
	return false;
}

static void cmd_del(void *arg, struct ctl_request *ctl, json_t *args)
{
	struct request *r = request_new(arg, ctl);
	const struct kddm_object *obj;
	int err;

	if (!parse_addr(ctl, DECODE(vip_del_arguments, args).addr, &r->key)) {
		free(r);
		return;
	}
	obj = kddm_find_object(r->dp->netd->sets.vips, &r->key, sizeof(r->key));
	if (!obj) {
		ctl_reply_ok(ctl, json_pack("[{ss,sb}]", "addr", vip_address_text(&r->key), "changed", 0));
		free(r);
		return;
	}
	tables_copy_value_zero_padded(obj, &r->value, sizeof(r->value));
	if (has_migration(r)) {
		ctl_fail(ctl, CTL_FAILED, "wait until `netctl moves` shows no migration, then try again",
			 "an application on %s is being migrated", vip_address_text(&r->key));
		free(r);
		return;
	}
	err = del_submit(r);
	if (err) {
		ctl_reply_table_write_error(ctl, err, "the VIP was not removed");
		free(r);
	}
}

void vips_register_add_del_commands(struct datapath *dp)
{
	struct netd *n = dp->netd;

	ctl_register_command(n->ctl, "vip-add", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, cmd_add, dp);
	ctl_register_command(n->ctl, "vip-add-check", CTL_ROOT | CTL_MEMBER | CTL_QUORUM | CTL_OFTEN,
			     cmd_add_check, dp);
	ctl_register_command(n->ctl, "vip-del", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, cmd_del, dp);
	if (peer_register_call_handler(n->peers, "vip-check", vips_on_peer_can_expose_request, dp))
		log_err("cannot register the peer handlers for VIPs");
}
