// SPDX-License-Identifier: GPL-2.0
/*
 * Attaches native XDP to the VIP interfaces that xdp_rules.h selects, and detaches it from the others, where
 * tc alone steers the packets. Generic XDP is not used: it copies nearly every packet, and the copy loses
 * its MAC header length (Linux 6.12 to 6.18), so later tc programs see shifted data.
 *
 * Many drivers reset the NIC when XDP is attached or detached, and a copper link takes seconds to return.
 * That is longer than a lease, and adding a VIP would hit all nodes at once. This cannot be detected in
 * advance, so nodes take turns unless their driver is known to be safe. tc steers alone in the meantime.
 *
 * The turn is an entry in the replicated table `conf`: TURN = "number incarnation". While it exists, all
 * nodes request an extended lease, because the node whose link is down may be a voter needed for quorum. A
 * leader hands over leadership before its turn; otherwise nothing could be committed until the others
 * detected its absence.
 */
#include "vips_xdp.h"

#include <errno.h>
#include <linux/if_link.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/netd/datapath/datapath_int.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/net/nic.h"
#include "userland/netd/membership/member.h"

#define TURN	  "xdp_turn"
#define CONF_TYPE 2
#define TICK_MS	  250
#define LEASE_MS  30000
#define ASK_MS	  1000	/* time allowed for a write to the cluster */
#define GRANT_MS  1000	/* from an extended lease being permitted until it is granted */
#define LEAD_MS	  5000	/* time allowed for handing over leadership */
#define EXTEND_MS 5000	/* how long the other nodes get to extend their leases */
#define DOWN_MS	  1500	/* a driver may take the link down after a delay */
#define LATER_MS  60000 /* delay before the next attempt */

/* ---- one interface ---- */

struct pin {
	char name[IFNAMSIZ + 8];
};

static struct pin pin_of(const char *ifname)
{
	struct pin p;

	snprintf(p.name, sizeof(p.name), "xdp-%s", ifname);
	return p;
}

static bool takes_turns(const struct datapath *dp, const char *ifname)
{
	char driver[NIC_DRIVER_SIZE];
	int err = nic_get_driver(ifname, driver);

	if (!strcmp(dp->netd->conf.xdp, "turns"))
		return true;
	/* A removed interface cannot be disturbed. */
	return err ? err != -ENODEV : !xdp_driver_keeps_link(driver);
}

static enum xdp_choice choose(const struct datapath *dp, const struct vip *v)
{
	char driver[NIC_DRIVER_SIZE] = "";
	struct xdp_facts facts = {.setting = dp->netd->conf.xdp,
				  .driver = driver,
				  .netfilter = v->hooks == HOOKS_NETFILTER,
				  .mtu = v->link.mtu};

	for (int i = 0; i < DATAPATH_VIPS; i++)
		facts.flooded |= dp->vips[i].exposed && dp->vips[i].link.index == v->link.index &&
				 dp->vips[i].value.mode == VIP_SHARED;
	if (facts.flooded && !nic_merges_packets(v->link.name, &facts.merges))
		nic_get_driver(v->link.name, driver);
	return xdp_choose(&facts);
}

static void attach(struct datapath *dp, struct vip *v)
{
	struct pin pin = pin_of(v->link.name);

	v->xdp_waits = false;
	if (dip_bpf_attach_prog(dp->bpf, DIP_PROG_XDP, v->link.index, XDP_FLAGS_DRV_MODE, pin.name)) {
		log_notice("no native XDP on %s, using tc only: %s", v->link.name, dip_bpf_last_error());
		v->xdp_choice = XDP_REFUSED;
	}
}

static enum dip_link link_of(const struct datapath *dp, const struct vip *v)
{
	return dip_bpf_get_pinned_link_prog_state(dp->bpf, DIP_PROG_XDP, v->link.index,
						  pin_of(v->link.name).name);
}

/* Until this node's turn, a program that is no longer wanted drops the same packets as tc or the module. */
static void apply(struct datapath *dp, struct vip *v)
{
	enum xdp_choice choice = choose(dp, v);
	enum dip_link is = link_of(dp, v);
	/* A program that uses another version's tables cannot wait for a turn. */
	bool urgent = is == DIP_LINK_OTHER && dip_bpf_has_replaced_incompatible_tables(dp->bpf);

	if (xdp_is_wanted(choice) && v->xdp_choice == XDP_REFUSED)
		return;
	v->xdp_choice = choice;
	v->xdp_waits = false;
	if (!xdp_is_wanted(choice)) {
		if (is != DIP_LINK_NONE && (urgent || vips_xdp_may_detach_now(dp, v->link.name)))
			dip_bpf_detach_link(dp->bpf, pin_of(v->link.name).name);
	} else if (is != DIP_LINK_OURS) {
		v->xdp_waits = true;
		if (urgent || !takes_turns(dp, v->link.name))
			attach(dp, v);
	}
}

void vips_xdp_apply(struct datapath *dp)
{
	for (int i = 0; i < DATAPATH_VIPS && dp->bpf; i++) {
		struct vip *v = &dp->vips[i];

		if (!v->exposed)
			continue;
		apply(dp, v);
		v->xdp = link_of(dp, v) == DIP_LINK_NONE ? "none" : "native";
	}
}

const char *vips_xdp_reason(const struct vip *v)
{
	if (v->xdp_choice != XDP_REFUSED && xdp_is_wanted(v->xdp_choice) == !strcmp(v->xdp, "none"))
		return "XDP changes in this node's next turn";
	return xdp_choice_text(v->xdp_choice);
}

/* ---- programs that are no longer needed ---- */

/* Set when a program is left attached for this node's turn, so that an idle netd need not look for one. */
static bool may_be_left = true;

bool vips_xdp_may_detach_now(struct datapath *dp, const char *ifname)
{
	if (!dp->synced || !takes_turns(dp, ifname))
		return true;
	may_be_left = true;
	return false;
}

static bool is_wanted_on(const struct datapath *dp, const char *ifname)
{
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = &dp->vips[i];

		if (v->exposed && !strcmp(v->link.name, ifname) &&
		    (xdp_is_wanted(v->xdp_choice) || v->xdp_choice == XDP_REFUSED))
			return true;
	}
	return false;
}

/* Finds an interface whose XDP program waits to be detached. */
static bool next_to_detach(struct datapath *dp, char ifname[IFNAMSIZ])
{
	dir_each(e, opendir(NETD_BPF_DIR "/links")) {
		dip_bpf_link_name_from_pin_file(e.name);
		if (strncmp(e.name, "xdp-", 4) || is_wanted_on(dp, e.name + 4) ||
		    vips_xdp_may_detach_now(dp, e.name + 4))
			continue;
		snprintf(ifname, IFNAMSIZ, "%s", e.name + 4);
		return true;
	}
	return false;
}

bool vips_xdp_is_detach_pending(struct datapath *dp)
{
	char ifname[IFNAMSIZ];

	may_be_left = next_to_detach(dp, ifname);
	return may_be_left;
}

/* ---- the work of this node's turn ---- */

static struct vip *next_to_attach(struct datapath *dp)
{
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].exposed && dp->vips[i].xdp_waits)
			return &dp->vips[i];
	return nullptr;
}

static bool has_work(struct datapath *dp)
{
	return dp->bpf && uv_now(dp->netd->loop) >= dp->xdp_turn.later_ms &&
	       (next_to_attach(dp) || (may_be_left && vips_xdp_is_detach_pending(dp)));
}

/*
 * Handles one interface. The event loop blocks while the driver resets the NIC, which the extended lease
 * covers.
 */
static void do_work(struct datapath *dp)
{
	struct vip *first = next_to_attach(dp);
	struct member_cluster_status cluster;
	char ifname[IFNAMSIZ];

	member_get_cluster_status(dp->netd->member, &cluster);
	if (!first) {
		if (next_to_detach(dp, ifname))
			dip_bpf_detach_link(dp->bpf, pin_of(ifname).name);
		vips_apply_to_kernel(dp);
		return;
	}
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].exposed && dp->vips[i].link.index == first->link.index)
			attach(dp, &dp->vips[i]);
	vips_xdp_apply(dp);
	log_notice("XDP %s on %s, set in this node's turn; %s leads the cluster", first->xdp,
		   first->link.name, member_node_name(dp->netd->member, cluster.leader));
}

/* ---- taking turns ---- */

static struct kddm_set *conf_of(const struct datapath *dp)
{
	return kddm_find_set_by_id(dp->netd->kddm, CONF_TYPE);
}

static const struct node_info *info_of(const struct datapath *dp, uint32_t number)
{
	return nodes_find_by_number(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), number);
}

/* Returns the node that holds the turn, or 0 if that incarnation of the node is no longer up. */
static uint32_t holder_of(const struct datapath *dp, const struct kddm_object *turn)
{
	unsigned long long incarnation;
	const struct node_info *info;
	unsigned int number;
	char text[64] = "";

	if (!turn || turn->value_len >= sizeof(text))
		return 0;
	memcpy(text, turn->value, turn->value_len);
	if (sscanf(text, "%u %llx", &number, &incarnation) != 2)
		return 0;
	info = info_of(dp, number);
	return info && info->state == NODE_UP && info->incarnation == incarnation ? number : 0;
}

static void submit(struct datapath *dp, const struct kddm_object *turn, bool take)
{
	const struct node_info *self = info_of(dp, datapath_own_node_number(dp));
	struct kddm_batch *b = kddm_batch_new(dp->netd->kddm, true);
	char text[64];
	int err = self ? 0 : -ENOENT;

	dp->xdp_turn.asked_ms = uv_now(dp->netd->loop);
	if (!err && take) {
		snprintf(text, sizeof(text), "%u %llx", self->number, (unsigned long long)self->incarnation);
		err = kddm_put(b, conf_of(dp), TURN, strlen(TURN), text, strlen(text),
			       turn ? turn->version : KDDM_ABSENT);
	} else if (!err) {
		err = kddm_remove(b, conf_of(dp), TURN, strlen(TURN), turn->version);
	}
	if (!err)
		kddm_batch_submit(b, nullptr, nullptr);
	else
		kddm_batch_free(b);
}

/* Returns true if every live node has been permitted an extended lease. */
static bool all_leases_extended(struct datapath *dp)
{
	const struct kddm_object *obj;

	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (info->state == NODE_UP && info->lease_ms < LEASE_MS)
			return false;
	}
	return true;
}

/* Nodes without an extended lease are unaffected if the remaining voters form a quorum. */
static bool others_suffice(struct datapath *dp)
{
	const struct node_info *self = info_of(dp, datapath_own_node_number(dp));
	struct member_cluster_status cluster;

	member_get_cluster_status(dp->netd->member, &cluster);
	return self && self->lease_ms >= LEASE_MS && cluster.voters_up > 2 && !cluster.one_death_from_loss;
}

static void give_up(struct datapath *dp)
{
	if (!dp->xdp_turn.later_ms)
		log_notice(
			"XDP is left unchanged and tc steers alone: this node's link might stay down longer "
			"than nodes that depend on it can wait; netd will try again later");
	dp->xdp_turn.later_ms = uv_now(dp->netd->loop) + LATER_MS;
}

bool vips_xdp_is_attach_pending(const struct datapath *dp, const struct vip *v)
{
	if (!v->exposed)
		return false;
	return dp->xdp_turn.step == TURN_LINK ||
	       ((v->xdp_waits || (!is_wanted_on(dp, v->link.name) && strcmp(v->xdp, "none"))) &&
		uv_now(dp->netd->loop) >= dp->xdp_turn.later_ms);
}

/* Returns true if all links are up and the lease has been renewed since the change. */
static bool link_recovered(struct datapath *dp, uint64_t since_ms)
{
	uint64_t lease_ms = member_lease_expiry_ns(dp->netd->member) / 1000000;

	for (int i = 0; i < DATAPATH_VIPS; i++) {
		struct rtnl_link link;

		if (dp->vips[i].exposed &&
		    (rtnl_link_get(dp->rtnl, dp->vips[i].link.index, nullptr, &link) || !link.running))
			return false;
	}
	return lease_ms >= since_ms + DOWN_MS + LEASE_MS;
}

static void step(struct datapath *dp, int step)
{
	dp->xdp_turn.step = step;
	dp->xdp_turn.since_ms = dp->xdp_turn.granted_ms = uv_now(dp->netd->loop);
}

/* Advances this node's turn. Returns true when the turn is finished. */
static bool advance_turn(struct datapath *dp)
{
	struct xdp_turn *t = &dp->xdp_turn;
	uint64_t now = uv_now(dp->netd->loop);

	switch (t->step) {
	case TURN_NONE:
		step(dp, TURN_LEASES);
		return !has_work(dp);
	case TURN_LEASES:
		if (!all_leases_extended(dp) && now - t->since_ms < EXTEND_MS) {
			t->granted_ms = now;
			return false;
		}
		if (!all_leases_extended(dp) && !others_suffice(dp)) {
			give_up(dp);
			return true;
		}
		if (now - t->granted_ms < GRANT_MS ||
		    (member_try_transfer_leadership(dp->netd->member) && now - t->granted_ms < LEAD_MS))
			return false;
		do_work(dp);
		uv_update_time(dp->netd->loop);
		step(dp, TURN_LINK);
		return false;
	case TURN_LINK:
		return now - t->since_ms >= DOWN_MS &&
		       (link_recovered(dp, t->since_ms) || now - t->since_ms >= LEASE_MS);
	}
	return true;
}

static void on_tick(void *arg)
{
	struct datapath *dp = arg;
	const struct kddm_object *turn = dp->synced ? kddm_find_object(conf_of(dp), TURN, strlen(TURN))
						    : nullptr;
	uint32_t holder = holder_of(dp, turn);

	member_request_extended_lease(dp->netd->member, holder ? LEASE_MS : 0);
	if (!dp->synced || uv_now(dp->netd->loop) - dp->xdp_turn.asked_ms < (holder ? 0 : ASK_MS))
		return;
	if (holder && holder == datapath_own_node_number(dp)) {
		if (advance_turn(dp)) {
			step(dp, TURN_NONE);
			submit(dp, turn, false);
			datapath_schedule_vip_check(dp);
		}
		return;
	}
	dp->xdp_turn.step = TURN_NONE;
	if (!holder && has_work(dp))
		submit(dp, turn, true);
}

void vips_xdp_start_rolling_attach_timer(struct datapath *dp)
{
	dp->xdp_tick = (struct beat){.every_ms = TICK_MS, .due = on_tick, .arg = dp};
	beat_start(&dp->xdp_tick);
}
