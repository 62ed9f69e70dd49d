// SPDX-License-Identifier: GPL-2.0
/*
 * Runs the takeover hooks with run-parts(8), so its usual rules apply. timeout(1) kills everything that
 * they start.
 */
#include "director_hooks.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "userland/netd/datapath/datapath_int.h"
#include "director.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/system/run_parts.h"
#include "userland/netd/system/net/mac.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/paths.h"

#define HOOKS_DIR NETD_ETC_DIR "/takeover.d"
#define LIMIT_S	  "60"
#define RETRY_MS  5000
#define ATTEMPTS  3   /* before another node tries */
#define TIMED_OUT 124 /* the exit status of timeout(1) */

enum run_state { RUN_NONE, RUN_UNDER_WAY, RUN_GOOD, RUN_FAILED };

/* The hook run of one VIP. */
struct run {
	struct director_hooks *hooks;
	enum run_state state;
	unsigned int failures;
	uint64_t began_ms;
	struct child *process; /* in RUN_UNDER_WAY */
	struct beat again;     /* retry timer in RUN_FAILED */
};

struct director_hooks {
	struct datapath *dp;
	struct run run[DATAPATH_VIPS];
};

static void run_ended(struct run *r, bool good)
{
	r->process = nullptr;
	r->state = good ? RUN_GOOD : RUN_FAILED;
	r->failures = good ? 0 : r->failures + 1;
	if (!good) {
		beat_start(&r->again);
		/* wait a full interval before the retry */
		r->again.last_ms = uv_now(r->hooks->dp->netd->loop);
	}
	director_schedule_selection(r->hooks->dp);
}

static void exited(void *arg, const struct spawn_result *result)
{
	struct run *r = arg;

	if (result->failure)
		log_err("a hook in " HOOKS_DIR " %s; retrying the hooks in %d s",
			result->status == TIMED_OUT ? "took more than " LIMIT_S " s" : "failed",
			RETRY_MS / 1000);
	if (result->failure && uv_now(r->hooks->dp->netd->loop) - r->began_ms >= ATTEMPTS * RETRY_MS)
		r->failures = ATTEMPTS;
	run_ended(r, !result->failure);
}

static void on_retry(void *arg)
{
	struct run *r = arg;

	beat_stop(&r->again);
	r->state = RUN_NONE;
	director_schedule_selection(r->hooks->dp);
}

static void warn_of_skipped(void)
{
	struct skipped_part part;

	if (run_parts_skipped(HOOKS_DIR, &part))
		log_warn("%s; %s", part.text, part.remedy);
}

static int start_hooks(struct run *r, const struct vip *v, uint32_t former)
{
	struct datapath *dp = r->hooks->dp;
	struct ipaddr addr = vip_ip_address(v);
	char address[80], device[48], mac[48], node[96], from[96];
	char *args[] = {"timeout",	   "--kill-after=5", LIMIT_S, "run-parts",
			"--exit-on-error", HOOKS_DIR,	     nullptr};
	char *env[] = {SPAWN_BASE_ENV, address, device, mac, node, from, nullptr};
	char text[MAC_TEXT];

	snprintf(address, sizeof(address), "NETSSI_ADDRESS=%s", ipaddr_text(&addr));
	snprintf(device, sizeof(device), "NETSSI_DEVICE=%s", v->link.name);
	snprintf(mac, sizeof(mac), "NETSSI_MAC=%s", mac_text(v->link.mac, text));
	snprintf(node, sizeof(node), "NETSSI_NODE=%s", datapath_node_name(dp, datapath_own_node_number(dp)));
	snprintf(from, sizeof(from), "NETSSI_FORMER=%s", former ? datapath_node_name(dp, former) : "");
	warn_of_skipped();
	r->state = RUN_UNDER_WAY;
	r->began_ms = uv_now(dp->netd->loop);
	return spawn_child_process(dp->netd->loop,
				   &(struct spawn_options){args, env, .done = exited, .arg = r}, &r->process);
}

bool director_hooks_exist(void)
{
	return !access(HOOKS_DIR, F_OK);
}

enum director_step director_hooks_run_or_poll(struct director_hooks *h, const struct vip *v,
					      const struct director_entry *e)
{
	struct run *r = &h->run[v->value.index];
	int err;

	if (!v->exposed)
		return e->step;
	if (r->state == RUN_NONE && (e->step == DIRECTOR_HAS || !director_hooks_exist()))
		*r = (struct run){.hooks = h, .state = RUN_GOOD, .again = r->again};
	if (r->state == RUN_NONE && (err = start_hooks(r, v, e->former))) {
		log_err("cannot run the hooks in " HOOKS_DIR ": %s", uv_strerror(err));
		run_ended(r, false);
	}
	if (r->state == RUN_UNDER_WAY)
		return e->step;
	return r->state == RUN_GOOD ? DIRECTOR_HAS : DIRECTOR_FAILED;
}

bool director_hooks_keep_failing(const struct director_hooks *h, int index)
{
	return h->run[index].failures >= ATTEMPTS;
}

void director_hooks_terminate(struct director_hooks *h, int index)
{
	struct run *r = &h->run[index];

	spawn_terminate_and_forget_child(&r->process);
	beat_stop(&r->again);
	r->state = RUN_NONE;
	r->failures = 0;
}

struct director_hooks *director_hooks_new(struct datapath *dp)
{
	struct director_hooks *h = must(calloc(1, sizeof(*h)));

	h->dp = dp;
	for (int i = 0; i < DATAPATH_VIPS; i++)
		h->run[i] = (struct run){.hooks = h,
					 .again = {.every_ms = RETRY_MS, .due = on_retry, .arg = &h->run[i]}};
	return h;
}

void director_hooks_free(struct director_hooks *h)
{
	for (int i = 0; i < DATAPATH_VIPS; i++)
		director_hooks_terminate(h, i);
	free(h);
}
