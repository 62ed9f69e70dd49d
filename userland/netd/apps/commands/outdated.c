// SPDX-License-Identifier: GPL-2.0
/* Detects applications that still run from files that an upgrade has replaced. */
#include "outdated.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/system/loop/behind.h"
#include "userland/netd/system/store/program_files.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

#define CACHE_MS      1000	  /* lifetime of the cached result */
#define FILES_MAX     64	  /* files listed per application */
#define CALLS_MAX     64	  /* requests that may wait for one scan */
#define INIT_BASENAME "/ssi-init" /* netssi's own init process; not a reason to restart */

/* ---- local scan ---- */

/* The last result is cached because scripts may poll many times per second. */
static struct {
	uint64_t at_ms; /* uv_now() */
	json_t *apps;	/* NULL before the first scan */
} known;

struct look {
	uv_work_t work;
	struct netd *netd;
	struct peer_call *calls[CALLS_MAX];
	bool needs_next_scan[CALLS_MAX]; /* the call came after an application that this scan lacks */
	size_t n;
	json_t *apps; /* {name: [file]} */
};

/* Only one scan runs at a time. A file system may hang, and the same thread pool writes the Raft log. */
static struct look *current_scan;

/*
 * True if the file at this path now has different content. An unlinked file with no successor counts too:
 * its package was removed.
 */
static bool is_replaced(struct program_file *f)
{
	_close_ int there = open(f->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), fd = -1;
	char now[DIGEST_SIZE];

	if (there < 0)
		return f->unlinked;
	if (!f->unlinked && strcmp(f->path, f->image) == 0)
		return false; /* the mapped file is still the one at this path */
	fd = *f->digest ? -1 : program_file_open(f);
	return (*f->digest || (fd >= 0 && digest_of(fd, f->digest) == 0)) && digest_of(there, now) == 0 &&
	       strcmp(now, f->digest) != 0;
}

static bool list_contains(json_t *names, const char *path)
{
	json_t *name;
	size_t i;

	json_array_foreach(names, i, name) if (strcmp(json_string_value(name), path) == 0) return true;
	return false;
}

static void scan_app(const char *app, json_t *names)
{
	struct program_files files;
	char cgroup[PATH_MAX];
	const char *base;

	app_cgroup_path(app, cgroup);
	program_files_read(cgroup, NETD_FILES_DIR, &files);
	for (struct program_file *f = files.list; f < files.list + files.n; f++) {
		base = strrchr(f->path, '/');
		if (json_array_size(names) < FILES_MAX && strcmp(base, INIT_BASENAME) != 0 &&
		    !list_contains(names, f->path) && is_replaced(f))
			json_array_append_new(names, jsonline_string(f->path, PATH_MAX));
	}
	program_files_free(&files);
}

static void scan_worker(uv_work_t *work)
{
	_low_priority_ struct low_priority behind = low_priority_begin();
	struct look *l = work->data;
	const char *app;
	json_t *names;

	json_object_foreach(l->apps, app, names) scan_app(app, names);
}

/* Returns false if an application has started on this node, or migrated to it, since `scanned` was listed. */
static bool has_all_local_apps(struct netd *n, json_t *scanned)
{
	const struct kddm_object *obj;
	struct app_record v;

	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (v.node == member_own_node_number(n->member) &&
		    !json_object_getn(scanned, obj->key, obj->key_len))
			return false;
	}
	return true;
}

static void peer_outdated(void *arg, uint32_t from, json_t *request, struct peer_call *call);

static void on_scan_done(uv_work_t *work, int status)
{
	struct look *l = work->data;

	json_decref(known.apps);
	known.apps = json_incref(l->apps);
	known.at_ms = uv_now(l->netd->loop);
	current_scan = nullptr;
	for (size_t i = 0; i < l->n; i++) {
		if (l->needs_next_scan[i])
			peer_outdated(l->netd, 0, nullptr, l->calls[i]);
		else
			peer_call_send_reply(l->calls[i], json_incref(l->apps));
	}
	json_decref(l->apps);
	free(l);
}

static void peer_outdated(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	bool is_known = known.apps && uv_now(n->loop) - known.at_ms < CACHE_MS;
	const struct kddm_object *obj;
	struct app_record v;
	struct look *l;

	if (is_known && has_all_local_apps(n, known.apps)) {
		peer_call_send_reply(call, json_incref(known.apps));
		return;
	}
	if (current_scan && current_scan->n < CALLS_MAX) {
		current_scan->needs_next_scan[current_scan->n] = !has_all_local_apps(n, current_scan->apps);
		current_scan->calls[current_scan->n++] = call;
		return;
	}
	if (current_scan) {
		peer_call_send_reply(
			call,
			answer_error(
				"check that node for a hung file system",
				"the node is still scanning its applications' executables and libraries"));
		return;
	}
	l = must(calloc(1, sizeof(*l)));
	l->work.data = l;
	l->netd = n;
	l->calls[l->n++] = call;
	l->apps = json_object();
	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (v.node == member_own_node_number(n->member))
			json_object_setn_new(l->apps, obj->key, obj->key_len, json_array());
	}
	current_scan = l;
	if (uv_queue_work(n->loop, &l->work, scan_worker, on_scan_done) < 0)
		on_scan_done(&l->work, 0);
}

/* ---- cluster-wide query ---- */

struct ask {
	json_t *apps;
	outdated_fn *done;
	void *arg;
};

static void on_nodes_replied(void *arg, json_t *answers)
{
	struct ask *a = arg;
	json_t *app;
	size_t i;

	json_array_foreach(a->apps, i, app)
	{
		const char *node = field_text(app, "node");
		const char *name = field_text(app, "app");
		json_t *files = json_object_get(json_object_get(answers, node), name);

		if (json_is_array(files))
			json_object_set(app, "outdated", files);
	}
	a->done(a->arg, a->apps);
	free(a);
}

void outdated_ask(struct netd *n, json_t *apps, unsigned int ms, outdated_fn *done, void *arg)
{
	json_t *request = json_object();
	struct ask *a = must(malloc(sizeof(*a)));

	*a = (struct ask){apps, done, arg};
	datapath_ask(n->datapath, 0, "apps-outdated", request, ms, on_nodes_replied, a);
	json_decref(request);
}

int outdated_start(struct netd *n)
{
	return peer_register_call_handler(n->peers, "apps-outdated", peer_outdated, n);
}
