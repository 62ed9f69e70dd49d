// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/options/option_fields.h"

#include <stdlib.h>
#include <string.h>

#include "userland/run/app/options/opts.h"

/* The compiler derives the type, so that it cannot differ from that of the member. */
/* clang-format off */
#define MEMBER(member)                                                                              \
	offsetof(struct run_opts, member),                                                          \
	_Generic(((struct run_opts *)nullptr)->member, bool: FIELD_SWITCH, int: FIELD_NUMBER,          \
		 enum local_tcp: FIELD_NUMBER, char *: FIELD_NAME, const char *: FIELD_WORD)
/* clang-format on */

const struct option_field option_fields[] = {
	{"name", MEMBER(given_name)},
	{"user", MEMBER(user)},
	{"home", MEMBER(localhost)},
	{"hostname", MEMBER(hostname), "hostname"},
	{"detach", MEMBER(detach), "detached"},
	{"ipc", MEMBER(ipc_host), "ipc-host"},
	{"source", MEMBER(source_node), "source-node"},
	{"calls", MEMBER(calls_all), "calls-all"},
	{"affinity", MEMBER(by_client), "by-client"},
	{"share", MEMBER(share)},
	{"weight", MEMBER(weight), "weight"},
	{"local-tcp", MEMBER(local_tcp)},
	{"health-interval", MEMBER(health.interval_ms)},
	{"health-timeout", MEMBER(health.timeout_ms)},
	{"health-failures", MEMBER(health.failures)},
	{"keeper", MEMBER(supervisor)},
	{"queued", MEMBER(queued)},
	{"node", MEMBER(node)},
	{0},
};

const struct option_field *option_field_find(const char *name)
{
	for (const struct option_field *f = option_fields; f->name; f++)
		if (!strcmp(f->name, name))
			return f;
	abort();
}
