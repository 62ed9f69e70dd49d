// SPDX-License-Identifier: GPL-2.0
/* Runs `criu check` once at startup to fill CRIU's feature cache. */
#include <stdlib.h>

#include "warmup.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/netd.h"

void criu_warm_up_feature_cache(struct netd *n)
{
	char *argv[] = {"nice", n->conf.criu, "--no-default-config", "check", nullptr};

	unsetenv("CRIU_CONFIG_FILE"); /* use the same configuration as a migration */
	spawn_child_process(n->loop, &(struct spawn_options){argv, .output = SPAWN_SILENT}, nullptr);
}
