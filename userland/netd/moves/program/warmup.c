// SPDX-License-Identifier: GPL-2.0
/* Runs `criu check` once at startup to fill CRIU's feature cache. Only its exit status is observed. */
#include <stdlib.h>

#include "warmup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/netd.h"

static void closed(uv_handle_t *h)
{
	free(h);
}

static void on_criu_exit(uv_process_t *p, int64_t status, int sig)
{
	if (status || sig)
		log_debug("criu check exited with status %d, signal %d", (int)status, sig);
	uv_close((uv_handle_t *)p, closed);
}

void warmup_criu(struct netd *n)
{
	uv_process_t *p = calloc(1, sizeof(*p));
	char *args[] = {"nice", n->conf.criu, "--no-default-config", "check", NULL};
	uv_process_options_t o = {.file = args[0], .args = args, .exit_cb = on_criu_exit};
	int err;

	if (!p)
		return;
	unsetenv("CRIU_CONFIG_FILE"); /* use the same configuration as a migration */
	err = uv_spawn(n->loop, p, &o);
	if (err) {
		log_debug("%s: %s", n->conf.criu, uv_strerror(err));
		uv_close((uv_handle_t *)p, closed);
		return;
	}
	uv_unref((uv_handle_t *)p);
}
