// SPDX-License-Identifier: GPL-2.0
/*
 * Life cycle of the data path. It mirrors the replicated tables from the time they are current until this
 * node leaves the cluster. Also handles the lease, and fencing when this node is declared failed.
 */
#include "datapath_int.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "userland/netd/datapath/socket_tracking.h"
#include "userland/netd/datapath/director/director.h"
#include "userland/netd/datapath/ports/group_heartbeat.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/datapath/reach/reach.h"
#include "userland/netd/datapath/serve/serve.h"
#include "userland/netd/datapath/tunnel/tunnel_peers.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/datapath/routed/routed.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/vip/vip_rules.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/datapath/vips/vips_xdp.h"
#include "userland/netd/datapath/vips/vips_list.h"

#define SETTLE_MS     50
#define SETTLE_MAX_MS 2000
#define RETRY_MS      2000

void datapath_set_error(struct datapath *dp, const char *fmt, ...)
{
	char was[DATAPATH_ERROR];
	va_list ap;

	memcpy(was, dp->error, sizeof(was));
	va_start(ap, fmt);
	vsnprintf(dp->error, sizeof(dp->error), fmt, ap);
	va_end(ap);
	if (dp->error[0] && strcmp(was, dp->error))
		log_err("data path: %s", dp->error);
}

const char *datapath_last_error(const struct datapath *dp)
{
	return dp->error[0] ? dp->error : nullptr;
}

bool datapath_is_synced(const struct datapath *dp)
{
	return dp->synced;
}

struct dip_bpf *datapath_get_bpf(const struct datapath *dp)
{
	return dp->bpf;
}

struct sockdiag *datapath_get_sock_diag(const struct datapath *dp)
{
	return dp->diag;
}

struct rtnl *datapath_get_rtnl(const struct datapath *dp)
{
	return dp->rtnl;
}

uint32_t datapath_own_node_number(const struct datapath *dp)
{
	return member_own_node_number(dp->netd->member);
}

void datapath_write_node_lease_to_bpf(struct datapath *dp)
{
	uint64_t jiffies = 0, lease_ns = dp->outdated ? 0 : dp->lease_ns;

	/* Until this netd knows its lease, the previous netd's lease in the BPF tables remains valid. */
	if (!dp->lease_known)
		return;
	if (!dp->bpf) {
		/* The previous netd's programs keep running while the new ones load. */
		if (dp->state == DATAPATH_LOADING || !lease_ns)
			dip_bpf_set_lease_in_pinned_tables(nullptr, lease_ns);
		return;
	}
	if (lease_ns && dip_bpf_time_to_jiffies(dp->bpf, lease_ns, &jiffies))
		jiffies = 0;
	dip_set_node_lease_expiry(dip_bpf_get_tables(dp->bpf), jiffies);
}

static void free_parts(struct datapath *dp)
{
	rtnl_close(dp->rtnl);
	rtnl_close(dp->watch);
	sockdiag_close(dp->diag);
	free(dp);
}

/* Drops a reference. Event loop handles and a load in progress each hold one. */
void datapath_unref(struct datapath *dp)
{
	if (!--dp->handles)
		free_parts(dp);
}

/* Once loaded and synchronized, the BPF tables match the replicated state and may hold a lease again. */
void datapath_reenable_node_lease_if_synced(struct datapath *dp)
{
	if (!dp->outdated || !dp->bpf || !dp->synced)
		return;
	dp->outdated = false;
	datapath_write_node_lease_to_bpf(dp);
}

/* ---- mirroring the replicated tables ---- */
static void apply_all(struct datapath *dp)
{
	vips_apply_to_kernel(dp);
	datapath_nodes_write_to_bpf(dp);
}

static void on_settle(uv_timer_t *t)
{
	struct datapath *dp = t->data;
	uint64_t began = uv_hrtime();

	if (dp->synced)
		vips_apply_to_kernel(dp);
	dp->settle_ms = (uv_hrtime() - began) / 1000000;
}

void datapath_schedule_vip_check(struct datapath *dp)
{
	uv_timer_start(&dp->settle, on_settle, SETTLE_MS, 0);
}

static void on_retry(void *arg)
{
	struct datapath *dp = arg;
	bool broken = dp->error[0] || dp->postponed || dp->tunnel_error;

	for (int i = 0; i < DATAPATH_VIPS; i++)
		broken |= dp->vips[i].used && !dp->vips[i].exposed;
	if (dp->synced && broken)
		apply_all(dp);
	else if (dp->synced)
		vips_host_sync_addresses_and_nftables(dp);
	datapath_sweep_fenced_sockets(dp);
	datapath_reattach_lost_cgroup_hooks(dp);
	/* These programs miss the close of UDP sockets that another version's programs saw being bound. */
	if (dp->synced && dp->bpf && dip_bpf_has_replaced_incompatible_tables(dp->bpf))
		dp->events->resync(dp->netd);
}

static void on_watch(uv_poll_t *poll, int status, int events)
{
	struct datapath *dp = poll->data;
	int what, seen = 0;

	if (status < 0) /* the socket overflowed, and libuv stopped polling it */
		uv_poll_start(poll, UV_READABLE, on_watch);
	while ((what = rtnl_watch_read_change_flags(dp->watch, dp->rtnl)) > 0)
		seen |= what;
	if (seen & RTNL_NEW_RULE) /* it may take the VIPs' packets, so do not wait */
		vip_rules_keep_first(dp->rtnl);
	if (seen & RTNL_VANISHED && dp->synced && !vips_any_in_backoff(dp) &&
	    !uv_is_active((uv_handle_t *)&dp->settle))
		log_notice("VIP routes, rules or neighbour entries were deleted; restoring them");
	/* A check reads all routes, so a large table that keeps changing must not occupy the event loop. */
	if (seen && !uv_is_active((uv_handle_t *)&dp->settle))
		uv_timer_start(&dp->settle, on_settle, MIN(SETTLE_MAX_MS, MAX(SETTLE_MS, 4 * dp->settle_ms)),
			       0);
}

int datapath_sync_bpf_with_cluster(struct datapath *dp)
{
	dp->synced = true;
	/* New BPF tables have no lease yet. They need one before the programs are swapped. */
	if (dp->bpf && dip_bpf_has_replaced_incompatible_tables(dp->bpf))
		datapath_set_node_lease_expiry(dp, member_lease_expiry_ns(dp->netd->member));
	if (dp->bpf)
		dip_tables_set_own_node_number(dip_bpf_get_tables(dp->bpf), datapath_own_node_number(dp));
	apply_all(dp);
	datapath_ports_write_to_bpf(dp, nullptr);
	datapath_write_node_lease_to_bpf(dp);
	datapath_reenable_node_lease_if_synced(dp);
	dp->events->resync(dp->netd);
	datapath_track_sockets(dp);
	if (!member_node_is_witness(dp->netd->member, datapath_own_node_number(dp)))
		datapath_load_bpf(dp); /* load early so that the first VIP need not wait */
	return dp->error[0] ? -EIO : 0;
}

void datapath_leave_cluster(struct datapath *dp)
{
	dp->synced = false;
	datapath_ports_cancel_delayed_opens(dp);
	ephemeral_ports_remove_kernel_config(dp);
	vips_withdraw_all(dp);
	routed_update(dp);
	datapath_remove_from_kernel(dp);
	director_schedule_selection(dp);
	datapath_set_error(dp, "%s", "");
}

/* ---- lease and fencing ---- */
void datapath_set_node_lease_expiry(struct datapath *dp, uint64_t expiry_monotonic_ns)
{
	bool regained = !dp->lease_ns && expiry_monotonic_ns;

	dp->lease_ns = expiry_monotonic_ns;
	dp->lease_known = true;
	datapath_write_node_lease_to_bpf(dp);
	if (!expiry_monotonic_ns)
		routed_update(dp);
	for (int i = 0; i < DATAPATH_VIPS && regained; i++)
		if (dp->vips[i].exposed)
			vips_announce_mac(&dp->vips[i]);
}

struct survivors {
	struct datapath *dp;
	const struct vip *vip;
	bool (*continues)(uint64_t cgroup);
};

/* A socket without a peer claims its port again. */
static bool survives(void *arg, const struct sockdiag_sock *sock)
{
	const struct survivors *s = arg;
	const struct port_claim_key k = {
		.vip = s->vip->value.index, .proto = sock->proto, .port = sock->port};
	const struct kddm_object *claim = kddm_find_object(s->dp->netd->sets.ports, &k, sizeof(k));
	const uint32_t node = claim ? claim->owner : s->dp->lessee[k.port / BLOCK_PORTS];

	return s->continues && sock->cgroup && s->continues(sock->cgroup) &&
	       (!sock->rport || node == datapath_own_node_number(s->dp) ||
		datapath_socket_has_flow_exception(s->dp, sock));
}

static void destroy_vip_sockets(struct survivors *s, int proto)
{
	struct ipaddr addr = vip_ip_address(s->vip);
	int n = sockdiag_destroy_addr(s->dp->diag, proto, &addr, 0, survives, s);

	if (n < 0)
		log_err("cannot destroy the sockets on a VIP: %s", strerror(-n));
	else if (n)
		log_notice("destroyed %d sockets on a VIP: this node was declared failed", n);
}

void datapath_stop_traffic(struct datapath *dp)
{
	/*
	 * The BPF tables are not being updated yet, so they may list ports that other nodes take over
	 * meanwhile.
	 */
	dp->outdated |= !dp->bpf || !dp->synced;
	datapath_set_node_lease_expiry(dp, 0);
}

void datapath_destroy_vip_sockets(struct datapath *dp, bool (*continues)(uint64_t cgroup))
{
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		struct survivors s = {dp, &dp->vips[i], continues};

		if (!dp->vips[i].used)
			continue;
		destroy_vip_sockets(&s, IPPROTO_TCP);
		destroy_vip_sockets(&s, IPPROTO_UDP);
	}
}

/* ---- start, stop and status ---- */
/* If a previous netd left pinned tables, start loading while this node is still rejoining the cluster. */
static void on_early(uv_timer_t *t)
{
	if (!access(NETD_BPF_DIR "/dip_conf", F_OK))
		datapath_load_bpf(t->data);
}

static int start_loop_parts(struct datapath *dp)
{
	uv_loop_t *loop = dp->netd->loop;
	int err = uv_poll_init(loop, &dp->watch_poll, rtnl_watch_fd(dp->watch));

	if (err)
		return err;
	uv_timer_init(loop, &dp->settle);
	uv_timer_init(loop, &dp->flows_look);
	uv_timer_init(loop, &dp->kept_look);
	uv_timer_init(loop, &dp->half_open);
	dp->handles = 5;
	dp->watch_poll.data = dp->settle.data = dp->flows_look.data = dp->kept_look.data =
		dp->half_open.data = dp;
	uv_poll_start(&dp->watch_poll, UV_READABLE, on_watch);
	dp->retry = (struct beat){.every_ms = RETRY_MS, .due = on_retry, .arg = dp};
	beat_start(&dp->retry);
	uv_timer_start(&dp->settle, on_early, 0, 0);
	return 0;
}

int datapath_start(struct netd *n, const struct datapath_callbacks *events)
{
	struct datapath *dp = must(calloc(1, sizeof(*dp)));
	int err;

	dp->netd = n;
	dp->events = events;
	err = rtnl_open(&dp->rtnl);
	if (!err)
		err = rtnl_watch_open(&dp->watch);
	if (!err)
		err = sockdiag_open(&dp->diag);
	if (!err)
		err = start_loop_parts(dp);
	if (err) {
		log_err("data path: cannot open netlink sockets: %s", strerror(-err));
		free_parts(dp);
		return err;
	}
	vip_rules_keep_first(dp->rtnl);
	dp->leftovers = true;
	n->datapath = dp;
	if (tunnel_peers_start(dp))
		datapath_set_error(dp, "cannot exchange the tunnel's keys");
	vips_observe_replicated_table(dp);
	datapath_nodes_observe_replicated_table(dp);
	datapath_flows_observe_replicated_table(dp);
	datapath_ports_observe_replicated_tables(dp);
	if (ephemeral_ports_start(dp))
		datapath_set_error(dp, "cannot track the cluster's ephemeral port leases");
	if (group_heartbeat_start(dp))
		datapath_set_error(dp, "cannot start heartbeats for load-balanced ports");
	vips_register_add_del_commands(dp);
	vips_register_list_command(dp);
	vips_xdp_start_rolling_attach_timer(dp);
	if (director_selection_start(dp))
		datapath_set_error(dp, "cannot track the cluster's directors");
	routed_start(dp);
	if (reachability_tests_start(dp))
		datapath_set_error(dp, "cannot start the tests of the VIPs");
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	datapath_unref(handle->data);
}

void datapath_stop(struct netd *n)
{
	struct datapath *dp = n->datapath;

	if (!dp)
		return;
	n->datapath = nullptr;
	dp->synced = false;
	datapath_load_state_machine_handle_event(dp, DATAPATH_STOP);
	datapath_ports_cancel_delayed_opens(dp);
	datapath_flows_stop_observing_table(dp);
	group_heartbeat_stop(dp);
	reachability_tests_stop(dp);
	tunnel_peers_stop(dp);
	director_selection_stop(dp);
	routed_stop(dp);
	ephemeral_ports_stop(dp);
	hold_close(dp->hold, false);
	if (dp->bpf)
		dip_bpf_close(dp->bpf);
	claim_lsm_close(take_ptr(dp->lsm));
	dp->hold = nullptr;
	dp->bpf = nullptr;
	datapath_hold_free_deferral_records(dp);
	uv_close((uv_handle_t *)&dp->watch_poll, on_closed);
	uv_close((uv_handle_t *)&dp->settle, on_closed);
	beat_stop(&dp->retry);
	uv_close((uv_handle_t *)&dp->flows_look, on_closed);
	uv_close((uv_handle_t *)&dp->kept_look, on_closed);
	datapath_free_expected_half_open_conns();
	beat_stop(&dp->xdp_tick);
	uv_close((uv_handle_t *)&dp->half_open, on_closed);
}

bool datapath_is_bringing_up_vips(const struct datapath *dp)
{
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].used && !strcmp(dp->vips[i].state, VIP_STARTING))
			return true;
	return !dp->synced;
}

json_t *datapath_status_json(struct datapath *dp)
{
	const char *problem = dp->error[0] ? dp->error : nullptr, *xdp = "none", *xdp_why = nullptr;
	json_t *problems = json_array(), *o;
	enum vip_hooks hooks = vips_hooks_by_module(dp, false) ? HOOKS_NETFILTER : HOOKS_EBPF;
	int used = 0, exposed = 0;

	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = &dp->vips[i];

		used += v->used;
		exposed += v->exposed;
		hooks = v->exposed ? v->hooks : hooks;
		if (v->exposed) {
			xdp = v->xdp;
			xdp_why = vips_xdp_reason(v);
		} else if (v->used && !problem && !datapath_state_busy(dp->state)) {
			problem = v->state;
		}
	}
	o = json_pack("{ss,ss,ss*,ss,ss,si,si,ss*,ss*}", "datapath", vips_hooks_name(hooks), "xdp", xdp,
		      "xdp_why", xdp_why, "hold", dp->hold ? hold_name(dp->hold) : "none", "listen",
		      dp->state == DATAPATH_ATTACHED && dp->lsm ? "synchronous" : "asynchronous", "vips",
		      used, "exposed", exposed, "problem", problem, "note",
		      ephemeral_ports_describe_limit(dp));
	json_array_append_new(problems, ephemeral_ports_describe_problem(dp));
	json_array_append_new(problems, vips_hooks_problem(dp));
	json_array_append_new(problems, vips_host_describe_problem(dp));
	director_append_status_problems(dp, problems);
	tunnel_peers_append_status_problems(dp, problems);
	routed_append_status_problems(dp, problems);
	serve_append_status_problems(dp, problems);
	json_object_set_new(o, "problems", problems);
	return o;
}
