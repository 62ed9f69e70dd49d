// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/setup/local_tcp.h"

#include <errno.h>
#include <ssi/dynstream.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/kernel/net/genl.h"
#include "userland/lib/kernel/tested_kernel.h"
#include "userland/lib/util/log.h"
#include "userland/run/app/run.h"

#define SPIN_US 50 /* busy-poll time: a few round trips to a fast server */

/*
 * Remembers that the module is missing, because each lookup would make the kernel run modprobe and add to
 * the freeze.
 */
static bool is_missing;

static bool is_wanted(void)
{
	return (run.opts.local_tcp == LOCAL_TCP_AUTO || run.opts.local_tcp == LOCAL_TCP_SPIN) &&
	       run.ns.cgroup_id && !is_missing;
}

static void send_module_cmd(uint8_t cmd)
{
	struct nlmsghdr *nlh;
	struct genl *g;
	int err;

	err = genl_open(SSI_DYNSTREAM_FAMILY, SSI_DYNSTREAM_VERSION, &g);
	is_missing = err == -ENOENT || err == -EPROTONOSUPPORT;
	if (err == -ENOENT && run.opts.local_tcp == LOCAL_TCP_SPIN)
		log_err("--local-tcp spin has no effect without the dynstream module; `netctl check` shows "
			"why it is missing");
	if (err == -ENOENT)
		return;
	if (err < 0) {
		log_err("cannot use the dynstream module: %s; run `netctl check`",
			is_missing ? "the loaded module is from another release" : strerror(-err));
		return;
	}
	nlh = genl_message(g, cmd, 0);
	mnl_attr_put_u64(nlh, SSI_DYNSTREAM_A_GROUP, run.ns.cgroup_id);
	if (cmd == SSI_DYNSTREAM_CMD_ADD && run.opts.local_tcp == LOCAL_TCP_SPIN)
		mnl_attr_put_u32(nlh, SSI_DYNSTREAM_A_SPIN, SPIN_US);
	err = genl_talk(g, nlh, nullptr, nullptr);
	if (err < 0)
		log_err("dynstream: %s", *genl_why(g) ? genl_why(g) : strerror(-err));
	genl_close(g);
}

void local_tcp_begin(void)
{
	if (!is_wanted())
		return;
	if (kernel_permits_tcp_internals())
		send_module_cmd(SSI_DYNSTREAM_CMD_ADD);
	else if (run.opts.local_tcp == LOCAL_TCP_SPIN)
		log_err("--local-tcp spin has no effect on an untested kernel; run `netctl check`");
}

void local_tcp_end(void)
{
	/* The operator may have withdrawn the consent since local_tcp_begin(). A lookup would load the module. */
	if (is_wanted() && access("/sys/module/" SSI_DYNSTREAM_FAMILY, F_OK) == 0)
		send_module_cmd(SSI_DYNSTREAM_CMD_REMOVE);
}
