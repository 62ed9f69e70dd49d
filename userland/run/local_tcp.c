// SPDX-License-Identifier: GPL-2.0
#include "userland/run/local_tcp.h"

#include <errno.h>
#include <ssi/dynstream.h>
#include <stdbool.h>
#include <string.h>

#include "userland/lib/genl.h"
#include "userland/lib/log.h"
#include "userland/run/run.h"

#define SPIN_US 50 /* some round trips of a server that answers at once */

/* To ask for a module that is not there makes the kernel run modprobe: not again, in the pause of a move. */
static bool is_missing;

static bool is_wanted(void)
{
	return (run.opts.local_tcp == LOCAL_TCP_AUTO || run.opts.local_tcp == LOCAL_TCP_SPIN) &&
	       run.space.cgroup_id && !is_missing;
}

static void tell_module(uint8_t cmd)
{
	struct nlmsghdr *nlh;
	struct genl *g;
	int err;

	if (!is_wanted())
		return;
	err = genl_open(SSI_DYNSTREAM_FAMILY, SSI_DYNSTREAM_VERSION, &g);
	is_missing = err == -ENOENT || err == -EPROTONOSUPPORT;
	if (err == -ENOENT && run.opts.local_tcp == LOCAL_TCP_SPIN)
		log_err("--local-tcp spin has no effect without the module dynstream; `netctl check` says "
			"why it is missing");
	if (err == -ENOENT)
		return;
	if (err < 0) {
		log_err("the module dynstream is not used: %s",
			is_missing ? "the one that is loaded is of another release" : strerror(-err));
		return;
	}
	nlh = genl_message(g, cmd, 0);
	mnl_attr_put_u64(nlh, SSI_DYNSTREAM_A_GROUP, run.space.cgroup_id);
	if (cmd == SSI_DYNSTREAM_CMD_ADD && run.opts.local_tcp == LOCAL_TCP_SPIN)
		mnl_attr_put_u32(nlh, SSI_DYNSTREAM_A_SPIN, SPIN_US);
	err = genl_talk(g, nlh, NULL, NULL);
	if (err < 0)
		log_err("dynstream: %s", *genl_why(g) ? genl_why(g) : strerror(-err));
	genl_close(g);
}

void local_tcp_begin(void)
{
	tell_module(SSI_DYNSTREAM_CMD_ADD);
}

void local_tcp_end(void)
{
	tell_module(SSI_DYNSTREAM_CMD_REMOVE);
}
