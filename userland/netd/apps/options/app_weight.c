// SPDX-License-Identifier: GPL-2.0
/* The `weight` command: updates a backend's weight in the `apps` table. */
#include "app_weight.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/messages/apps.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/tables/records/kept_table.h"
#include "userland/netd/tables/records/service_table.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/tables/engine/kddm_note.h"

#define WRITE_MS 2000 /* give up after this long without a quorum */

struct weigh {
	struct netd *netd;
	struct ctl_request *request;
	char app[APP_NAME_MAX];
	uint16_t share;
};

/* Only the application record is written here. claims_group.c then updates its port claims. */
static int fill_weight_update(void *arg, struct kddm_batch *b)
{
	const struct kddm_object *obj;
	struct weigh *w = arg;
	struct app_record v;

	if (!tables_read_app_record(&w->netd->sets, w->app, &v, &obj) || !v.share)
		return -ENOENT;
	if (v.share == w->share)
		return KDDM_NO_CHANGE;
	kddm_batch_set_note(b, ctl_request_note(w->request));
	v.share = w->share;
	if (v.flags & APP_SERVICE) /* the backend keeps the weight when it restarts */
		kddm_require(b, service_state_batch_add_set_field(b, &w->netd->sets, w->app, "weight",
								  json_integer(w->share - 1)));
	return kddm_put(b, w->netd->sets.apps, obj->key, obj->key_len, &v, sizeof(v), obj->version);
}

static void on_weight_written(void *arg, int status, uint64_t index)
{
	struct weigh *w = arg;

	if (status == -ENOENT)
		ctl_fail(w->request, CTL_FAILED, "`netctl apps` lists the applications", "%s has exited",
			 w->app);
	else if (status)
		ctl_reply_table_write_error(w->request, status, w->app);
	else
		ctl_reply_ok(w->request, json_pack("[{ss si sb}]", "app", w->app, "weight", w->share - 1,
						   "changed", index != 0));
	free(w);
}

static bool has_balanced_port(struct netd *n, const char *app)
{
	const struct kddm_object *obj;

	kddm_for_each(n->sets.ports, obj)
	{
		const struct port_claim_record *v = obj->value;

		if (v->share && ((const struct port_claim_key *)obj->key)->vip != PORT_VIP_LOCAL &&
		    !strcmp(v->app, app))
			return true;
	}
	return false;
}

static void ctl_weight(void *arg, struct ctl_request *r, json_t *args)
{
	static const struct kddm_write_retry_ops write = {
		.fill = fill_weight_update, .done = on_weight_written, .limit_ms = WRITE_MS};
	const struct weight_arguments given = DECODE(weight_arguments, args);
	const char *app = given.app ?: "";
	const int64_t weight = given_or(given.weight, -1);
	struct netd *n = arg;
	struct app_record v;
	struct weigh *w;

	if (weight < 0 || weight > PORT_WEIGHT_MAX || !*app || strlen(app) >= APP_NAME_MAX) {
		ctl_fail(r, CTL_USAGE, "usage: netctl weight APP N",
			 "an application name and a weight from 0 to %d are required", PORT_WEIGHT_MAX);
		return;
	}
	if (service_find(&n->sets, app)) {
		ctl_fail(r, CTL_FAILED,
			 "use `netctl service set` with --share and --weight, or name one backend as "
			 "NAME@NODE",
			 "service %s gets its weight from its definition", app);
		return;
	}
	if (!tables_read_app_record(&n->sets, app, &v, nullptr)) {
		apps_reply_unknown_app_error(n, r, app);
		return;
	}
	if (!v.share) {
		ctl_fail(r, CTL_FAILED, "start it with ssi-run --share",
			 "%s is not a backend of a load-balanced port", app);
		return;
	}
	w = must(calloc(1, sizeof(*w)));
	if (!has_balanced_port(n, app))
		ctl_send_event_to_client(
			r, json_pack("{so}", "user_note",
				     json_sprintf("%s listens on no VIP, and its weight does not affect the "
						  "clients of localhost; see `netctl ports`",
						  app)));
	w->netd = n;
	w->request = r;
	w->share = (uint16_t)(weight + 1);
	memcpy(w->app, app, strlen(app));
	kddm_write_with_retry(n->kddm, &write, w);
}

void app_weight_settle(struct netd *n, const char *name)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), name);
	const struct supervisor_status *status = supervisor_get_status(k);
	struct app_record v;

	if (k && tables_read_app_record(&n->sets, name, &v, nullptr) && v.share &&
	    v.share - 1 != status->weight)
		supervisor_send_request(k, REQUEST(weight, .weight = v.share - 1), -1, SUPERVISOR_MS,
					supervisor_ignore_reply, nullptr);
}

void app_weight_start(struct netd *n)
{
	ctl_register_command(n->ctl, "weight", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_weight, n);
}
