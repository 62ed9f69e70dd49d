// SPDX-License-Identifier: GPL-2.0
/*
 * Loads the BPF programs and tables, reusing what a previous netd pinned, and unloads them. Both are slow
 * and run in worker threads, because the event loop must keep renewing the lease.
 */
#include "datapath_int.h"

#include <assert.h>
#include <errno.h>
#include <linux/magic.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include "userland/netd/datapath/socket_tracking.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/bpf/bpf_log.h"
#include "userland/netd/system/bpf/dip_module.h"

/* A callback for the end of loading. The result is in dp->bpf or dp->error. */
struct load_waiter {
	struct load_waiter *next;
	void (*fn)(void *arg);
	void *arg;
};

void datapath_load_state_machine_handle_event(struct datapath *dp, enum datapath_event event)
{
	int next = datapath_state_next(dp->state, event);

	assert(next >= 0);
	dp->state = (enum datapath_state)next;
}

/* ---- loading ---- */
static int ensure_bpffs(struct datapath *dp)
{
	struct statfs fs;

	if (!statfs("/sys/fs/bpf", &fs) && fs.f_type == BPF_FS_MAGIC)
		return 0;
	if (!mount("bpf", "/sys/fs/bpf", "bpf", 0, "mode=0700"))
		return 0;
	datapath_set_error(dp,
			   "cannot pin maps: /sys/fs/bpf is not a BPF file system and cannot be mounted: %m");
	return -errno;
}

static int check_kernel(struct datapath *dp)
{
	struct stat st;

	if (stat("/sys/kernel/btf/vmlinux", &st) || !st.st_size) {
		datapath_set_error(
			dp, "this kernel has no BTF (CONFIG_DEBUG_INFO_BTF); boot a kernel that has it");
		return -ENOTSUP;
	}
	return ensure_bpffs(dp);
}

static uint64_t netns_cookie(void)
{
	_close_ int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	uint64_t cookie = 0;
	socklen_t len = sizeof(cookie);

	if (fd < 0 || getsockopt(fd, SOL_SOCKET, SO_NETNS_COOKIE, &cookie, &len))
		return 0;
	return cookie;
}

struct load_job {
	uv_work_t work;
	struct datapath *dp; /* event loop thread only */
	struct dip_bpf *bpf;
	struct claim_lsm *lsm; /* if NULL, see lsm_error */
	uint16_t self;
	bool reused;
	int err;
	char error[DATAPATH_ERROR], lsm_error[DATAPATH_ERROR];
	struct bpf_log log;
};

/* The verifier runs for about half a second, so drop this worker's real-time priority meanwhile. */
static void load_work(uv_work_t *work)
{
	const struct sched_param behind = {0};
	struct sched_param usual;
	struct load_job *job = work->data;
	int policy = sched_getscheduler(0);

	sched_getparam(0, &usual);
	sched_setscheduler(0, SCHED_OTHER, &behind);
	job->err = dip_bpf_load(&job->bpf, nullptr, job->self, &job->reused);
	job->log = *bpf_log_get();
	if (job->err)
		snprintf(job->error, sizeof(job->error), "%s", dip_bpf_last_error());
	else if (claim_lsm_load(&job->lsm, nullptr))
		snprintf(job->lsm_error, sizeof(job->lsm_error), "%s", claim_lsm_get_error_text());
	if (policy >= 0)
		sched_setscheduler(0, policy, &usual);
}

static void finish_load(struct datapath *dp, struct load_job *job)
{
	if (job->err) {
		datapath_load_state_machine_handle_event(dp, DATAPATH_FAILED);
		if (strcmp(dp->error, job->error)) /* the load is retried */
			bpf_log_report(&job->log);
		datapath_set_error(dp, "%s", job->error);
		return;
	}
	datapath_load_state_machine_handle_event(dp, DATAPATH_LOAD_DONE);
	dp->bpf = take_ptr(job->bpf);
	dp->lsm = take_ptr(job->lsm);
	memcpy(dp->lsm_error, job->lsm_error, sizeof(dp->lsm_error));
	if (datapath_own_node_number(dp))
		dip_tables_set_own_node_number(dip_bpf_get_tables(dp->bpf), datapath_own_node_number(dp));
	dip_tables_set_netns_cookie(dip_bpf_get_tables(dp->bpf), netns_cookie());
	datapath_open_hold_queue(dp);
	ephemeral_ports_write_cgroups_to_bpf(dp);
	datapath_write_node_lease_to_bpf(dp);
	datapath_set_error(dp, "%s", "");
	log_info("data path loaded%s", job->reused ? ", reusing the existing tables"
				       : dip_bpf_has_replaced_incompatible_tables(dp->bpf)
					       ? ", replacing another version"
					       : "");
	dp->events->resync(dp->netd);
	vips_apply_to_kernel(dp);
	datapath_track_sockets(dp);
	datapath_reenable_node_lease_if_synced(dp);
}

static void notify_waiters(struct datapath *dp)
{
	struct load_waiter *w, *all = dp->waiters;

	dp->waiters = nullptr;
	while ((w = all)) {
		all = w->next;
		if (!datapath_state_stopped(dp->state))
			w->fn(w->arg);
		free(w);
	}
}

static void load_done(uv_work_t *work, int status)
{
	struct load_job *job = work->data;
	struct datapath *dp = job->dp;

	if (dp->state == DATAPATH_LOADING) {
		finish_load(dp, job);
	} else if (dp->state != DATAPATH_STOPPED) { /* an unload was requested during the load */
		dp->bpf = take_ptr(job->bpf);
		datapath_unload_bpf(dp);
	}
	if (job->bpf)
		dip_bpf_close(job->bpf);
	claim_lsm_close(job->lsm);
	free(job);
	if (!datapath_state_busy(dp->state))
		notify_waiters(dp);
	datapath_unref(dp);
}

void datapath_add_load_done_callback(struct datapath *dp, void (*fn)(void *arg), void *arg)
{
	struct load_waiter *w = must(calloc(1, sizeof(*w)));

	*w = (struct load_waiter){dp->waiters, fn, arg};
	dp->waiters = w;
}

static bool programs_are_loading(const struct datapath *dp)
{
	return dp->state == DATAPATH_LOADING || dp->state == DATAPATH_RELOADING;
}

bool datapath_defer_call_if_loading(struct datapath *dp, void (*fn)(void *arg), void *arg)
{
	if (!programs_are_loading(dp))
		return false;
	datapath_add_load_done_callback(dp, fn, arg);
	return true;
}

bool datapath_load_is_pending(const struct datapath *dp)
{
	return (programs_are_loading(dp) && !dp->error[0]) || (dp->module.under_way && !dp->module.failed_ms);
}

bool datapath_is_unloaded(const struct datapath *dp)
{
	return dp->state == DATAPATH_OUT;
}

int datapath_load_bpf(struct datapath *dp)
{
	struct load_job *job;
	int err;

	if (dp->bpf)
		return 0;
	if (dp->state != DATAPATH_OUT) {
		datapath_load_state_machine_handle_event(dp, DATAPATH_WANTED);
		return -EINPROGRESS;
	}
	err = check_kernel(dp);
	if (err)
		return err;
	job = must(calloc(1, sizeof(*job)));
	job->dp = dp;
	job->self = datapath_own_node_number(dp);
	job->work.data = job;
	err = uv_queue_work(dp->netd->loop, &job->work, load_work, load_done);
	if (err) {
		free(job);
		return err;
	}
	datapath_load_state_machine_handle_event(dp, DATAPATH_WANTED);
	dp->handles++;
	datapath_write_node_lease_to_bpf(dp);
	return -EINPROGRESS;
}

/* ---- unloading ---- */
/*
 * Programs are detached from interfaces and cgroups one at a time, and the kernel waits for all CPUs each
 * time.
 */
struct unload_job {
	uv_work_t work;
	struct datapath *dp; /* event loop thread only */
	struct dip_bpf *bpf;
};

static void unload_work(uv_work_t *work)
{
	struct unload_job *job = work->data;

	if (job->bpf)
		dip_bpf_close(job->bpf);
	dip_module_detach_device(0);
	dip_bpf_detach_and_unpin_all(nullptr);
}

static void finish_unload(struct datapath *dp)
{
	bool again = dp->state == DATAPATH_RELOADING;

	datapath_load_state_machine_handle_event(dp, DATAPATH_UNLOAD_DONE);
	if (!again || datapath_load_bpf(dp) != -EINPROGRESS)
		notify_waiters(dp);
}

static void unload_done(uv_work_t *work, int status)
{
	struct unload_job *job = work->data;
	struct datapath *dp = job->dp;

	free(job);
	finish_unload(dp);
	datapath_unref(dp);
}

/* Unloads whatever this netd loaded and whatever a previous netd left behind. */
void datapath_unload_bpf(struct datapath *dp)
{
	struct unload_job *job = must(malloc(sizeof(*job)));

	claim_lsm_close(take_ptr(dp->lsm));
	dp->events->unload(dp->netd);
	*job = (struct unload_job){.work.data = job, .dp = dp, .bpf = take_ptr(dp->bpf)};
	dp->handles++;
	uv_queue_work(dp->netd->loop, &job->work, unload_work,
		      unload_done); /* fails only without a function */
}
