// SPDX-License-Identifier: GPL-2.0
/* Updates the `apps` table for local applications: marks an application as running and releases its name. */
#include "apps_int.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/failure/exits.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/tables/engine/kddm_note.h"

/* One run of an application. A later run under the same name has a different epoch. */
struct app_run {
	struct netd *netd;
	uint64_t epoch;
	bool tried;
	struct app_record value; /* the record to publish */
	char name[APP_NAME_MAX];
};

/* Identify the run that the table currently lists under this name. */
static struct app_run *run_new(struct netd *n, const char *name, const struct kddm_object *obj)
{
	struct app_run *l = must(calloc(1, sizeof(*l)));

	l->netd = n;
	l->epoch = obj->epoch;
	snprintf(l->name, sizeof(l->name), "%s", name);
	return l;
}

static bool run_is_current(const struct app_run *l, struct app_record *v, const struct kddm_object **obj)
{
	return l->netd->apps && tables_read_app_record(&l->netd->sets, l->name, v, obj) &&
	       (*obj)->epoch == l->epoch;
}

static void on_run_written(void *arg, int status, uint64_t index)
{
	struct app_run *l = arg;

	if (index && l->tried)
		exits_forget(l->name, l->epoch);
	free(l);
}

/*
 * A program that exits immediately may do so before the log entry that publishes its PID is applied. The
 * name must still be released.
 */
static int release_fill(void *arg, struct kddm_batch *b)
{
	struct app_run *l = arg;
	struct netd *n = l->netd;
	const struct kddm_object *obj;

	/* If a migration has started in the meantime, its outcome decides who owns the name. */
	if (!run_is_current(l, nullptr, &obj) ||
	    (l->tried && tables_read_migration_record(&n->sets, l->name, nullptr, nullptr)))
		return KDDM_NO_CHANGE;
	l->tried = true;
	kddm_batch_set_note(b, exits_find(n, l->name, l->epoch));
	return kddm_remove(b, n->sets.apps, l->name, strlen(l->name), obj->version)
		       ?: claims_add_app_port_releases_to_batch(n->claims, b, l->name);
}

void apps_release_name_claim(struct netd *n, const char *name)
{
	static const struct kddm_write_retry_ops release = {.fill = release_fill, .done = on_run_written};
	const struct kddm_object *obj;
	struct app_record v;

	if (!tables_read_app_record(&n->sets, name, &v, &obj) || v.node != member_own_node_number(n->member))
		return;
	if (app_successor(n, name) == SUCCESSOR_SHADOW)
		return; /* the takeover releases the name, and records the reason */
	kddm_write_with_retry(n->kddm, &release, run_new(n, name, obj));
}

static int publish_fill(void *arg, struct kddm_batch *b)
{
	struct app_run *l = arg;
	const struct kddm_object *obj;
	struct app_record v;

	if (!run_is_current(l, &v, &obj) || v.state != APP_STARTING)
		return KDDM_NO_CHANGE;
	return kddm_put(b, l->netd->sets.apps, l->name, strlen(l->name), &l->value, sizeof(l->value),
			obj->version);
}

/*
 * `value` is the record with which the application was started. The PID is known only after the supervisor
 * has started the program.
 */
void apps_publish_running_record(struct netd *n, const char *name, const struct app_record *value,
				 uint32_t pid)
{
	static const struct kddm_write_retry_ops write = {.fill = publish_fill, .done = on_run_written};
	const struct kddm_object *obj;
	struct app_run *l;

	if (!tables_read_app_record(&n->sets, name, nullptr, &obj))
		return;
	l = run_new(n, name, obj);
	l->value = *value;
	l->value.state = APP_RUNNING;
	l->value.pid = pid;
	kddm_write_with_retry(n->kddm, &write, l);
}

void apps_mark_running(struct netd *n, const char *name, uint32_t pid)
{
	struct app_record v;

	if (tables_read_app_record(&n->sets, name, &v, nullptr) &&
	    v.node == member_own_node_number(n->member))
		apps_publish_running_record(n, name, &v, pid);
}
