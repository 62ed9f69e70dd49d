// SPDX-License-Identifier: GPL-2.0
#include "exits.h"

#include <stdio.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/history/history.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/paths.h"

#define EXITS_DIR NETD_RUN_DIR "/exits" /* has one file for each name */

struct noted_exit {
	LIST_ENTRY(noted_exit) link;
	char name[APP_NAME_MAX];
	json_t *event;
	uint64_t epoch;
	uint64_t since_ms; /* of the run; 0 if the tables were not current */
	bool is_job;
};

static LIST_HEAD(, noted_exit) exits;

static struct noted_exit *find(const char *name)
{
	struct noted_exit *x = LIST_FIRST(&exits);

	while (x && strcmp(x->name, name))
		x = LIST_NEXT(x, link);
	return x;
}

static const char *path_of(const struct noted_exit *x)
{
	static char path[sizeof(EXITS_DIR) + APP_NAME_MAX];

	snprintf(path, sizeof(path), EXITS_DIR "/%s", x->name);
	return path;
}

static struct noted_exit *add(const char *name, json_t *event)
{
	struct noted_exit *x = must(calloc(1, sizeof(*x)));

	snprintf(x->name, sizeof(x->name), "%.*s", APP_NAME_MAX - 1, name);
	x->event = json_incref(event);
	LIST_INSERT_HEAD(&exits, x, link);
	return x;
}

/* The supervisor of a detached application is gone by the time that another netd could ask it. */
static void save(const struct noted_exit *x)
{
	json_auto_t *saved = json_pack("{sO sI sb}", "event", x->event, "since_ms", (json_int_t)x->since_ms,
				       "job", x->is_job);

	mkdir(EXITS_DIR, 0700);
	json_dump_file(saved, path_of(x), JSON_COMPACT);
}

void exits_load(void)
{
	dir_each(e, opendir(EXITS_DIR)) {
		_close_ int fd = openat(e.dir, e.name, O_RDONLY | O_CLOEXEC);
		json_auto_t *saved = fd < 0 ? nullptr : json_loadfd(fd, 0, nullptr);
		struct noted_exit *x;

		if (!field_int(saved, "since_ms")) {
			unlinkat(e.dir, e.name, 0);
			continue;
		}
		x = add(e.name, json_object_get(saved, "event"));
		x->since_ms = (uint64_t)field_int(saved, "since_ms");
		x->is_job = field_true(saved, "job");
	}
}

static void forget(struct noted_exit *x)
{
	unlink(path_of(x));
	LIST_REMOVE(x, link);
	json_decref(x->event);
	free(x);
}

static bool is_of_run(const struct noted_exit *x, uint64_t since_ms)
{
	return !x->since_ms || x->since_ms == since_ms;
}

/* Returns false unless this node owns the name for the run of the exit. */
static bool assign_to_run(struct netd *n, struct noted_exit *x)
{
	const struct kddm_object *obj;
	struct app_record v;

	if (!tables_read_app_record(&n->sets, x->name, &v, &obj) ||
	    obj->owner != member_own_node_number(n->member) || !is_of_run(x, v.since_ms))
		return false;
	x->epoch = obj->epoch;
	x->since_ms = apps_initial_reconcile_is_done(n) ? v.since_ms : x->since_ms;
	x->is_job = v.rules.job;
	return true;
}

void exits_note(struct netd *n, const char *name, json_t *event)
{
	struct noted_exit *x = find(name);

	if (x)
		forget(x);
	x = add(name, event);
	if (!assign_to_run(n, x) && apps_initial_reconcile_is_done(n))
		forget(x);
	else if (x->since_ms)
		save(x);
}

json_t *exits_find(struct netd *n, const char *name, uint64_t epoch)
{
	struct noted_exit *x = find(name);

	/* A resumed name has a new epoch, and exits_reconcile() waits for all other suspended applications. */
	if (x && !apps_initial_reconcile_is_done(n))
		assign_to_run(n, x);
	return x && x->epoch == epoch ? x->event : nullptr;
}

void exits_forget(const char *name, uint64_t epoch)
{
	struct noted_exit *x = find(name);

	if (x && x->epoch == epoch)
		forget(x);
}

bool exits_include(const char *name, uint64_t since_ms)
{
	const struct noted_exit *x = find(name);

	return x && is_of_run(x, since_ms);
}

static void correct_loss(struct netd *n, const struct noted_exit *x)
{
	const struct event *loss = history_find(event_id("lost", x->name, x->since_ms));
	const int sig = (int)field_int(x->event, "signal"), status = (int)field_int(x->event, "status");
	char cause[64];

	if (!loss)
		return;
	if (sig)
		snprintf(cause, sizeof(cause), "signal %d (%s)", sig, strsignal(sig));
	else
		snprintf(cause, sizeof(cause), "exit status %d", status);
	history_record(&(struct event){
		.id = event_id("exited", x->name, x->since_ms),
		.group = loss->group,
		.important = true,
		.type = x->is_job ? "job" : "app",
		.object = x->name,
		.event = sig || status ? "failed"
			 : x->is_job   ? "finished"
				       : "exited",
		.node = member_own_node_name(n->member),
		.cause = cause,
		.detail = "the program was not lost, but ended while its node was unreachable"});
}

void exits_reconcile(struct netd *n)
{
	for (struct noted_exit *x = LIST_FIRST(&exits), *next; x; x = next) {
		next = LIST_NEXT(x, link);
		if (assign_to_run(n, x))
			continue;
		correct_loss(n, x);
		forget(x);
	}
}
