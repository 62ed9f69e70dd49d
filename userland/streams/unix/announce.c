// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/announce.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "ckpt/external/own_sockets.h"
#include "ckpt/files/runfiles.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/streams/ask.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/requests.h"
#include "userland/streams/supervisor.h"
#include "userland/streams/unix/io/as_user.h"
#include "userland/streams/unix/carrier.h"
#include "userland/streams/unix/listener.h"

/* ---- on the application's current node ---- */

struct served {
	LIST_ENTRY(served) entry;
	char app[STREAMS_APP_MAX];
	json_t *list;
	uint64_t version; /* unique to this content; 0 while the list is incomplete */
	uint64_t sent_version, sent_serial;
};

static LIST_HEAD(, served) lists = LIST_HEAD_INITIALIZER(lists);

static struct served *find(const char *app)
{
	struct served *s = LIST_FIRST(&lists);

	while (s && strcmp(s->app, app))
		s = LIST_NEXT(s, entry);
	return s;
}

/* Return NULL if the application is on its home node. */
static struct served *get(const char *app)
{
	struct served *s = find(app);

	if (s || strcmp(away_app_home_of(app), requests_node) == 0)
		return s;
	s = must(calloc(1, sizeof(*s)));
	snprintf(s->app, sizeof(s->app), "%s", app);
	s->list = json_object();
	LIST_INSERT_HEAD(&lists, s, entry);
	return s;
}

int announce_set(const char *app, int file)
{
	struct served *s = get(app);
	json_t *list;

	if (!s)
		return -ESRCH;
	if (supervisor_is_known(app)) /* a frozen application also has CRIU's sockets */
		return -EAGAIN;
	if (file < 0)
		return 0;
	list = json_loadfd(file, 0, nullptr);
	if (!list)
		return -EPROTO;
	if (!s->version || !json_equal(list, s->list))
		s->version = requests_number();
	json_decref(s->list);
	s->list = list;
	announce_send();
	return 0;
}

void announce_arrived(const char *app, const struct streams_name *name)
{
	struct served *s = get(app);
	char key[OWN_SOCKETS_KEY];

	if (s && !s->version)
		json_object_set_new(s->list, app_unix_sockets_format_name_key(name, key), json_null());
}

bool announce_has(const char *home, const struct streams_name *name)
{
	const struct served *s = LIST_FIRST(&lists);
	char key[OWN_SOCKETS_KEY];

	app_unix_sockets_format_name_key(name, key);
	while (s && (!json_object_get(s->list, key) || strcmp(away_app_home_of(s->app), home)))
		s = LIST_NEXT(s, entry);
	return s;
}

void announce_forget(const char *app)
{
	struct served *s = find(app);

	if (!s)
		return;
	LIST_REMOVE(s, entry);
	json_decref(s->list);
	free(s);
}

static void send_list(struct served *s)
{
	const char *home = away_app_home_of(s->app);
	struct carrier *c = s->version && strcmp(home, requests_node) ? carrier_find(home) : nullptr;
	_free_ char *list = nullptr, *text = nullptr;
	int len;

	if (!c || (s->sent_version == s->version && s->sent_serial == c->serial) ||
	    !json_object_get(c->wanted_names, s->app))
		return;
	s->sent_version = s->version;
	s->sent_serial = c->serial;
	list = json_dumps(s->list, JSON_COMPACT);
	len = list ? asprintf(&text, "%s%c%s", s->app, 0, list) : -1;
	if (len > 0 && len <= FRAME_DATA)
		carrier_put(c, &(struct frame){.kind = FRAME_SERVES, .data = text, .len = (size_t)len});
}

void announce_send(void)
{
	struct served *s;

	LIST_FOREACH(s, &lists, entry)
		send_list(s);
}

/* ---- on the home node ---- */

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

static bool is_listed(void *list, const struct streams_name *name)
{
	char key[OWN_SOCKETS_KEY];

	return json_object_get(list, app_unix_sockets_format_name_key(name, key));
}

/* netd may not have seen the application's start yet. Closing the carrier then makes its node resend the list. */
static void on_exists_reply(void *ask, uint32_t events)
{
	struct ask *a = ask;
	int none = -1;
	const enum ask_answer is = ask_ready(a, loop_now(), &none);
	struct carrier *c;

	if (is == ASK_NO_SUCH) {
		listeners_only(a->is.app, is_listed, nullptr);
		LIST_FOREACH(c, &carriers, entry)
			if (json_object_get(c->sent_names, a->is.app))
				carrier_reset(c);
	}
	if (is != ASK_WAITS)
		ask_free(a);
}

/* A list can arrive after STREAMS_ENDED, and nothing else would close its sockets then. */
static void check_exists(const char *app)
{
	struct ask_for exists = {.kind = ASK_EXISTS};

	snprintf(exists.app, sizeof(exists.app), "%s", app);
	ask_cancel(ASK_EXISTS, app); /* its reply may predate the exit */
	ask_begin(&exists, on_exists_reply);
}

int announce_take(const struct carrier *c, const struct frame *f)
{
	const char *app = f->data;
	const size_t head = strnlen(app, f->len) + 1;
	json_t *list = head < f->len && head <= STREAMS_APP_MAX
			       ? json_loadb(app + head, f->len - head, 0, nullptr)
			       : nullptr,
	       *value;
	struct unix_listener_spec spec;
	bool created = false;
	const char *key;

	if (!json_is_object(list)) {
		json_decref(list);
		return -EPROTO;
	}
	listeners_only(app, is_listed, list);
	json_object_foreach(list, key, value)
	{
		if (!app_unix_sockets_parse_list_entry(key, value, &spec) || !spec.name.type)
			continue;
		make_parents(app, list, key, &spec);
		if (!*spec.name.text || may_create(&spec, key))
			created |= listener_provide(app, &spec);
	}
	if (created)
		check_exists(app);
	json_decref(list);
	return 0;
}
