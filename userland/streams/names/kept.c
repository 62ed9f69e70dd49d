// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/kept.h"

#include <sys/queue.h>

#include "ckpt/external/own_sockets.h"
#include "userland/lib/appfiles/made_files.h"
#include "userland/lib/util/cleanup.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/view.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/listen/listener.h"
#include "userland/streams/unix/listen/mount_points.h"
#include "userland/streams/unix/listen/proxy_listener.h"

struct kept {
	LIST_ENTRY(kept) entry;
	char app[STREAMS_APP_MAX], home[STREAMS_NODE_MAX], path[STREAMS_NAME_MAX + 1];
	struct stat file;
	bool is_lent; /* the application runs here */
};

static LIST_HEAD(, kept) files = LIST_HEAD_INITIALIZER(files);

static struct kept *find(const char *path)
{
	struct kept *k = LIST_FIRST(&files);

	while (k && strcmp(k->path, path))
		k = LIST_NEXT(k, entry);
	return k;
}

void kept_add(const char *app, const char *home, const char *path)
{
	struct kept *k = find(path);

	if (!k) {
		k = must(calloc(1, sizeof(*k)));
		LIST_INSERT_HEAD(&files, k, entry);
	}
	snprintf(k->app, sizeof(k->app), "%s", app);
	snprintf(k->home, sizeof(k->home), "%s", home);
	snprintf(k->path, sizeof(k->path), "%s", path);
	k->is_lent = false;
	lstat(path, &k->file);
}

/* A new file can get the inode of a removed one. */
static bool is_in_place(const struct kept *k)
{
	struct stat st;

	return !path_is_remote(k->path) && lstat(k->path, &st) == 0 && st.st_ino == k->file.st_ino &&
	       !memcmp(&st.st_mtim, &k->file.st_mtim, sizeof(st.st_mtim));
}

bool kept_has(const char *app, const char *path)
{
	const struct kept *k = find(path);

	return k && !strcmp(k->app, app) && is_in_place(k);
}

static bool is_needed(const char *home, const char *path)
{
	return !strcmp(home, requests_node) || proxy_listeners_need(path);
}

bool kept_take_link(const char *app, const char *home, const struct streams_name *name)
{
	char path[STREAMS_NAME_MAX + 1] = "";

	memcpy(path, name->text, name->len);
	if (path_is_remote(path) ||
	    !(strcmp(home, requests_node) ? proxy_listeners_need(path) : listener_is_behind_link(app, path)))
		return false;
	kept_add(app, home, path);
	return true;
}

static void release(struct kept *k)
{
	struct streams_name name;

	if (!k->is_lent && is_in_place(k)) {
		made_files_remove(k->path, k->file.st_ino, false);
		streams_name(&name, k->path, strlen(k->path));
		mount_points_vacate(&name);
	}
	LIST_REMOVE(k, entry);
	free(k);
}

static bool is_listed(const struct kept *k)
{
	const json_t *list = view_list_of(k->home, k->app), *entry = json_object_get(list, k->path);

	return !list || (entry && S_ISLNK(k->file.st_mode) == !!json_array_get(entry, OWN_SOCKETS_LINK)) ||
	       json_is_false(entry);
}

void kept_update(void)
{
	for (struct kept *k = LIST_FIRST(&files), *next; k; k = next) {
		next = LIST_NEXT(k, entry);
		if (!is_in_place(k) || !(k->is_lent || (is_listed(k) && is_needed(k->home, k->path))))
			release(k);
	}
}

void kept_decide(const char *app, enum streams_op op)
{
	struct kept *k;

	LIST_FOREACH(k, &files, entry)
		if (!strcmp(k->app, app) && (op == STREAMS_RUNS || op == STREAMS_WENT))
			k->is_lent = op == STREAMS_RUNS;
}

void kept_ended(const char *app)
{
	for (struct kept *k = LIST_FIRST(&files), *next; k; k = next) {
		next = LIST_NEXT(k, entry);
		if (!app || !strcmp(k->app, app))
			release(k);
	}
}
