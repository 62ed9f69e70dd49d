// SPDX-License-Identifier: GPL-2.0
/*
 * The commands service-*. A command that changes a service first catches up with the cluster, so that it decides on the
 * current state. If its write conflicts with another one, it decides again.
 */
#include <errno.h>
#include <string.h>

#include "command.h"
#include "service_report.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/ask.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/tables/engine/kddm_note.h"

#define WRITE_MS  30000
#define RELOAD_MS 120000

struct handler {
	const char *cmd;
	enum verb verb;
	struct netd *netd;
};

void service_command_free(struct service_command *c)
{
	json_decref(c->args.json);
	json_decref(c->definition);
	free(c);
}

static void decide(void *arg, int status);

static void on_written(void *arg, const struct kddm_batch_result *result)
{
	const int status = kddm_result_error(result);
	struct service_command *c = arg;
	const bool may_retry = result->status ? status == -EAGAIN : status != -EINVAL;

	if (!status && c->netd->ctl) {
		c->changed = true;
		service_command_reply_when_finished(c);
	} else {
		decide(c, may_retry && uv_now(c->netd->loop) - c->begun_ms < WRITE_MS ? 0 : status);
	}
}

static void write_change(struct service_command *c)
{
	struct kddm_batch *b = kddm_batch_new(c->netd->kddm, true);
	struct service_record v;
	const int r = service_command_add_to_batch(c, b, &v);

	c->wanted = v;
	if (!r) {
		kddm_batch_set_note(b, ctl_request_note(c->request));
		kddm_batch_submit(b, on_written, c);
		return;
	}
	kddm_batch_free(b);
	if (r == KDDM_NO_CHANGE)
		service_command_reply_when_finished(c);
	else
		decide(c, r);
}

static void decide(void *arg, int status)
{
	struct service_command *c = arg;

	if (status || !c->netd->ctl) {
		ctl_reply_table_write_error(c->request, status ?: -ENOTCONN, c->name);
	} else if (service_command_validate(c)) {
		write_change(c);
		return;
	}
	service_command_free(c);
}

static struct service_command *command_new(const struct handler *h, struct ctl_request *r, json_t *args)
{
	struct service_command *c = must(malloc(sizeof(*c)));

	*c = (struct service_command){.netd = h->netd,
				      .request = r,
				      .verb = h->verb,
				      .args = DECODE(service_change, json_incref(args)),
				      .kills = service_stop_timeout_log_position(),
				      .begun_ms = uv_now(h->netd->loop)};
	strlcpy(c->name, c->args.name ?: "", sizeof(c->name));
	return c;
}

static void ctl_change(void *handler, struct ctl_request *r, json_t *args)
{
	struct service_command *c = command_new(handler, r, args);

	kddm_read_barrier(c->netd->kddm, decide, c);
}

static void ctl_check(void *handler, struct ctl_request *r, json_t *args)
{
	struct service_command *c = command_new(handler, r, args);

	if (service_command_validate(c))
		service_command_reply_with_forecast(c);
	else
		service_command_free(c);
}

static void on_caught_up(void *request, int status)
{
	if (status)
		ctl_reply_table_write_error(request, status, "cannot read the current state");
	else
		ctl_reply_ok(request, nullptr);
}

/* netctl sends this request before it reads a definition that it is going to change. */
static void ctl_catch_up(void *arg, struct ctl_request *r, json_t *args)
{
	kddm_read_barrier(((struct netd *)arg)->kddm, on_caught_up, r);
}

/* ---- service-reload: one instance, on the node that runs it ---- */

static void on_reloaded(void *arg, int status, json_t *ok, json_t *error)
{
	peer_call_send_reply(arg, status < 0 ? answer_error("see `netctl logs`", "%s",
							    rpc_reply_describe_failure(status, nullptr))
					     : json_incref(ok ?: error));
}

static void peer_reload(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	struct supervisor *k =
		n->apps ? supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps),
						       DECODE(service_reload_request, request).app ?: "")
			: nullptr;

	if (k)
		supervisor_send_request(k, REQUEST(reload), -1, RELOAD_MS, on_reloaded, call);
	else
		peer_call_send_reply(call, answer_error_of(KIND_BUSY, "try again",
							   "the application is not running on this node"));
}

static void ctl_reload(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const char *name = DECODE(service_reload_request, args).app ?: "";
	struct app_record app;

	if (tables_read_app_record(&n->sets, name, &app, nullptr))
		ask_node(n, r, app.node, "service-reload", json_incref(args), RELOAD_MS + ASK_MS);
	else
		apps_reply_unknown_app_error(n, r, name);
}

int service_commands_register(struct netd *n)
{
	static struct handler changes[] = {{"service-add", VERB_ADD},	  {"service-rollback", VERB_ROLLBACK},
					   {"service-await", VERB_AWAIT}, {"service-start", VERB_START},
					   {"service-stop", VERB_STOP},	  {"service-restart", VERB_RESTART},
					   {"service-del", VERB_DEL}};
	static struct handler checks[] = {{"service-add-check", VERB_ADD},
					  {"service-del-check", VERB_DEL},
					  {"service-rollback-check", VERB_ROLLBACK}};
	const unsigned int flags = CTL_ROOT | CTL_MEMBER | CTL_QUORUM;

	for (size_t i = 0; i < ARRAY_SIZE(changes); i++) {
		changes[i].netd = n;
		ctl_register_command(n->ctl, changes[i].cmd, flags, ctl_change, &changes[i]);
	}
	for (size_t i = 0; i < ARRAY_SIZE(checks); i++) {
		checks[i].netd = n;
		ctl_register_command(n->ctl, checks[i].cmd, flags | CTL_OFTEN, ctl_check, &checks[i]);
	}
	ctl_register_command(n->ctl, "catch-up", flags | CTL_OFTEN, ctl_catch_up, n);
	ctl_register_command(n->ctl, "service-reload", CTL_ROOT | CTL_MEMBER, ctl_reload, n);
	return peer_register_call_handler(n->peers, "service-reload", peer_reload, n);
}
