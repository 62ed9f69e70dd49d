// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/visitors.h"

#include <errno.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "ckpt/external/home_list.h"
#include "ckpt/external/own_sockets.h"
#include "userland/lib/bpf/network/unix_aliases.h"
#include "userland/lib/kernel/net/unix_path.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/file_stamp.h"
#include "userland/lib/util/text/format.h"
#include "userland/streams/loop.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/names.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/takeovers.h"
#include "userland/streams/supervisor.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/io/unix_io.h"

struct visitors visitors = LIST_HEAD_INITIALIZER(visitors);

struct visitor *visitor_find(const char *app)
{
	struct visitor *v = LIST_FIRST(&visitors);

	while (v && strcmp(v->app, app))
		v = LIST_NEXT(v, entry);
	return v;
}

void visitor_forget(const char *app)
{
	struct visitor *v = visitor_find(app);

	if (!v)
		return;
	LIST_REMOVE(v, entry);
	unix_aliases_set_scope(v->cgroup, visitor_scope(v), 0);
	json_decref(v->list);
	json_decref(v->others);
	json_decref(v->unlisted);
	json_decref(v->edits);
	json_decref(v->renamed);
	free(v);
	names_changed();
}

int visitor_begin(const char *app, int cgroup)
{
	struct stat st = {};
	struct visitor *v;

	visitor_forget(app);
	v = must(calloc(1, sizeof(*v)));
	snprintf(v->app, sizeof(v->app), "%s", app);
	snprintf(v->home, sizeof(v->home), "%s", away_app_home_of(app));
	v->list = json_object();
	fgetxattr(cgroup, PER_NODE_XATTR, v->per_node, PER_NODE_TEXT_MAX);
	fstat(cgroup, &st);
	v->cgroup = st.st_ino;
	unix_aliases_set_scope(v->cgroup, visitor_scope(v), away_app_number(v->home));
	LIST_INSERT_HEAD(&visitors, v, entry);
	names_changed();
	return 0;
}

bool visitor_has_reported(const char *app)
{
	const struct visitor *v = visitor_find(app);

	return v && v->has_reported;
}

bool visitor_has(const struct visitor *v, const char *key)
{
	const json_t *entry = json_object_get(v->list, key);

	return (entry && !json_is_false(entry)) || json_object_get(v->unlisted, key);
}

static char *path_seen_by(int pid, const char *path)
{
	return must_format("/proc/%d/root%s", pid, path);
}

void list_keep_closed(json_t *list, json_t *old, int pid)
{
	const char *path;
	json_t *entry;

	json_object_foreach(old, path, entry)
	{
		_free_ char *seen = *path != '/' || json_object_get(list, path) ? nullptr
										: path_seen_by(pid, path);
		struct stat st;

		if (seen && !json_is_true(entry) && !path_is_remote_for(pid, path) && lstat(seen, &st) == 0 &&
		    S_ISSOCK(st.st_mode) && !streams_is_made_socket(st.st_mode))
			json_object_set_new(list, path, json_false());
	}
}

static void take_member(json_t **to, json_t *from, const char *key)
{
	json_decref(*to);
	*to = json_incref(json_object_get(from, key));
	json_object_del(from, key);
}

int visitor_report(const char *app, int file)
{
	struct visitor *v = visitor_find(app);
	json_t *list;

	if (!v)
		return -ESRCH;
	if (supervisor_is_known(app)) /* a frozen application also has CRIU's sockets */
		return -EAGAIN;
	if (file < 0)
		return 0;
	list = json_loadfd(file, 0, nullptr);
	if (!json_is_object(list)) {
		json_decref(list);
		return -EPROTO;
	}
	take_member(&v->others, list, OWN_SOCKETS_OTHERS);
	take_member(&v->unlisted, list, OWN_SOCKETS_UNLISTED);
	list_keep_closed(list, v->list, call_process(app));
	takeovers_claim(v, list);
	json_decref(v->list);
	v->list = list;
	v->has_reported = true;
	names_changed();
	return 0;
}

void visitor_arrived(const char *app, const struct streams_name *name, int sock)
{
	const struct visitor *v = visitor_find(app);
	_close_ int file = unix_path_open(sock);
	char key[OWN_SOCKETS_KEY];
	const struct streams_name given = socket_name(sock, getsockname);
	_free_ char *bound = name_as_text(&given);
	struct stat st;
	json_t *entry;

	if (!v || v->has_reported || fstat(*name->text ? file : sock, &st) < 0)
		return;
	entry = app_unix_sockets_make_entry(&st, (int)name->type, 0);
	json_array_append_new(entry, json_null());
	json_array_append_new(entry, home_list_bound(*name->text ? bound : ""));
	json_array_append_new(entry, app_unix_sockets_make_server(sock));
	json_object_set_new(v->list, app_unix_sockets_format_name_key(name, key), entry);
	names_changed();
}

/* On a file server, the supervisor must look instead. */
static uint64_t stamp_seen_by(int pid, const char *path, size_t len)
{
	_free_ char *part = must(strndup(path, len)), *seen = path_seen_by(pid, part);

	return (uint64_t)(path_is_remote_for(pid, part) ? loop_now() / 1000 : file_stamp(seen));
}

static uint64_t stamp_of(const struct visitor *v)
{
	const int pid = json_object_size(v->list) ? call_process(v->app) : 0;
	uint64_t sum = 0;
	const char *path;
	json_t *entry;

	json_object_foreach(v->list, path, entry)
	{
		if (*path != '/' || !(entry_type(entry) || json_is_false(entry)))
			continue;
		sum += stamp_seen_by(pid, path, strlen(path)) +
		       stamp_seen_by(pid, path, (size_t)(basename(path) - path));
	}
	return sum ? sum + stamp_seen_by(pid, "/run", 4) + stamp_seen_by(pid, "/tmp", 4) : 0;
}

uint64_t visitors_stamp(void)
{
	const struct visitor *v;
	uint64_t sum = 0;

	LIST_FOREACH(v, &visitors, entry)
		sum += stamp_of(v);
	return sum;
}
