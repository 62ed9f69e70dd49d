// SPDX-License-Identifier: GPL-2.0
/*
 * An interface has one data path: that of netd.conf, else netfilter when one of its addresses asks for it.
 *
 * When it changes, the new hooks come before the old ones go. Meanwhile a packet meets both, which decide alike on the same
 * tables. Only what comes out of the hold queue must not be decided twice; the loop releases nothing while it is in here.
 */
#include "datapath_int.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/log.h"
#include "userland/netd/host/dip_module.h"

#define LOAD_AGAIN_MS 10000

#define NO_MODULE	 "the netfilter data path needs the module dip, which does not load"
#define NO_MODULE_REMEDY "`netctl check` there says why; netssi-dkms has the module"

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

/* ---- the module comes into the kernel: in a worker, for the loop has a lease to renew ---- */
struct load_job {
	uv_work_t work;
	struct datapath *dp;	/* loop thread only */
	struct peer_call *call; /* who asked, or NULL */
	int err;
};

static void load_work(uv_work_t *work)
{
	struct load_job *job = work->data;

	job->err = dip_module_load();
}

static void answer(struct peer_call *call, int err)
{
	peer_call_answer(call, !err ? json_object()
				    : json_pack("{ss,si,ss,sb}", "error", NO_MODULE, "code", CTL_FAILED,
						"remedy", NO_MODULE_REMEDY, "refused", 1));
}

static void load_done(uv_work_t *work, int status)
{
	struct load_job *job = work->data;
	struct datapath *dp = job->dp;

	dp->module = (struct dip_loading){.failed_ms = job->err ? uv_now(work->loop) : 0};
	if (!datapath_state_stopped(dp->state)) {
		if (job->call)
			answer(job->call, job->err);
		datapath_settle(dp);
	}
	free(job);
	datapath_put(dp);
}

static int load(struct datapath *dp, struct peer_call *call)
{
	struct load_job *job = calloc(1, sizeof(*job));
	int err;

	if (!job)
		return -ENOMEM;
	*job = (struct load_job){.work.data = job, .dp = dp, .call = call};
	err = uv_queue_work(dp->netd->loop, &job->work, load_work, load_done);
	if (err) {
		free(job);
		return err;
	}
	dp->handles++;
	dp->module.under_way = true;
	return 0;
}

/* 0, -EINPROGRESS, or -ENOENT, also while it is tried again. */
static int module_is_there(struct datapath *dp)
{
	const struct dip_loading *m = &dp->module;

	if (!m->under_way && dip_module_loaded())
		return 0;
	if (!m->under_way && (!m->failed_ms || uv_now(dp->netd->loop) - m->failed_ms >= LOAD_AGAIN_MS))
		load(dp, NULL);
	return m->failed_ms ? -ENOENT : -EINPROGRESS;
}

/* Could this node serve an address that asks for netfilter, or one that does not? */
static void on_question(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct datapath *dp = arg;
	int err = 0;

	if (!vips_hooks_by_module(dp, json_is_true(json_object_get(request, "netfilter"))) ||
	    (err = load(dp, call)))
		answer(call, err);
}

void vips_hooks_start(struct datapath *dp)
{
	if (peer_handle(dp->netd->peers, "vip-datapath", on_question, dp))
		log_err("cannot answer the peers about data paths");
}

/* ---- netd's own devices: BPF programs, unless no interface has any ---- */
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

	dip_module_devices(SSI_DIP_TUNNEL, &hooked, 1);
	if (for_own_devices(dp) == HOOKS_NETFILTER) {
		if (hooked != ifindex || dip_bpf_foreign(dp->bpf))
			err = dip_module_attach(dp->bpf, ifindex, SSI_DIP_TUNNEL);
		if (!err)
			dip_bpf_detach(dp->bpf, pin);
		return err;
	}
	if (dip_bpf_link(dp->bpf, DIP_PROG_TC_TUNNEL, ifindex, pin) != DIP_LINK_OURS)
		err = dip_bpf_attach(dp->bpf, DIP_PROG_TC_TUNNEL, ifindex, 0, pin);
	return err || !hooked ? err : dip_module_detach(hooked);
}

static int queue_by(struct datapath *dp, enum vip_hooks hooks, int ifindex)
{
	const char *in = dip_bpf_prog_name(DIP_PROG_TC_TAP), *out = dip_bpf_prog_name(DIP_PROG_TC_BACK);
	int err;

	if (hooks == HOOKS_EBPF) {
		err = dip_bpf_attach(dp->bpf, DIP_PROG_TC_TAP, ifindex, 0, in);
		err = err ?: dip_bpf_attach(dp->bpf, DIP_PROG_TC_BACK, ifindex, 0, out);
		if (!err)
			dip_module_detach(ifindex);
		return err;
	}
	err = dip_module_attach(dp->bpf, ifindex, SSI_DIP_QUEUE);
	if (!err) {
		dip_bpf_detach(dp->bpf, in);
		dip_bpf_detach(dp->bpf, out);
	}
	return err;
}

int vips_hooks_attach_queue(struct datapath *dp)
{
	enum vip_hooks hooks = for_own_devices(dp);
	int err;

	if (!dp->hold || hooks == HOOKS_NONE || hooks == dp->queue_hooks)
		return 0;
	err = queue_by(dp, hooks, hold_ifindex(dp->hold));
	if (err)
		datapath_set_error(dp, "cannot attach to %s: %s", HOLD_DEVICE, dip_bpf_error());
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

static int by_bpf(struct datapath *dp, struct vip *v)
{
	int err = dip_bpf_attach(dp->bpf, DIP_PROG_TC_OUT, v->link.index, 0, pin_of("out", v).name);

	err = err ?: dip_bpf_attach(dp->bpf, DIP_PROG_TC_IN, v->link.index, 0, pin_of("in", v).name);
	if (err) {
		snprintf(v->state, sizeof(v->state), "cannot attach to %s: %s", v->link.name,
			 dip_bpf_error());
		return err;
	}
	dip_module_detach(v->link.index);
	v->hooks = HOOKS_EBPF;
	vips_xdp_attach(dp, v);
	return 0;
}

static int by_module(struct datapath *dp, struct vip *v)
{
	int err = module_is_there(dp);

	if (err) {
		snprintf(v->state, sizeof(v->state), "%s",
			 err == -EINPROGRESS ? VIP_STARTING : NO_MODULE "; `netctl check` says why");
		return err;
	}
	err = dip_module_attach(dp->bpf, v->link.index, SSI_DIP_INTERFACE);
	if (err) {
		snprintf(v->state, sizeof(v->state), "cannot attach to %s: %.200s%s", v->link.name,
			 dip_bpf_error(), err == -EPROTO ? "; rmmod dip" : "");
		if (err ==
		    -EPROTO) /* its tables get no lease any more, and it cannot be unloaded while it has hooks */
			dip_module_detach(0);
		return err;
	}
	dip_bpf_detach(dp->bpf, pin_of("out", v).name);
	dip_bpf_detach(dp->bpf, pin_of("in", v).name);
	v->hooks = HOOKS_NETFILTER;
	return 0;
}

/* Of this netd or of an earlier one. */
static bool has_bpf(const struct datapath *dp, const struct vip *v)
{
	return v->hooks == HOOKS_EBPF ||
	       dip_bpf_link(dp->bpf, DIP_PROG_TC_IN, v->link.index, pin_of("in", v).name) != DIP_LINK_NONE;
}

/* An interface that is served goes on with what it has until the other can be had. */
static int change(struct datapath *dp, struct vip *v, enum vip_hooks hooks)
{
	int err = hooks == HOOKS_EBPF ? by_bpf(dp, v) : by_module(dp, v);

	if (!err || !(hooks == HOOKS_EBPF ? v->hooks == HOOKS_NETFILTER : has_bpf(dp, v)))
		return err;
	dp->postponed = true;
	if (v->hooks == HOOKS_NETFILTER)
		dip_bpf_detach(dp->bpf, pin_of("out", v).name);
	return v->hooks == HOOKS_NONE ? by_bpf(dp, v) : 0;
}

int vips_hooks_attach(struct datapath *dp, struct vip *v)
{
	enum vip_hooks was = v->hooks, hooks = wanted_on(dp, v->link.index);
	int err = was == hooks ? 0 : change(dp, v, hooks);

	if (err)
		return err;
	if (v->hooks == HOOKS_NETFILTER)
		vips_xdp_detach(dp, v);
	if (was != HOOKS_NONE && was != v->hooks)
		log_notice("the data path on %s is now %s", v->link.name, vips_hooks_name(v->hooks));
	err = vips_hooks_attach_queue(dp);
	if (err)
		snprintf(v->state, sizeof(v->state), "%s", dp->error);
	return err;
}

void vips_hooks_detach_unused(struct datapath *dp)
{
	int ifindex[2 * DATAPATH_VIPS], n = dip_module_devices(SSI_DIP_INTERFACE, ifindex, 2 * DATAPATH_VIPS);

	while (n-- > 0) {
		bool used = false;

		for (int i = 0; i < DATAPATH_VIPS; i++)
			used |= dp->vips[i].exposed && dp->vips[i].link.index == ifindex[n];
		if (!used)
			dip_module_detach(ifindex[n]);
	}
}

bool vips_hooks_are_bpf(const struct datapath *dp, const char *ifname)
{
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].hooks == HOOKS_EBPF && !strcmp(dp->vips[i].link.name, ifname))
			return true;
	return false;
}

json_t *vips_hooks_problem(const struct datapath *dp)
{
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = &dp->vips[i];

		if (v->hooks == HOOKS_NETFILTER && wanted_on(dp, v->link.index) == HOOKS_EBPF)
			return json_pack("{ss,ss++,ss}", "severity", "warning", "problem", v->link.name,
					 " keeps netfilter: ", "the BPF programs cannot be attached",
					 "remedy", "`netctl check` may say why; netd tries again by itself");
		if (v->hooks == HOOKS_EBPF && wanted_on(dp, v->link.index) == HOOKS_NETFILTER &&
		    (dp->module.failed_ms || !dp->module.under_way))
			return json_pack("{ss,ss++,ss}", "severity", "warning", "problem", v->link.name,
					 " keeps its BPF programs: ", "the module dip cannot be used",
					 "remedy", "`netctl check` says why; netd tries again by itself");
	}
	return NULL;
}
