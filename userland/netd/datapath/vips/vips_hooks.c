// SPDX-License-Identifier: GPL-2.0
/*
 * Each interface has one data path: the one set in netd.conf, or else netfilter if one of its VIPs requests
 * it.
 *
 * When the data path changes, the new hooks are attached before the old ones are removed. In between, a
 * packet passes both, which reach the same verdict from the same tables. Only packets released from the
 * hold queue must not be processed twice, and the event loop releases none while this code runs.
 *
 * The BPF programs serve an interface for as long as the module cannot. That is also how a module of another
 * release is replaced: it is unused once its hooks are gone, unless the operator's DIP rules still refer to it.
 */
#include "userland/lib/proto/messages/network.h"
#include "userland/netd/datapath/datapath_int.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/netd/datapath/routed/uplinks.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/net/undo.h"
#include "userland/netd/system/bpf/dip_module.h"
#include "userland/netd/system/modules.h"

#define LOAD_RETRY_MS 10000

#define NO_MODULE	 "the netfilter data path needs the module dip, which cannot be loaded"
#define NO_MODULE_REMEDY "run `netctl check` on that node for the cause; the module is in netssi-dkms"

const char *vips_hooks_name(enum vip_hooks hooks)
{
	return hooks == HOOKS_NETFILTER ? "netfilter" : hooks == HOOKS_EBPF ? "ebpf" : "none";
}

bool vips_hooks_by_module(const struct datapath *dp, bool asked)
{
	const char *chosen = dp->netd->conf.datapath;

	return strcmp(chosen, "auto") ? !strcmp(chosen, "netfilter") : asked;
}

static enum vip_hooks wanted_on(const struct datapath *dp, int ifindex)
{
	bool asked = false;

	for (int i = 0; i < DATAPATH_VIPS; i++)
		asked |= dp->vips[i].used && dp->vips[i].link.index == ifindex && dp->vips[i].value.datapath;
	return vips_hooks_by_module(dp, asked) ? HOOKS_NETFILTER : HOOKS_EBPF;
}

/* ---- loading the module, in a worker because the event loop must renew the lease ---- */
struct load_job {
	uv_work_t work;
	struct datapath *dp;	/* event loop thread only */
	struct peer_call *call; /* peer request to answer, or NULL */
	int err;
};

static void load_work(uv_work_t *work)
{
	struct load_job *job = work->data;

	job->err = kernel_module_load_dip();
}

static void answer(struct peer_call *call, int err)
{
	json_t *reply = err ? error_new(KIND_FAILED, NO_MODULE_REMEDY, NO_MODULE) : json_object();

	json_object_set_new(reply, "refused", json_boolean(err));
	peer_call_send_reply(call, reply);
}

static void load_done(uv_work_t *work, int status)
{
	struct load_job *job = work->data;
	struct datapath *dp = job->dp;

	dp->module = (struct dip_loading){.failed_ms = job->err ? uv_now(work->loop) : 0};
	if (!datapath_state_stopped(dp->state)) {
		if (job->call) /* an upgrade must not make the command for an existing VIP fail */
			answer(job->call, job->err == -EPROTO ? 0 : job->err);
		datapath_schedule_vip_check(dp);
	}
	free(job);
	datapath_unref(dp);
}

static void load(struct datapath *dp, struct peer_call *call)
{
	struct load_job *job = must(calloc(1, sizeof(*job)));

	*job = (struct load_job){.work.data = job, .dp = dp, .call = call};
	uv_queue_work(dp->netd->loop, &job->work, load_work, load_done); /* fails only without a function */
	dp->handles++;
	dp->module.under_way = true;
}

/*
 * Returns 0 if this release's module is loaded, -EINPROGRESS during the first attempt, or -ENOENT after a failure,
 * also during retries.
 */
static int module_status(struct datapath *dp)
{
	const struct dip_loading *m = &dp->module;

	if (!m->under_way && dip_module_is_loaded() && !kernel_module_dip_is_outdated())
		return 0;
	if (!m->under_way && (!m->failed_ms || uv_now(dp->netd->loop) - m->failed_ms >= LOAD_RETRY_MS))
		load(dp, nullptr);
	return m->failed_ms ? -ENOENT : -EINPROGRESS;
}

/* Peer request: can this node provide the data path that a VIP needs? */
static void on_datapath_request(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct datapath *dp = arg;

	if (vips_hooks_by_module(dp, DECODE(vip_datapath_request, request).netfilter))
		load(dp, call);
	else
		answer(call, 0);
}

void vips_hooks_start(struct datapath *dp)
{
	if (peer_register_call_handler(dp->netd->peers, "vip-datapath", on_datapath_request, dp))
		log_err("cannot register the peer handler for data path checks");
}

/* ---- netd's own devices: they use BPF programs if any VIP interface does ---- */
static enum vip_hooks for_own_devices(const struct datapath *dp)
{
	enum vip_hooks hooks = HOOKS_NONE;

	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].hooks != HOOKS_NONE && hooks != HOOKS_EBPF)
			hooks = dp->vips[i].hooks;
	return hooks;
}

int vips_hooks_attach_tunnel(struct datapath *dp, int ifindex, const char *pin)
{
	int hooked = 0, err = 0;

	dip_module_list_attached_devices(SSI_DIP_TUNNEL, &hooked, 1);
	if (for_own_devices(dp) == HOOKS_NETFILTER) {
		if (hooked != ifindex || dip_bpf_has_replaced_incompatible_tables(dp->bpf))
			err = dip_module_attach_device(dp->bpf, ifindex, SSI_DIP_TUNNEL);
		if (!err)
			dip_bpf_detach_link(dp->bpf, pin);
		return err;
	}
	if (dip_bpf_get_pinned_link_prog_state(dp->bpf, DIP_PROG_TC_TUNNEL, ifindex, pin) != DIP_LINK_OURS)
		err = dip_bpf_attach_prog(dp->bpf, DIP_PROG_TC_TUNNEL, ifindex, 0, pin);
	return err || !hooked ? err : dip_module_detach_device(hooked);
}

static int attach_queue_hooks(struct datapath *dp, enum vip_hooks hooks, int ifindex)
{
	const char *in = dip_bpf_prog_name(DIP_PROG_TC_TAP), *out = dip_bpf_prog_name(DIP_PROG_TC_BACK);
	int err;

	if (hooks == HOOKS_EBPF) {
		err = dip_bpf_attach_prog(dp->bpf, DIP_PROG_TC_TAP, ifindex, 0, in);
		err = err ?: dip_bpf_attach_prog(dp->bpf, DIP_PROG_TC_BACK, ifindex, 0, out);
		if (!err)
			dip_module_detach_device(ifindex);
		return err;
	}
	err = dip_module_attach_device(dp->bpf, ifindex, SSI_DIP_QUEUE);
	if (!err) {
		dip_bpf_detach_link(dp->bpf, in);
		dip_bpf_detach_link(dp->bpf, out);
	}
	return err;
}

int vips_hooks_attach_queue(struct datapath *dp)
{
	enum vip_hooks hooks = for_own_devices(dp);
	int err;

	if (!dp->hold || hooks == HOOKS_NONE || hooks == dp->queue_hooks)
		return 0;
	err = attach_queue_hooks(dp, hooks, hold_ifindex(dp->hold));
	if (err)
		datapath_set_error(dp, "cannot attach to %s: %s", HOLD_DEVICE, dip_bpf_last_error());
	else
		dp->queue_hooks = hooks;
	return err;
}

/* ---- interfaces ---- */
struct pin {
	char name[IFNAMSIZ + 8];
};

static struct pin pin_of(const char *way, const struct vip *v)
{
	struct pin p;

	snprintf(p.name, sizeof(p.name), "%s-%s", way, v->link.name);
	return p;
}

static int attach_bpf(struct datapath *dp, struct vip *v)
{
	int err = dip_bpf_attach_prog(dp->bpf, DIP_PROG_TC_OUT, v->link.index, 0, pin_of("out", v).name);

	err = err ?: dip_bpf_attach_prog(dp->bpf, DIP_PROG_TC_IN, v->link.index, 0, pin_of("in", v).name);
	if (err) {
		snprintf(v->state, sizeof(v->state), "cannot attach to %s: %s", v->link.name,
			 dip_bpf_last_error());
		return err;
	}
	dip_module_detach_device(v->link.index);
	v->hooks = HOOKS_EBPF;
	return 0;
}

static int attach_module(struct datapath *dp, struct vip *v)
{
	int err = module_status(dp);

	if (err) {
		snprintf(v->state, sizeof(v->state), "%s",
			 err == -EINPROGRESS ? VIP_STARTING : NO_MODULE "; `netctl check` shows the cause");
		return err;
	}
	err = dip_module_attach_device(dp->bpf, v->link.index, SSI_DIP_INTERFACE);
	if (err) {
		snprintf(v->state, sizeof(v->state), "cannot attach to %s: %s", v->link.name,
			 dip_bpf_last_error());
		return err;
	}
	dip_bpf_detach_link(dp->bpf, pin_of("out", v).name);
	dip_bpf_detach_link(dp->bpf, pin_of("in", v).name);
	v->hooks = HOOKS_NETFILTER;
	return 0;
}

/* Returns true if this netd or a previous one attached BPF programs to the interface. */
static bool has_bpf(const struct datapath *dp, const struct vip *v)
{
	return v->hooks == HOOKS_EBPF ||
	       dip_bpf_get_pinned_link_prog_state(dp->bpf, DIP_PROG_TC_IN, v->link.index,
						  pin_of("in", v).name) != DIP_LINK_NONE;
}

/* If the module cannot be used, the BPF programs serve the interface until a retry succeeds. */
static int switch_to_module(struct datapath *dp, struct vip *v)
{
	const bool is_outdated = kernel_module_dip_is_outdated();
	int err = attach_module(dp, v);

	if (!err || (err == -EINPROGRESS && !is_outdated && !has_bpf(dp, v)))
		return err;
	dp->postponed = true;
	err = v->hooks == HOOKS_NONE ? attach_bpf(dp, v) : 0;
	if (err && is_outdated) /* its tables get no more leases, and it cannot be unloaded while hooked */
		dip_module_detach_device(0);
	return err;
}

/* If the BPF programs cannot be attached, an interface keeps the module's hooks until a retry succeeds. */
static int switch_to_bpf(struct datapath *dp, struct vip *v)
{
	const int err = attach_bpf(dp, v);

	if (!err || v->hooks != HOOKS_NETFILTER)
		return err;
	dp->postponed = true;
	dip_bpf_detach_link(dp->bpf, pin_of("out", v).name);
	return 0;
}

/* The further uplinks of a routed VIP get the same data path as its interface. */
static int attach_uplinks(struct datapath *dp, struct vip *v)
{
	for (struct vip_uplink *u = v->uplinks; u < v->uplinks + v->n_uplinks; u++) {
		struct vip on = {.link = u->link};
		int err = u->hooks == v->hooks	   ? 0
			  : v->hooks == HOOKS_EBPF ? attach_bpf(dp, &on)
						   : attach_module(dp, &on);

		if (err && u->hooks == HOOKS_NONE) {
			memcpy(v->state, on.state, sizeof(v->state));
			return err;
		}
		dp->postponed |= err != 0;
		u->hooks = err ? u->hooks : v->hooks;
		if (undo_no_lro(&u->link))
			log_warn("cannot disable large receive offload on %s: large packets will be lost",
				 u->link.name);
	}
	return 0;
}

int vips_hooks_attach(struct datapath *dp, struct vip *v)
{
	enum vip_hooks was = v->hooks, hooks = wanted_on(dp, v->link.index);
	int err = was == hooks ? 0 : hooks == HOOKS_EBPF ? switch_to_bpf(dp, v) : switch_to_module(dp, v);

	if (err)
		return err;
	if (was != HOOKS_NONE && was != v->hooks)
		log_notice("the data path on %s is now %s", v->link.name, vips_hooks_name(v->hooks));
	err = vips_hooks_attach_queue(dp);
	if (err)
		snprintf(v->state, sizeof(v->state), "%s", dp->error);
	return err ?: attach_uplinks(dp, v);
}

void vips_hooks_detach_unused(struct datapath *dp)
{
	int ifindex[2 * DATAPATH_VIPS],
		n = dip_module_list_attached_devices(SSI_DIP_INTERFACE, ifindex, 2 * DATAPATH_VIPS);

	while (n-- > 0) {
		bool used = false;

		for (int i = 0; i < DATAPATH_VIPS; i++)
			used |= dp->vips[i].exposed && vip_uses_interface(&dp->vips[i], ifindex[n]);
		if (!used)
			dip_module_detach_device(ifindex[n]);
	}
}

json_t *vips_hooks_problem(const struct datapath *dp)
{
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = &dp->vips[i];

		if (v->hooks == HOOKS_NETFILTER && wanted_on(dp, v->link.index) == HOOKS_EBPF)
			return json_pack("{ss,ss++,ss}", "severity", "warning", "problem", v->link.name,
					 " still uses netfilter: ", "the BPF programs cannot be attached",
					 "remedy",
					 "`netctl check` may show the cause; netd retries automatically");
		if (v->hooks == HOOKS_EBPF && wanted_on(dp, v->link.index) == HOOKS_NETFILTER &&
		    (dp->module.failed_ms || !dp->module.under_way))
			return json_pack("{ss,ss++,ss}", "severity", "warning", "problem", v->link.name,
					 " still uses its BPF programs: ", "the module dip cannot be used",
					 "remedy",
					 "`netctl check` shows the cause; netd retries automatically");
	}
	return nullptr;
}
