// SPDX-License-Identifier: GPL-2.0
#include "modules.h"

#include <string.h>
#include <sys/syscall.h>

#include <ssi/dip.h>
#include <ssi/core.h>

#include "userland/lib/kernel/values.h"
#include "userland/lib/util/child.h"
#include "userland/lib/util/log.h"
#include "userland/netd/host/bpf/claim_lsm.h"
#include "userland/netd/host/bpf/dip_module.h"
#include "userland/netd/host/hold/hold.h"

#define POLL_MS	   50
#define REPLACE_MS 5000 /* the node's lease must outlast the restart of netd */

/* The kernel frees an unpinned BPF program, and its reference to a module, only a few RCU grace periods later. */
int kernel_module_unload(const char *name, unsigned int limit_ms)
{
	for (unsigned int waited = 0;; waited += POLL_MS) {
		if (!syscall(SYS_delete_module, name, O_NONBLOCK) || errno == ENOENT)
			return 0;
		if (errno != EAGAIN || waited >= limit_ms)
			return -errno;
		usleep(POLL_MS * 1000);
	}
}

int kernel_module_unload_ssi_core(unsigned int limit_ms)
{
	claim_lsm_detach(NULL);
	return hold_remove() ?: kernel_module_unload(SSI_CORE_FAMILY, limit_ms);
}

static int unload_dip(unsigned int limit_ms)
{
	return dip_module_detach_device(0) ?: kernel_module_unload(SSI_DIP_FAMILY, limit_ms);
}

static void replace_if_outdated(const char *name, long version, int (*unload)(unsigned int limit_ms))
{
	int err;

	if (value_read("", version, "/sys/module/%s/version", name) == version)
		return;
	err = unload(REPLACE_MS);
	if (err)
		log_warn("cannot unload the module %s of another release: %s", name, strerror(-err));
	else if (child_run_silently((const char *const[]){"modprobe", name, NULL}) == 0)
		log_notice("reloaded the module %s, which was from another release", name);
}

void kernel_modules_replace_outdated(void)
{
	replace_if_outdated(SSI_DIP_FAMILY, DIP_ABI, unload_dip);
	replace_if_outdated(SSI_CORE_FAMILY, SSI_CORE_VERSION, kernel_module_unload_ssi_core);
}
