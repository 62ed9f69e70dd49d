// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/abstract.h"

#include <limits.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "ckpt/external/own_sockets.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/kernel/net/unix_sockets.h"
#include "userland/lib/kernel/running_fds.h"
#include "userland/lib/proto/formats/app_scope.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/text/format.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/app.h"
#include "userland/streams/unix/listener.h"

/* ---- the applications at home ---- */

/* Add {INODE: [key, type, backlog]}. */
static void add_socket(void *sockets, const struct unix_socket *s)
{
	char key[OWN_SOCKETS_KEY], inode[INODE_KEY];
	struct streams_name name;
	const char *home;

	if (*s->name || !streams_name(&name, s->name, s->name_len) || listener_app_of(s->inode, &home))
		return;
	name.type = (uint32_t)s->type;
	json_object_set_new(sockets, inode_key(s->inode, inode),
			    json_pack("[sii]", app_unix_sockets_format_name_key(&name, key), s->type,
				      s->backlog));
}

static void match_fd(json_t *list, json_t *sockets, const char *path)
{
	char link[32] = "", inode[INODE_KEY];
	int type, backlog;
	const char *key;
	struct stat st;

	if (readlink(path, link, sizeof(link) - 1) > 0 && sscanf(link, "socket:[%10[0-9]]", inode) == 1 &&
	    json_object_get(sockets, inode) && stat(path, &st) == 0 &&
	    json_unpack(json_object_get(sockets, inode), "[sii]", &key, &type, &backlog) == 0)
		json_object_set_new(list, key, app_unix_sockets_make_entry(&st, type, (uint32_t)backlog));
}

static void add_app(json_t *all, json_t *sockets, const char *app)
{
	_fclose_ FILE *processes = strcmp(away_app_home_of(app), requests_node) ? nullptr
										: app_open_processes(app);
	json_auto_t *list = json_object();
	int pid;

	while (processes && fscanf(processes, "%d", &pid) == 1)
		running_each_fd(f, pid)
			match_fd(list, sockets, f.path);
	if (json_object_size(list))
		json_object_set(all, app, list);
}

static json_t *search_apps(json_t *sockets)
{
	_free_ char *slice = must_format("%s/" APP_SLICE, cgroup_root() ?: "");
	json_t *all = json_object();

	dir_each(e, json_object_size(sockets) ? opendir(slice) : nullptr) {
		char *end = strrchr(e.name, '.');

		if (!end || strcmp(end, APP_SCOPE_SUFFIX) ||
		    strncmp(e.name, APP_SCOPE_PREFIX, strlen(APP_SCOPE_PREFIX)))
			continue;
		*end = '\0';
		app_scope_undo(e.name);
		add_app(all, sockets, e.name + strlen(APP_SCOPE_PREFIX));
	}
	return all;
}

/* The search reads every fd of the applications, so it is repeated only when the node's abstract sockets change. */
json_t *abstract_at_home(void)
{
	static json_t *known, *result;
	json_auto_t *sockets = json_object();

	unix_sockets_each(1U << TCP_LISTEN, add_socket, sockets);
	if (!json_equal(sockets, known)) {
		json_decref(known);
		json_decref(result);
		known = json_incref(sockets);
		result = search_apps(sockets);
	}
	return result;
}

/* ---- clients ---- */

struct client {
	const char *home;
	pid_t pid;
};

static bool has_client(const char *app, const void *of)
{
	const struct client *c = of;
	_free_ char *path = must_format("/proc/%d/cgroup", c->pid),
		    *scope = must_format("/%s", app_scope(app).name);
	_fclose_ FILE *f = strcmp(away_app_home_of(app), c->home) ? nullptr : fopen(path, "re");
	char line[PATH_MAX];

	while (f && fgets(line, sizeof(line), f))
		if (!strncmp(line, "0::", 3))
			return strstr(line, APP_SLICE) && strstr(line, scope);
	return false;
}

/* Root and the socket's owner are admitted, as they are while the server runs here (unix_access.h). */
bool abstract_admits(const char *home, int fd)
{
	struct ucred who;
	struct stat st;

	return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &(socklen_t){sizeof(who)}) == 0 &&
	       fstat(fd, &st) == 0 &&
	       (!who.uid || who.uid == st.st_uid ||
		away_apps_match("", has_client, &(struct client){home, who.pid}));
}
