// SPDX-License-Identifier: GPL-2.0
/*
 * Sets up the parts that do not depend on any VIP: the BPF programs on the applications' cgroup and on the
 * network namespace, and the hold queue device. They are recreated if something else removes them.
 */
#include "datapath_int.h"
#include "userland/netd/datapath/routed/uplinks.h"
#include "userland/netd/datapath/tunnel/tunnel_peers.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/netd/system/vip/tunnel.h"

void datapath_open_hold_queue(struct datapath *dp)
{
	int err = hold_open(&dp->hold, dp->netd->loop);

	if (err) {
		dp->hold = nullptr;
		log_warn("no hold queue, so migrations will lose packets: %s: %s", HOLD_DEVICE,
			 strerror(-err));
	}
	dp->queue_hooks = HOOKS_NONE;
	dip_tables_set_hold_device_ifindex(dip_bpf_get_tables(dp->bpf),
					   dp->hold ? hold_ifindex(dp->hold) : 0);
}

static uint64_t slice_inode(void)
{
	const char *root = cgroup_root();
	char path[PATH_MAX + 16];
	struct stat st;

	snprintf(path, sizeof(path), "%s/" NETD_CGROUP, root ? root : "");
	return root && !stat(path, &st) ? st.st_ino : 0;
}

static int open_slice(struct datapath *dp)
{
	const char *root = cgroup_root();
	char path[PATH_MAX + 16];
	int fd;

	if (!root) {
		datapath_set_error(dp, "cgroup v2 is not mounted; run mount -t cgroup2 none /sys/fs/cgroup");
		return -ENOENT;
	}
	snprintf(path, sizeof(path), "%s/" NETD_CGROUP, root);
	if (mkdir(path, 0755) && errno != EEXIST)
		goto fail;
	fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd >= 0)
		return fd;
fail:
	datapath_set_error(dp, "cannot create cgroup %s: %m", path);
	return -errno;
}

static int attach(struct datapath *dp, enum dip_prog prog, int target, const char *name)
{
	int err = dip_bpf_attach_prog(dp->bpf, prog, target, 0, name);

	if (err)
		datapath_set_error(dp, "cannot attach %s: %s", name, dip_bpf_last_error());
	return err;
}

/*
 * Attaches the LSM programs. If they are unavailable, detaches old ones, which would block processes with
 * nobody to answer.
 */
static void attach_lsm(struct datapath *dp)
{
	if (dp->lsm && claim_lsm_attach(dp->lsm)) {
		snprintf(dp->lsm_error, sizeof(dp->lsm_error), "%s", claim_lsm_get_error_text());
		claim_lsm_close(take_ptr(dp->lsm));
	}
	if (!dp->lsm) {
		claim_lsm_detach(nullptr);
		log_info("the kernel will not wait for port claims: %s", dp->lsm_error);
	}
}

int datapath_attach_socket_hooks(struct datapath *dp)
{
	_close_ int slice = -1, netns = -1;
	int err = 0;

	if (dp->state == DATAPATH_ATTACHED)
		return 0;
	slice = open_slice(dp);
	if (slice < 0)
		return slice;
	netns = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
	if (netns < 0)
		return -errno;
	for (int prog = DIP_PROG_SOCK_CREATE; prog < DIP_PROGS && !err; prog++)
		err = attach(dp, prog, slice, dip_bpf_prog_name(prog));
	if (!err)
		err = attach(dp, DIP_PROG_SK_LOOKUP, netns, dip_bpf_prog_name(DIP_PROG_SK_LOOKUP));
	if (!err)
		attach_lsm(dp);
	if (!err)
		datapath_load_state_machine_handle_event(dp, DATAPATH_HOOKED);
	dp->slice = slice_inode();
	return err;
}

/* Reattaches the programs if their cgroup was removed, which can happen while it is empty. */
void datapath_reattach_lost_cgroup_hooks(struct datapath *dp)
{
	if (dp->state != DATAPATH_ATTACHED || dp->slice == slice_inode())
		return;
	log_warn("cgroup " NETD_CGROUP " was removed; recreating it");
	datapath_load_state_machine_handle_event(dp, DATAPATH_UNHOOKED);
	datapath_attach_socket_hooks(dp);
	dp->events->resync(dp->netd); /* events were missed in the meantime */
}

void datapath_recreate_lost_hold_device(struct datapath *dp)
{
	if (dp->state != DATAPATH_ATTACHED || !dp->hold || hold_keep(dp->hold))
		return;
	log_warn("%s was removed; recreating it", HOLD_DEVICE);
	hold_close(dp->hold, true);
	datapath_open_hold_queue(dp);
	vips_hooks_attach_queue(dp);
	datapath_ports_write_to_bpf(dp, nullptr);
}

void datapath_remove_from_kernel(struct datapath *dp)
{
	struct dip_bpf *bpf = dp->bpf;
	bool under_way = datapath_state_busy(dp->state);

	tunnel_remove(dp->rtnl);
	tunnel_peers_update(dp, false);
	datapath_load_state_machine_handle_event(dp, DATAPATH_UNWANTED);
	dp->bpf = nullptr;
	dp->events->resync(dp->netd); /* the event reader must let go of these maps' ring buffer */
	dp->bpf = bpf;
	if (!under_way) /* otherwise the running load or unload job finishes the removal */
		datapath_unload_bpf(dp);
	hold_close(dp->hold, true);
	dp->hold = nullptr;
	uplinks_remove_anchor(dp->rtnl);
	datapath_set_error(dp, "%s", "");
}
