// SPDX-License-Identifier: GPL-2.0
#include "pending_signals.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/log.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/engine/kddm_note.h"

#define REFUSALS_MS 5000 /* how long a supervisor may refuse a signal, which delays the node's return */

#define SIGNAL_BIT(sig) (1ULL << ((sig) - 1))
#define STOP_SIGNALS	(SIGNAL_BIT(SIGSTOP) | SIGNAL_BIT(SIGTSTP) | SIGNAL_BIT(SIGTTIN) | SIGNAL_BIT(SIGTTOU))

/* One signal at a time is delivered, and then removed from the table. */
static struct {
	bool is_busy;
	char app[APP_NAME_MAX];
	uint64_t since_ms; /* of the suspension */
	int sig;
	uint64_t refused_ms; /* uv_now() of the first of the current refusals, or 0 */
} delivery;

static void store(struct netd *n, const struct kddm_object *app, uint64_t signals, kddm_done_fn *done,
		  void *arg)
{
	struct kddm_batch *b = kddm_batch_new(n->kddm, true);
	json_auto_t *note = json_pack("{sb}", "signals", true);

	kddm_require(b, suspended_batch_add_signals(b, &n->sets, app, signals));
	kddm_batch_set_note(b, note);
	kddm_batch_submit(b, done, arg);
}

/* As in the kernel, SIGCONT and the stop signals discard each other. */
void pending_signal_add(struct netd *n, const struct kddm_object *app, int sig, kddm_done_fn *done, void *arg)
{
	const uint64_t discarded = sig == SIGCONT		    ? STOP_SIGNALS
				   : SIGNAL_BIT(sig) & STOP_SIGNALS ? SIGNAL_BIT(SIGCONT)
								    : 0;

	store(n, app, (suspended_signals(app) & ~discarded) | SIGNAL_BIT(sig), done, arg);
}

static uint64_t suspended_since_ms(const struct kddm_object *app)
{
	return ((const struct suspended_record *)app->value)->since_ms;
}

static bool is_current(const char *name, const struct kddm_object *app)
{
	return app && !strcmp(delivery.app, name) && delivery.since_ms == suspended_since_ms(app);
}

/* After a failure, the signal is sent again. The frozen process then still has only one pending, unless it is a real-time signal. */
static void on_removed(void *arg, const struct kddm_batch_result *result)
{
	delivery.is_busy = false;
}

static void on_sent(void *arg, int status, json_t *ok, json_t *error)
{
	struct netd *n = arg;
	const struct kddm_object *app = n->apps ? suspended_find_app(&n->sets, delivery.app, nullptr)
						: nullptr;

	if (ok && is_current(delivery.app, app)) {
		log_notice("application %s gets the signal %d before it continues", delivery.app,
			   delivery.sig);
		delivery.refused_ms = 0;
		store(n, app, suspended_signals(app) & ~SIGNAL_BIT(delivery.sig), on_removed, nullptr);
		return;
	}
	if (!ok && !delivery.refused_ms) {
		log_warn("cannot deliver the signal %d to %s: %s", delivery.sig, delivery.app,
			 rpc_reply_describe_failure(status, error));
		delivery.refused_ms = uv_now(n->loop);
	}
	delivery.is_busy = false;
}

enum pending_signals pending_signals_deliver(struct netd *n, const char *name)
{
	const struct kddm_object *app = suspended_find_app(&n->sets, name, nullptr);
	const uint64_t signals = suspended_signals(app);

	if (!signals)
		return SIGNALS_NONE;
	if (delivery.is_busy)
		return SIGNALS_PENDING;
	if (delivery.refused_ms && is_current(name, app)) {
		if (uv_now(n->loop) - delivery.refused_ms >= REFUSALS_MS)
			return SIGNALS_UNDELIVERABLE;
	} else if (delivery.refused_ms &&
		   is_current(delivery.app, suspended_find_app(&n->sets, delivery.app, nullptr))) {
		return SIGNALS_PENDING; /* another application's turn has not ended */
	} else {
		delivery.refused_ms = 0;
	}
	snprintf(delivery.app, sizeof(delivery.app), "%s", name);
	delivery.since_ms = suspended_since_ms(app);
	delivery.sig = __builtin_ffsll((long long)signals);
	delivery.is_busy = true;
	supervisor_send_request(supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), name),
				REQUEST(signal, .sig = (uint64_t)delivery.sig), -1, SUPERVISOR_MS, on_sent,
				n);
	return SIGNALS_PENDING;
}
