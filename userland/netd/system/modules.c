// SPDX-License-Identifier: GPL-2.0
#include "modules.h"

#include <string.h>
#include <sys/syscall.h>

#include <ssi/dip.h>
#include <ssi/core.h>

#include "userland/lib/kernel/values.h"
#include "userland/lib/util/system/child.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/bpf/claim_lsm.h"
#include "userland/netd/system/bpf/dip_module.h"
#include "userland/netd/system/hold/hold.h"

#define POLL_MS	   50
#define UNHOOK_MS  1000 /* for the event loop to remove the hooks of an outdated dip */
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
	claim_lsm_detach(nullptr);
	return hold_remove() ?: kernel_module_unload(SSI_CORE_FAMILY, limit_ms);
}

static bool is_outdated(const char *name, long version)
{
	return value_read("", version, "/sys/module/%s/version", name) != version;
}

static void load_again(const char *name, long version)
{
	if (child_run_silently((const char *const[]){"modprobe", name, nullptr}) == 0 &&
	    !is_outdated(name, version))
		log_notice("reloaded the module %s, which was from another release", name);
}

bool kernel_module_dip_is_outdated(void)
{
	return is_outdated(SSI_DIP_FAMILY, DIP_ABI);
}

int kernel_module_load_dip(void)
{
	if (kernel_module_dip_is_outdated() && !kernel_module_unload(SSI_DIP_FAMILY, UNHOOK_MS))
		load_again(SSI_DIP_FAMILY, DIP_ABI);
	return dip_module_load() ?: kernel_module_dip_is_outdated() ? -EPROTO : 0;
}

/* A dip that has hooks keeps serving until the new tables are ready; see vips_hooks.c. */
void kernel_modules_replace_outdated(void)
{
	int err;

	if (kernel_module_dip_is_outdated() && !kernel_module_unload(SSI_DIP_FAMILY, 0))
		load_again(SSI_DIP_FAMILY, DIP_ABI);
	if (!is_outdated(SSI_CORE_FAMILY, SSI_CORE_VERSION))
		return;
	err = kernel_module_unload_ssi_core(REPLACE_MS);
	if (err)
		log_warn("cannot unload the module ssi_core of another release: %s", strerror(-err));
	else
		load_again(SSI_CORE_FAMILY, SSI_CORE_VERSION);
}
