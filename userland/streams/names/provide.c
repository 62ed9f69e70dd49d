// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/provide.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "ckpt/external/own_sockets.h"
#include "ckpt/files/runfiles.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/streams/names/view.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/io/as_user.h"
#include "userland/streams/unix/listener.h"

static int check_writable(void *dir)
{
	return faccessat(AT_FDCWD, dir, W_OK | X_OK, AT_EACCESS) < 0 ? -errno : 0;
}

/* Could the socket's user create `path` on this node? The directory may have another owner elsewhere. */
static bool may_create(const struct unix_listener_spec *sock, const char *path)
{
	const char *last;
	_close_ int above = safe_path_above(path, &last, false);
	char dir[OWN_SOCKETS_KEY];
	struct stat st;

	if (above < 0 || fstat(above, &st) < 0)
		return false;
	snprintf(dir, sizeof(dir), "%.*s", (int)(last - path), path);
	return !sock->uid || st.st_uid == sock->uid ||
	       as_user(sock->uid, sock->gid, nullptr, 0, check_writable, dir) == 0;
}

static bool is_directly_in_run(const char *path)
{
	return strncmp(path, "/run/", strlen("/run/")) == 0 && !strchr(path + strlen("/run/"), '/');
}

/* A reboot has also removed the directories in /run, which root creates for the users of services. */
static void make_parents(const char *app, json_t *list, const char *path,
			 const struct unix_listener_spec *sock)
{
	struct unix_listener_spec dir;
	char key[OWN_SOCKETS_KEY];

	for (const char *end = runtime_file_strip_tmp_dir_prefix(path); end && (end = strchr(end, '/'));
	     end++) {
		snprintf(key, sizeof(key), "%.*s", (int)(end - path), path);
		if (app_unix_sockets_parse_list_entry(key, json_object_get(list, key), &dir) &&
		    !dir.name.type && (is_directly_in_run(key) || may_create(sock, key)))
			runtime_files_create_dir_if_missing(app, key, dir.mode, dir.uid, dir.gid);
	}
}

/* Return the list of an application that runs on another node, or NULL. */
static json_t *list_of(const char *home, const char *app)
{
	json_t *of_home = view_of(home), *of_app = json_object_get(json_object_get(of_home, "apps"), app);

	if (field_equals(of_app, "node", requests_node))
		return nullptr;
	return json_object_get(of_app, "names") ?: json_object_get(json_object_get(of_home, "abstract"), app);
}

static bool is_listed(const char *app, const char *home, const struct streams_name *name)
{
	char key[OWN_SOCKETS_KEY];
	json_t *list = list_of(home, app);

	/* An application that has just left its home has not reported its sockets yet. */
	if (!list && view_of(home) && !field_true(view_of(home), "complete") &&
	    !json_object_get(json_object_get(view_of(home), "local"), app))
		return true;
	return json_is_array(json_object_get(list, app_unix_sockets_format_name_key(name, key)));
}

static void provide_list(const char *home, const char *app)
{
	json_t *list = strlen(app) < STREAMS_APP_MAX ? list_of(home, app) : nullptr, *value;
	const bool is_home = !strcmp(home, requests_node);
	struct unix_listener_spec spec;
	const char *key;

	json_object_foreach(list, key, value)
	{
		if (!app_unix_sockets_parse_list_entry(key, value, &spec) || !spec.name.type ||
		    (!is_home && (*spec.name.text || spec.name.type == SOCK_DGRAM)))
			continue;
		make_parents(app, list, key, &spec);
		if (!*spec.name.text || may_create(&spec, key))
			listener_provide(app, home, &spec);
	}
}

/* The restore of an arriving application creates its sockets. */
static void provide_apps(const char *home, json_t *apps)
{
	json_t *local = json_object_get(view_of(home), "local"), *unused;
	const char *app;

	json_object_foreach(apps, app, unused)
	{
		if (!json_object_get(local, app))
			provide_list(home, app);
	}
}

void provide_sockets(void)
{
	const char *home;
	json_t *of_home;

	listeners_only(is_listed);
	json_object_foreach(view_all(), home, of_home)
	{
		provide_apps(home, json_object_get(of_home, "apps"));
		if (strcmp(home, requests_node))
			provide_apps(home, json_object_get(of_home, "abstract"));
	}
}
