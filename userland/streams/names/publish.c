// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/publish.h"

#include <pthread.h>
#include <time.h>
#include <unistd.h>

#include "ckpt/external/home_list.h"
#include "ckpt/external/home_names.h"
#include "ckpt/external/own_sockets.h"
#include "userland/lib/bpf/inspect/listener_users.h"
#include "userland/lib/proto/relay/socket_names.h"
#include "userland/streams/names/pipes.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/view.h"
#include "userland/streams/names/visitors.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/listen/listener.h"
#include "userland/streams/unix/listen/listener_file.h"

constexpr long SCAN_WAIT_NS = 100'000'000;

json_t *node_sockets;

static json_t *servers; /* {INODE: [user, group]} for the listening sockets at the last scan */
static pthread_t scanner;
static bool is_late;	 /* the event loop has stopped waiting for `scanner` */
static bool is_outdated; /* another scan was requested since then */

static void *scan(void *unused)
{
	return home_sockets_list_node(nullptr);
}

static void add_server(void *to, const struct listener_user *user)
{
	char key[INODE_KEY];

	json_object_set_new(to, inode_key(user->inode, key),
			    json_pack("[II]", (json_int_t)user->uid, (json_int_t)user->gid));
}

static bool take_scan(json_t *list)
{
	json_auto_t *old = node_sockets;

	json_decref(servers);
	servers = json_object();
	listener_users_each(add_server, servers);
	node_sockets = list;
	list_keep_closed(node_sockets, old, getpid());
	return !json_equal(node_sockets, old);
}

/* The sockets on file servers stay as they were last seen. */
static json_t *scan_without_servers(void)
{
	json_t *list = home_sockets_list_node(path_is_remote), *entry;
	const char *path;

	json_object_foreach(node_sockets, path, entry)
	{
		if (path_is_remote(path))
			json_object_set(list, path, entry);
	}
	return list;
}

/* A socket or a symlink can lead the scan to a file server that does not answer. */
bool publish_scan(void)
{
	struct timespec until;
	void *list;

	is_outdated = is_late;
	if (is_late)
		return take_scan(scan_without_servers());
	if (!remote_mounts_exist() || pthread_create(&scanner, nullptr, scan, nullptr))
		return take_scan(scan(nullptr));
	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_nsec += SCAN_WAIT_NS;
	until = (struct timespec){until.tv_sec + until.tv_nsec / 1'000'000'000,
				  until.tv_nsec % 1'000'000'000};
	is_late = pthread_clockjoin_np(scanner, &list, CLOCK_MONOTONIC, &until);
	return take_scan(is_late ? scan_without_servers() : list);
}

bool publish_scan_is_late(void)
{
	return is_late;
}

bool publish_take_late_scan(void)
{
	bool has_changed;
	void *list;

	if (!is_late || pthread_tryjoin_np(scanner, &list))
		return false;
	is_late = false;
	has_changed = take_scan(list);
	return (is_outdated && publish_scan()) || has_changed;
}

static bool belongs_to_visitor(const char *path, const json_t *entry)
{
	const char *target = entry_text(entry, HOME_LIST_TARGET) ?: path;
	const struct visitor *v = LIST_FIRST(&visitors);

	while (v && !entry_type(json_object_get(v->list, target)))
		v = LIST_NEXT(v, entry);
	return v;
}

/* Steals `entry`, which may be NULL. The server gets the same place as in an application's list. */
static json_t *with_server(json_t *entry)
{
	char key[INODE_KEY];
	json_t *server = json_object_get(servers, inode_key(entry_socket(entry), key)), *copy;

	if (!server || !entry_type(entry))
		return entry;
	copy = json_copy(entry);
	json_decref(entry);
	while (json_array_size(copy) < OWN_SOCKETS_SERVER)
		json_array_append_new(copy, json_null());
	json_array_append(copy, server);
	return copy;
}

/* The sockets of applications with other homes are no part of this node's localhost. */
static void add_node(json_t *to)
{
	json_t *names = json_object(), *held = json_object(), *entry;
	const char *path;

	json_object_foreach(node_sockets, path, entry)
	{
		const char *home = requests_node, *app = listener_app_of(entry_socket(entry), &home);

		if (strcmp(home, requests_node) || (entry_type(entry) && belongs_to_visitor(path, entry)))
			continue;
		if (json_object_set_new(names, path, with_server(listener_file_entry(path, entry))) == 0 &&
		    app)
			json_object_set_new(held, path, json_string(app));
	}
	json_object_set_new(to, "names", pipes_add_to_list(names, nullptr));
	json_decref(names);
	json_object_set_new(to, "held", held);
	json_object_set_new(to, "edits", listener_files_edits());
}

static size_t count_names(const json_t *list)
{
	return json_object_size(list) + json_object_size(json_object_get(list, "pipes"));
}

/* One program with too many sockets or pipes must not make those of all others unreachable. */
static void omit_longest(json_t *all)
{
	json_t *within = all, *apps = json_object_get(all, "apps"), *list;
	const char *longest = "names", *app;

	json_object_foreach(apps, app, list)
	{
		if (count_names(list) > count_names(json_object_get(within, longest))) {
			within = apps;
			longest = app;
		}
	}
	json_object_set_new(within, longest, within == all ? json_object() : json_null());
	if (within == all)
		json_object_del(all, "held");
}

void publish(void)
{
	static json_t *written;
	json_t *apps = json_object();
	json_auto_t *all = json_pack("{so}", "apps", apps);
	const struct visitor *v;

	LIST_FOREACH(v, &visitors, entry)
		if (v->has_reported)
			json_object_set_new(apps, v->app, pipes_add_to_list(v->list, v->app));
	if (view_of(requests_node))
		add_node(all);
	if (json_equal(all, written)) /* each migration causes several calls during its freeze */
		return;
	while (json_dumpb(all, nullptr, 0, JSON_COMPACT) > SOCKET_NAMES_MAX)
		omit_longest(all);
	if (json_equal(all, written) || socket_names_write(SOCKET_NAMES_PUBLISHED, all) < 0)
		return;
	json_decref(written);
	written = json_incref(all);
}
