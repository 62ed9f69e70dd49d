// SPDX-License-Identifier: GPL-2.0
#include "criu_trial.h"

#include <stdlib.h>
#include <string.h>

#include "criu_version.h"
#include "userland/lib/proto/supervisor/fastpath_probe.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/system/loop/spawn.h"

constexpr unsigned int FIRST_TRIAL_MS = 3000; /* by then the node has joined and CRIU has probed the kernel */
constexpr unsigned int WATCH_MS = 1000;

static struct {
	uv_timer_t timer;
	struct stat tried, passed; /* CRIU's executable */
	unsigned int running;
	bool lacks_hooks;
} trials;

struct trial {
	struct netd *netd;
	struct stat criu;
	void (*done)(void *arg, bool has_passed);
	void *arg;
};

static void on_trial_exit(void *arg, const struct spawn_result *result)
{
	_free_ struct trial *t = arg;

	trials.running--;
	trials.lacks_hooks = result->status == PROBE_LACKS_HOOKS;
	if (!result->failure)
		trials.passed = t->criu;
	if (trials.lacks_hooks)
		log_warn(CRIU_HOOKLESS_REASON
			 ", so this node refuses migrations, checkpoints and shadows; see `netctl check`");
	else if (result->failure)
		log_warn("the fast path for TCP connections does not work on this node; see `netctl check`");
	else if (!t->done)
		log_info("the fast path for TCP connections works on this node");
	if (t->done && t->netd->apps) /* otherwise netd is shutting down */
		t->done(t->arg, !result->failure);
}

static bool start_trial(struct netd *n, void (*done)(void *arg, bool has_passed), void *arg)
{
	char *argv[] = {"ssi-run", FASTPATH_PROBE_OPTION, n->conf.criu, nullptr};
	struct trial *t = must(malloc(sizeof(*t)));
	const struct spawn_options options = {argv, .output = SPAWN_SILENT, .done = on_trial_exit, .arg = t};

	*t = (struct trial){n, move_criu_file(n), done, arg};
	trials.tried = t->criu;
	if (spawn_child_process(n->loop, &options, nullptr) < 0) {
		free(t);
		return false;
	}
	trials.running++;
	return true;
}

void criu_trial_request(struct netd *n, void (*done)(void *arg, bool has_passed), void *arg)
{
	const struct stat now = move_criu_file(n);
	const bool has_passed = now.st_ino && move_criu_is_same_file(&now, &trials.passed);

	if (has_passed || !start_trial(n, done, arg))
		done(arg, has_passed);
}

static void try_if_changed(uv_timer_t *timer)
{
	struct netd *n = timer->data;
	const char *when = getenv("NETD_FASTPATH_TEST") ?: "";
	const struct stat now = move_criu_file(n);

	if (trials.running || !n->apps || (!strcmp(when, "on-demand") && !trials.lacks_hooks))
		return;
	if (!move_criu_is_same_file(&now, &trials.tried) &&
	    !member_node_is_witness(n->member, member_own_node_number(n->member)))
		start_trial(n, nullptr, nullptr);
}

void criu_trial_watch(struct netd *n)
{
	trials.timer.data = n;
	uv_timer_init(n->loop, &trials.timer);
	uv_timer_start(&trials.timer, try_if_changed, FIRST_TRIAL_MS, WATCH_MS);
	uv_unref((uv_handle_t *)&trials.timer);
}

bool criu_trial_lacks_hooks(void)
{
	return trials.lacks_hooks;
}

void criu_trial_repeat(void)
{
	trials.tried = (struct stat){0};
}
