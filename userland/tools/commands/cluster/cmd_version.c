/* SPDX-License-Identifier: GPL-2.0 */
/* netctl version: print the versions and warn if netctl and netd are incompatible. It works without netd. */
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/lib/util/version.h"
#include "userland/tools/netctl.h"

static json_t *netd_version(void)
{
	json_t *answer = nullptr, *o;

	if (netdclient_call("version", nullptr, nullptr, nullptr, &answer) < 0)
		return nullptr;
	o = json_incref(json_array_get(json_object_get(answer, "result"), 0));
	json_decref(answer);
	return o;
}

static int run_version(struct netctl *c)
{
	json_t *netd = netd_version(), *list;
	struct utsname u;

	uname(&u);
	list = json_pack("[{s:s, s:s, s:i, s:s}]", "program", "netctl", "version", SSI_VERSION, "protocol",
			 SSI_CTL_PROTOCOL, "kernel", u.release);
	if (netd)
		json_array_append(list, netd);
	if (!netctl_json(c, list)) {
		printf("netctl %s\n", SSI_VERSION);
		if (netd)
			printf("netd   %s\n", field_string(netd, "version") ?: "?");
		else
			printf("netd   is not running\n");
		printf("kernel %s\n", u.release);
	}
	if (netd && field_int(netd, "protocol") != SSI_CTL_PROTOCOL)
		fprintf(stderr,
			"netctl: netctl and netd use different protocol versions; after an upgrade, run "
			"`systemctl restart netd`\n");
	json_decref(netd);
	json_decref(list);
	return EXIT_OK;
}

const struct netctl_command cmd_version = {
	.name = "version",
	.summary = "show the versions of netctl and the running netd",
	.run = run_version,
};
