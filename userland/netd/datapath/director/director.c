// SPDX-License-Identifier: GPL-2.0
/*
 * Director selection and takeover. on_update() derives everything from the replicated tables: this node
 * publishes its interfaces, takes over the VIPs that the plan assigns to it, and records in its BPF tables
 * whether it answers ARP and neighbour solicitations. A takeover needs no ordering between the two nodes,
 * because both forward whatever they receive.
 */
#include "director.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/history/history.h"
#include "userland/netd/datapath/reach/reach.h"
#include "userland/netd/datapath/serve/serve.h"
#include "director_backup.h"
#include "director_entries.h"
#include "director_follow.h"
#include "director_hooks.h"
#include "director_plan.h"
#include "director_tunnel.h"
#include "userland/netd/datapath/routed/routed.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/net/undo.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"

#define RETRY_MS      200 /* delay after a failed write */
#define ANNOUNCEMENTS 3	  /* announcements per change, since a frame may be lost */
#define ANNOUNCE_MS   500
#define REFRESH_MS    10000 /* the shortest ageing time of IEEE 802.1D */
#define LINKS_MS      3000  /* how long a new VIP waits for all nodes to publish their interfaces */

static_assert(DIRECTOR_NODES == NODES_MAX + 1, "the plan needs an element for every node");

/* The state that this node last applied for one VIP. */
struct acted {
	uint32_t flags; /* DIP_VIP_* */
	uint32_t director;
	struct director_node_pair pair; /* as last passed to the load-balanced ports */
	struct node_set given_up;	/* likewise */
	size_t nodes;			/* number of nodes that expose the VIP */
	uint8_t mac[6];			/* of this node's interface */
	int tells;			/* announcements still to be sent */
};

struct director_selection {
	struct datapath *dp; /* NULL after director_selection_stop() */
	uv_timer_t look, tell;
	struct beat refresh;
	int refs; /* held by the timers and by a pending write */
	bool writes;
	struct director_backup *backup;
	struct director_hooks *hooks;
	struct serve *serve;
	struct acted acted[DATAPATH_VIPS];
	struct director_seat seats[DATAPATH_VIPS];
};

static void put(struct director_selection *f)
{
	if (!--f->refs)
		free(f);
}

static const char *text_of(const struct vip *v)
{
	struct ipaddr addr = vip_ip_address(v);

	return ipaddr_text(&addr);
}

bool director_is_used_by_vip(const struct datapath *dp, const struct vip *v)
{
	return v->value.mode != VIP_SHARED && v->value.mode != VIP_ROUTED;
}

uint32_t director_get_vip_bpf_flags(const struct datapath *dp, const struct vip *v)
{
	if (vip_is_routed(v))
		return DIP_VIP_FRONT | (v->n_uplinks ? DIP_VIP_UPLINKS : 0);
	if (!director_is_used_by_vip(dp, v))
		return 0;
	if (director_entry_get(dp, v).node == datapath_own_node_number(dp) ||
	    (dp->selection && director_backup_should_announce_vip_early(dp->selection->backup, v)))
		return DIP_VIP_FRONT | DIP_VIP_SPEAKS;
	return DIP_VIP_FRONT;
}

struct director_node_pair director_get_primary_and_backup(const struct datapath *dp, const struct vip *v)
{
	return dp->selection ? dp->selection->acted[v->value.index].pair : (struct director_node_pair){};
}

/* ---- planning ---- */

static enum director_fit fit_of(const struct datapath *dp, const struct vip *v, const struct node_info *info)
{
	struct link_entry link;

	if (vip_is_routed(v))
		return FIT_NONE;
	/* In tunnel mode, any node can be the director, since the hooks set the route. */
	if (!link_entry_get(dp, v, info->number, &link) || (link.far && v->value.mode != VIP_TUNNEL))
		return FIT_NONE;
	if (member_node_is_drained(dp->netd->member, info->number))
		return FIT_DRAINED;
	return info->flags & NODE_AWAY ? FIT_AWAY : FIT_GOOD;
}

/*
 * Returns true while a new VIP must wait for its first director. A plan that misses a node would choose
 * another director than the final plan, and cause a needless takeover.
 */
static bool awaits_links(const struct datapath *dp, const struct vip *v)
{
	const struct kddm_object *obj;
	struct link_entry link;

	if (!v->added_ms || uv_now(dp->netd->loop) - v->added_ms >= LINKS_MS ||
	    !director_is_used_by_vip(dp, v) || director_entry_get(dp, v).node)
		return false;
	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (node_is_in_datapath(info) && !(info->flags & NODE_AWAY) &&
		    !link_entry_get(dp, v, info->number, &link))
			return true;
	}
	return false;
}

static void plan(const struct datapath *dp, struct director_seat seats[DATAPATH_VIPS])
{
	const struct kddm_object *obj;

	memset(seats, 0, DATAPATH_VIPS * sizeof(*seats));
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = &dp->vips[i];

		if (!v->used || !(director_is_used_by_vip(dp, v) || vip_is_routed(v)) || awaits_links(dp, v))
			continue;
		seats[i].seed = (uint64_t)i << 32;
		seats[i].holder = (uint16_t)director_entry_get(dp, v).node;
		seats[i].is_tied = director_follow_is_tied(dp, v);
		seats[i].is_slow = v->value.mode == VIP_TUNNEL;
		kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
		{
			const struct node_info *info = obj->value;

			seats[i].fit[info->number % DIRECTOR_NODES] = fit_of(dp, v, info);
			seats[i].role[info->number % DIRECTOR_NODES] =
				serve_state_of(dp, v, info->number).role;
		}
	}
	director_plan(seats, DATAPATH_VIPS);
}

/* ---- replicated entries written by this node ---- */

static int fill_link(struct datapath *dp, struct kddm_batch *b, const struct vip *v)
{
	struct link_entry link = {.far = v->far, .segment = v->segment};

	/* the previous netd's programs are still running */
	if (!v->exposed && datapath_state_busy(dp->state))
		return 0;
	memcpy(link.mac, v->link.mac, sizeof(link.mac));
	return link_entry_put(dp, b, v, v->exposed && v->link.running ? &link : nullptr);
}

/* Returns true if the plan takes the VIP from a working director, only to spread the VIPs evenly. */
static bool is_rebalanced(const struct director_seat *seat)
{
	return seat->next != seat->holder && seat->fit[seat->holder] >= FIT_AWAY &&
	       seat->role[seat->holder] < SERVE_BACKEND;
}

/* The plan learns of a fault only when the tests have confirmed it, and rebalancing can wait that long. */
static bool should_direct(const struct director_selection *f, const struct vip *v)
{
	const struct director_seat *seat = &f->seats[v->value.index];

	if (director_backup_should_direct(f->backup, v) || director_follow_should_direct(f->dp, v, seat))
		return true;
	if (seat->next != datapath_own_node_number(f->dp))
		return false;
	return !is_rebalanced(seat) ||
	       (director_backup_reaches_directors(f->backup, v) && !reach_results_of(f->dp, v).has_doubt);
}

static int fill_director(struct director_selection *f, struct kddm_batch *b, const struct vip *v)
{
	const struct director_seat *seat = &f->seats[v->value.index];
	struct director_entry e = director_entry_get(f->dp, v);
	uint32_t self = datapath_own_node_number(f->dp);

	if (e.node == self && seat->fit[self] == FIT_NONE)
		return director_entry_put(f->dp, b, v, nullptr);
	if (e.node == self) {
		e.step = director_hooks_run_or_poll(f->hooks, v, &e);
		e.tie = director_follow_own_tie(f->dp, v);
		return director_entry_put(f->dp, b, v, &e);
	}
	if (!should_direct(f, v))
		return 0;
	e = (struct director_entry){.node = self, .former = e.node ?: f->acted[v->value.index].director};
	e.tie = director_follow_own_tie(f->dp, v);
	return director_entry_put(f->dp, b, v, &e);
}

static void on_update(uv_timer_t *t);

static void on_written(void *arg, const struct kddm_batch_result *res)
{
	struct director_selection *f = arg;

	f->writes = false;
	if (f->dp)
		uv_timer_start(&f->look, on_update, kddm_result_error(res) ? RETRY_MS : 0, 0);
	put(f);
}

static void write_entries(struct director_selection *f)
{
	struct datapath *dp = f->dp;
	struct kddm_batch *b = f->writes ? nullptr : kddm_batch_new(dp->netd->kddm, false);
	bool any;

	if (!b)
		return;
	any = director_entries_sweep(dp, b) > 0;
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		if (!dp->vips[i].used)
			continue;
		any |= director_require_of_old_nodes(dp, b, &dp->vips[i].value) > 0;
		any |= fill_link(dp, b, &dp->vips[i]) > 0;
		any |= serve_publish(f->serve, b, &dp->vips[i]);
		any |= routed_publish(dp, b, &dp->vips[i]);
		any |= fill_director(f, b, &dp->vips[i]) > 0;
	}
	if (!any) {
		kddm_batch_free(b);
		return;
	}
	f->writes = true;
	f->refs++;
	kddm_batch_submit(b, on_written, f);
}

/* ---- local actions ---- */

static void on_announce(uv_timer_t *t)
{
	struct director_selection *f = t->data;
	bool more = false;

	for (int i = 0; i < DATAPATH_VIPS; i++) {
		if (!f->acted[i].tells)
			continue;
		if (f->dp->vips[i].exposed)
			vips_announce_mac(&f->dp->vips[i]);
		more |= --f->acted[i].tells;
	}
	if (more)
		uv_timer_start(t, on_announce, ANNOUNCE_MS, 0);
}

/*
 * Repeats the announcements, because a switch floods the frames for an idle director once it has forgotten its MAC. A
 * neighbour that has missed a change may also still use the shared MAC, or that of a failed node.
 */
static void on_refresh(void *arg)
{
	const struct datapath *dp = arg;

	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].exposed && dp->vips[i].flags & DIP_VIP_SPEAKS)
			vips_announce_mac(&dp->vips[i]);
}

static size_t count_fit(const struct director_seat *seat)
{
	size_t n = 0;

	for (int node = 1; node < DIRECTOR_NODES; node++)
		n += seat->fit[node] != FIT_NONE;
	return n;
}

static struct node_set list_given_up(const struct datapath *dp, const struct vip *v,
				     const struct director_seat *seat)
{
	struct node_set set = {};

	for (uint32_t node = 1; node < DIRECTOR_NODES; node++)
		if (seat->role[node] == SERVE_NOTHING)
			node_set_put(&set, node, vip_mask_given_up_by_node(dp, node) & 1u << v->value.index);
	return set;
}

static const char *why_replaced(struct datapath *dp, const struct vip *v, uint32_t former)
{
	const struct serve_state state = serve_state_of(dp, v, former);

	if (!member_node_is_alive(dp->netd->member, former))
		return "the node has failed or left";
	if (state.fault)
		return serve_fault_text(state.fault);
	if (member_node_refuses_apps(dp->netd->member, former))
		return "the node was drained";
	return director_follow_is_tied(dp, v) ? "the new director owns all ports of the VIP"
					      : "the node was not heard, or the directors were balanced";
}

static void report_director(struct datapath *dp, const struct vip *v, uint32_t node, uint32_t former)
{
	char detail[NODE_NAME_MAX + 16];

	snprintf(detail, sizeof(detail), "replaces %s", datapath_node_name(dp, former));
	if (former && node == datapath_own_node_number(dp))
		history_record(&(struct event){.group = EVENTS_ROUTINE,
					       .type = "vip",
					       .object = text_of(v),
					       .event = "director",
					       .node = datapath_node_name(dp, node),
					       .cause = why_replaced(dp, v, former),
					       .detail = detail});
	log_notice("%s is the director of %s", datapath_node_name(dp, node), text_of(v));
	ctl_publish_event_to_watchers(dp->netd->ctl, "vip",
				      json_pack("{ss,ss,ss}", "change", "front", "addr", text_of(v), "node",
						datapath_node_name(dp, node)));
}

static void apply_director(struct director_selection *f, struct vip *v)
{
	const struct director_seat *seat = &f->seats[v->value.index];
	struct acted *was = &f->acted[v->value.index];
	uint32_t flags = director_get_vip_bpf_flags(f->dp, v);
	struct node_set given_up = list_given_up(f->dp, v, seat);
	size_t nodes = count_fit(seat);

	if (flags != v->flags)
		vips_write_bpf_entry(f->dp, v);
	/* With LRO, the NIC would merge packets into ones that cannot be forwarded. */
	if (flags && undo_no_lro(&v->link))
		log_warn("cannot disable large receive offload on %s: large packets will be lost",
			 v->link.name);
	if (seat->holder && seat->holder != was->director)
		report_director(f->dp, v, seat->holder, was->director);
	/*
	 * Announce after a node failure too. A neighbour that missed a takeover may still use the previous
	 * director.
	 */
	if (flags != was->flags || nodes < was->nodes || (flags && memcmp(was->mac, v->link.mac, 6))) {
		was->tells = ANNOUNCEMENTS;
		uv_timer_start(&f->tell, on_announce, 0, 0);
	}
	if (seat->holder != was->pair.director || seat->backup != was->pair.backup ||
	    vip_is_routed(v) != was->pair.all || memcmp(&given_up, &was->given_up, sizeof(given_up))) {
		was->given_up = given_up;
		was->pair = (struct director_node_pair){seat->holder, seat->backup, vip_is_routed(v)};
		datapath_lb_groups_write_to_bpf(f->dp);
	}
	was->flags = flags;
	was->nodes = nodes;
	memcpy(was->mac, v->link.mac, 6);
	if (seat->holder || !flags)
		was->director = seat->holder;
}

static enum serve_hooks hooks_result(const struct director_selection *f, const struct vip *v)
{
	struct director_entry e = director_entry_get(f->dp, v);

	if (e.node != datapath_own_node_number(f->dp))
		return HOOKS_OPEN;
	if (e.step == DIRECTOR_HAS)
		return HOOKS_DONE;
	return director_hooks_keep_failing(f->hooks, v->value.index) ? HOOKS_FAIL : HOOKS_OPEN;
}

/*
 * Returns the director that this node backs up or is about to relieve, or 0. A backup that has long missed a
 * live director would only take the VIP back and forth.
 */
static uint32_t backed_up_director(const struct director_selection *f, const struct vip *v)
{
	const struct director_seat *seat = &f->seats[v->value.index];
	uint32_t self = datapath_own_node_number(f->dp);
	struct serve_entry own = serve_entry_get(f->dp, v, self);
	bool is_next = seat->backup == self || (seat->next == self && is_rebalanced(seat));

	return is_next && !node_set_has(&own.misses, seat->holder) ? seat->holder : 0;
}

static void on_update(uv_timer_t *t)
{
	struct director_selection *f = t->data;
	struct datapath *dp = f->dp;
	uint32_t self = datapath_own_node_number(dp);

	if (dp->synced && member_node_is_witness(dp->netd->member, self))
		return;
	plan(dp, f->seats);
	dp->tunnel_error = 0;
	if (dp->synced && dp->bpf) {
		director_tunnel_apply(dp);
		datapath_nodes_update_peer_macs(dp);
	}
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		struct vip *v = &dp->vips[i];
		bool exposed = dp->synced && dp->bpf && v->exposed;

		if (dp->synced && v->used)
			serve_update(f->serve, v, hooks_result(f, v));
		director_backup_set_monitored_director(f->backup, i, exposed ? backed_up_director(f, v) : 0);
		if (exposed)
			apply_director(f, v);
		else
			f->acted[i] = (struct acted){};
		if (!exposed || f->seats[i].holder != self)
			director_hooks_terminate(f->hooks, i);
		if (awaits_links(dp, v) && !uv_is_active((uv_handle_t *)t))
			uv_timer_start(t, on_update, RETRY_MS, 0);
	}
	routed_update(dp);
	if (dp->synced)
		write_entries(f);
}

void director_schedule_selection(struct datapath *dp)
{
	if (dp->selection)
		uv_timer_start(&dp->selection->look, on_update, 0, 0);
}

/* ---- status reporting ---- */

bool director_selection_is_pending(const struct datapath *dp, const struct vip *v)
{
	struct director_entry e = director_entry_get(dp, v);

	return director_is_used_by_vip(dp, v) && (!e.node || e.step == DIRECTOR_TAKING);
}

bool director_fault_makes_vip_unreachable(const struct datapath *dp, const struct vip *v)
{
	struct director_entry e = director_entry_get(dp, v);

	return director_is_used_by_vip(dp, v) && (!e.node || e.step == DIRECTOR_FAILED);
}

static void add_problem(json_t *list, json_t *text, const char *remedy)
{
	json_array_append_new(list, json_pack("{ss,so,ss}", "severity", "error", "problem", text, "remedy",
					      remedy));
}

static void report_nonparticipants(const struct datapath *dp, const struct vip *v, json_t *list)
{
	const struct kddm_object *obj;
	struct link_entry link;

	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (node_is_in_datapath(info) && info->flags & NODE_SERVES &&
		    !link_entry_get(dp, v, info->number, &link))
			add_problem(list,
				    json_sprintf("node %s does not take part in director mode for %s",
						 info->name, text_of(v)),
				    "check that its interface has a carrier");
	}
}

void director_append_status_problems(const struct datapath *dp, json_t *list)
{
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = &dp->vips[i];
		uint32_t node = v->used ? director_entry_get(dp, v).node : 0;

		if (node)
			report_nonparticipants(dp, v, list);
		if (!v->used || !director_fault_makes_vip_unreachable(dp, v))
			continue;
		if (node)
			add_problem(list,
				    json_sprintf("a takeover hook for %s fails on %s", text_of(v),
						 datapath_node_name(dp, node)),
				    "see the hook's output with `journalctl -u netd` on that node");
		else
			add_problem(list, json_sprintf("%s has no director", text_of(v)),
				    "start a node on the VIP's network");
	}
	if (dp->tunnel_error)
		add_problem(list,
			    json_sprintf("no tunnel to nodes behind a router: %s",
					 strerror(-dp->tunnel_error)),
			    "the tunnel needs the vxlan module, UDP port 7948, and IPv4 between the nodes");
}

void director_add_fields_to_vip_json(const struct datapath *dp, const struct vip *v, json_t *o)
{
	uint32_t node = director_is_used_by_vip(dp, v) ? director_entry_get(dp, v).node : 0;
	const char *why = v->value.mode == VIP_AUTO ? AUTO_REASON : "the mode is configured explicitly";

	json_object_set_new(o, "way",
			    json_string(vip_is_routed(v)		 ? "routed"
					: director_is_used_by_vip(dp, v) ? "front"
									 : "shared"));
	json_object_set_new(o, "why", json_string(why));
	json_object_set_new(o, "front", json_string(node ? datapath_node_name(dp, node) : ""));
}

/* A drained node that could be the director takes over once the present one is gone. */
static bool others_need_director(const struct datapath *dp, const struct director_seat *seat)
{
	const struct kddm_object *obj;

	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (node_is_in_datapath(info) && info->number != seat->holder &&
		    seat->fit[info->number % DIRECTOR_NODES] != FIT_DRAINED)
			return true;
	}
	return false;
}

enum datapath_handover datapath_get_director_handover_state(struct datapath *dp, uint32_t node,
							    struct ipaddr *addr)
{
	enum datapath_handover worst = HANDOVER_DONE;

	plan(dp, dp->selection->seats);
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct director_seat *seat = &dp->selection->seats[i];
		enum datapath_handover is = HANDOVER_DONE;
		struct director_entry e;

		if (!seat->holder)
			continue;
		e = director_entry_get(dp, &dp->vips[i]);
		if (e.node == node && seat->next != node)
			is = HANDOVER_UNDER_WAY;
		else if (e.node == node)
			is = others_need_director(dp, seat) ? HANDOVER_NOBODY : HANDOVER_DONE;
		else if (e.former == node && e.step != DIRECTOR_HAS)
			is = e.step == DIRECTOR_TAKING ? HANDOVER_UNDER_WAY : HANDOVER_FAILED;
		if (is > worst) {
			worst = is;
			*addr = vip_ip_address(&dp->vips[i]);
		}
	}
	return worst;
}

/* ---- apply callbacks, start and stop ---- */

static void entry_changed(void *arg, const struct kddm_object *obj)
{
	if (director_entry_matters(obj))
		director_schedule_selection(arg);
}

static void entry_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	entry_changed(arg, obj);
}

static void node_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	director_schedule_selection(arg);
}

static void reset(void *arg)
{
	director_schedule_selection(arg);
}

static const struct kddm_observer_ops entry_linker = {
	.insert = entry_changed, .update = entry_updated, .remove = entry_changed, .reset = reset};
static const struct kddm_observer_ops node_linker = {.update = node_updated};

int director_selection_start(struct datapath *dp)
{
	struct director_selection *f = must(calloc(1, sizeof(*f)));

	f->dp = dp;
	f->refs = 2;
	uv_timer_init(dp->netd->loop, &f->look);
	uv_timer_init(dp->netd->loop, &f->tell);
	f->look.data = f->tell.data = f;
	f->refresh = (struct beat){.every_ms = REFRESH_MS, .due = on_refresh, .arg = dp};
	beat_start(&f->refresh);
	dp->selection = f;
	f->backup = director_backup_new(dp);
	f->hooks = director_hooks_new(dp);
	f->serve = serve_new(dp);
	return director_follow_start(dp) ?: kddm_add_observer(director_entries(dp), &entry_linker, dp)
		       ?: kddm_add_observer(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), &node_linker,
					    dp);
}

static void on_closed(uv_handle_t *timer)
{
	put(timer->data);
}

void director_selection_stop(struct datapath *dp)
{
	struct director_selection *f = dp->selection;

	if (!f)
		return;
	dp->selection = nullptr;
	f->dp = nullptr;
	director_follow_stop(dp);
	beat_stop(&f->refresh);
	director_backup_free(f->backup);
	director_hooks_free(f->hooks);
	serve_free(f->serve);
	uv_close((uv_handle_t *)&f->look, on_closed);
	uv_close((uv_handle_t *)&f->tell, on_closed);
}
