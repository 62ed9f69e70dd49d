// SPDX-License-Identifier: GPL-2.0
#include "app_operation.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/netd.h"

#define RESTORES (APP_OP_BIT(APP_OP_RESTORE) | APP_OP_BIT(APP_OP_TAKEOVER))
#define DUMPS                                                                                        \
	(APP_OP_BIT(APP_OP_DRY_RUN) | APP_OP_BIT(APP_OP_MIGRATION) | APP_OP_BIT(APP_OP_CHECKPOINT) | \
	 APP_OP_BIT(APP_OP_SHADOW_SETUP))

struct app_operation {
	struct app_operation *next;
	enum app_operation_kind kind;
	bool awaits_data;
	char app[APP_NAME_MAX];
};

static struct app_operation *operations;

/* Returns a set of APP_OP_BIT(). If `app` is NULL, the set covers all applications. */
static unsigned int running_here(const char *app)
{
	unsigned int kinds = 0;

	for (const struct app_operation *op = operations; op; op = op->next)
		if (!app || !strcmp(op->app, app))
			kinds |= APP_OP_BIT(op->kind);
	return kinds;
}

static unsigned int running(struct netd *n, const char *app)
{
	const struct app_status status = app_status(n, app);

	return running_here(app) | app_operations_in_tables(&status);
}

bool app_operation_is_running(struct netd *n, const char *app, enum app_operation_kind kind)
{
	return running(n, app) & APP_OP_BIT(kind);
}

static const struct app_conflict *find_obstacle(struct netd *n, const char *app, enum app_operation_kind kind)
{
	static const struct app_conflict too_old = {KIND_FAILED, SUPERVISOR_TOO_OLD,
						    SUPERVISOR_TOO_OLD_REMEDY};

	if (APP_OP_BIT(kind) & (DUMPS | RESTORES) && n->apps &&
	    supervisor_is_too_old(
		    supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app)))
		return &too_old;
	return app_conflict_find(kind, running(n, app));
}

bool app_operation_is_admitted(struct netd *n, const char *app, enum app_operation_kind kind)
{
	return !find_obstacle(n, app, kind);
}

json_t *app_operation_refusal(struct netd *n, const char *app, enum app_operation_kind kind)
{
	const struct app_conflict *c = find_obstacle(n, app, kind);
	json_t *error;

	if (!c)
		return nullptr;
	error = must(c->follows_name ? answer_error_of(c->kind, c->remedy, "%s %s", app, c->text)
				     : answer_error_of(c->kind, c->remedy, "%s", c->text));
	if (c->is_busy)
		json_object_set_new(error, "busy", json_true());
	return error;
}

struct app_operation *app_operation_adopt(const char *app, enum app_operation_kind kind)
{
	struct app_operation *op = must(malloc(sizeof(*op)));

	*op = (struct app_operation){.next = operations, .kind = kind};
	snprintf(op->app, sizeof(op->app), "%s", app);
	operations = op;
	return op;
}

json_t *app_operation_begin(struct netd *n, const char *app, enum app_operation_kind kind,
			    struct app_operation **op)
{
	json_t *refusal = app_operation_refusal(n, app, kind);

	if (!refusal)
		*op = app_operation_adopt(app, kind);
	return refusal;
}

void app_operation_end(struct app_operation **op)
{
	struct app_operation **p = &operations;

	if (!*op)
		return;
	while (*p != *op)
		p = &(*p)->next;
	*p = (*op)->next;
	free(*op);
	*op = nullptr;
}

bool app_is_being_restored(const char *app)
{
	return running_here(app) & RESTORES;
}

bool app_any_is_being_restored(void)
{
	return running_here(nullptr) & RESTORES;
}

void app_operation_set_awaits_data(struct app_operation *op, bool awaits_data)
{
	op->awaits_data = awaits_data;
}

bool app_restore_awaits_data(const char *app)
{
	for (const struct app_operation *op = operations; op; op = op->next)
		if (op->awaits_data && !strcmp(op->app, app))
			return true;
	return false;
}
