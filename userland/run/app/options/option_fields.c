// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/options/option_fields.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "userland/run/app/options/opts.h"

const struct option_field option_fields[] = {
	{"name", offsetof(struct run_opts, given_name)},
	{"user", offsetof(struct run_opts, user)},
	{"home", offsetof(struct run_opts, localhost)},
	{"hostname", offsetof(struct run_opts, hostname), "hostname"},
	{"detach", offsetof(struct run_opts, detach), "detached"},
	{"ipc", offsetof(struct run_opts, ipc_host), "ipc-host"},
	{"source", offsetof(struct run_opts, source_node), "source-node"},
	{"calls", offsetof(struct run_opts, calls_all), "calls-all"},
	{"affinity", offsetof(struct run_opts, by_client), "by-client"},
	{"share", offsetof(struct run_opts, share)},
	{"weight", offsetof(struct run_opts, weight), "weight"},
	{"local-tcp", offsetof(struct run_opts, local_tcp)},
	{"health-interval", offsetof(struct run_opts, health.interval_ms)},
	{"health-timeout", offsetof(struct run_opts, health.timeout_ms)},
	{"health-failures", offsetof(struct run_opts, health.failures)},
	{"keeper", offsetof(struct run_opts, supervisor)},
	{"queued", offsetof(struct run_opts, queued)},
	{"node", offsetof(struct run_opts, node)},
	{0},
};

size_t option_offset(const char *name)
{
	for (const struct option_field *f = option_fields; f->name; f++)
		if (!strcmp(f->name, name))
			return f->offset;
	abort();
}
