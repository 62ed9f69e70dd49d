// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/localhost/aliased_names.h"

#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "ckpt/datadir/data.h"
#include "ckpt/external/home_list.h"
#include "ckpt/external/home_names.h"
#include "ckpt/external/listeners.h"
#include "ckpt/external/own_sockets.h"
#include "ckpt/files/runfiles.h"
#include "ckpt/proc/fds.h"
#include "ckpt/proc/files.h"
#include "ckpt/refusals.h"
#include "ckpt/sockets/sockopt.h"
#include "userland/lib/kernel/net/unix_name.h"
#include "userland/lib/kernel/net/unix_sockets.h"
#include "userland/lib/proto/options/per_node.h"
#include "userland/lib/proto/relay/socket_names.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/app/run.h"

struct search {
	json_t *needs, *paths, *abstract;
	json_t *used; /* the set of the abstract names to which the application is connected */
};

/* The lists spell an abstract name as "@", the type and the hexadecimal bytes, which begin with "00". */
static void add_abstract(const struct search *s, const char *key, const json_t *entry, bool is_of_node)
{
	char shown[STREAMS_NAME_MAX + 1] = "@";
	_free_ char *own = strlen(key) < 4 ? nullptr : must_format("=@%c%s", key[1], key + 4);
	const bool is_root = !json_integer_value(json_array_get(entry, 1));

	if (!own || json_object_get(s->needs, own))
		return;
	for (size_t i = 1; i < STREAMS_NAME_MAX && 2 * i + 4 <= strlen(key); i++)
		sscanf(key + 2 + 2 * i, "%2hhx", (unsigned char *)&shown[i]);
	/* Daemons such as iscsid and multipathd run on every node. */
	json_object_set_new(s->abstract, own + 2,
			    json_pack("{so sb}", "name", jsonline_string(shown, sizeof(shown)), "shared",
				      is_of_node && is_root && !json_object_get(s->used, key + 2)));
}

static void add_path(const struct search *s, const char *path)
{
	_free_ char *own = must_format("=%s", path);

	if (!json_object_get(s->needs, own) && !runtime_file_strip_tmp_dir_prefix(path) &&
	    !files_path_is_in_data_dirs(data_dirs_resolve_symlinks(run.opts.data), path) &&
	    !per_node_has_path(field_string(run.opts.settings, PER_NODE_OPTION), path))
		json_object_set_new(s->paths, path, json_null());
}

static void add_list(const struct search *s, json_t *list, bool is_of_node)
{
	const char *key;
	json_t *entry;

	json_object_foreach(list, key, entry)
	{
		if (entry_type(entry) && *key == '/')
			add_path(s, key);
		else if (entry_type(entry))
			add_abstract(s, key, entry, is_of_node);
	}
}

static json_t *list_used(json_t *split_conns)
{
	json_t *used = json_object(), *entry;
	size_t i;

	json_array_foreach(split_conns, i, entry)
	{
		const struct ckpt_process_fd f = {.pid = (pid_t)field_int(entry, "pid"),
						  .fd = (int)field_int(entry, "fd")};
		_close_ int sock =
			strncmp(field_text(entry, "path"), "socket:", 7) ? -1 : fds_dup_from_process(&f);
		struct sockaddr_un peer = {};
		socklen_t len = sizeof(peer);
		char key[OWN_SOCKETS_KEY];
		struct streams_name name = {};

		if (getpeername(sock, (struct sockaddr *)&peer, &len) == 0 && peer.sun_family == AF_UNIX &&
		    !*peer.sun_path && streams_name(&name, peer.sun_path, len - sizeof(peer.sun_family)))
			json_object_set_new(used, app_unix_sockets_format_name_key(&name, key) + 2,
					    json_true());
	}
	return used;
}

struct ends {
	json_t *peers; /* by inode, the peers of this node's connections that have an abstract name, or 0 if they are closed */
	json_t *own;   /* the set of the inodes of the application's sockets */
	json_t *names; /* the result */
};

static void note_connection(void *ends, const struct unix_socket *s)
{
	char key[INODE_KEY];

	if (s->type != SOCK_DGRAM && s->name_len && !*s->name)
		json_object_set_new(((struct ends *)ends)->peers, inode_key(s->inode, key),
				    json_integer(s->peer));
}

static void note_own(void *ends, const struct ckpt_process_fd *f)
{
	char key[INODE_KEY];

	if (S_ISSOCK(f->st.st_mode))
		json_object_set_new(((struct ends *)ends)->own, inode_key((uint32_t)f->st.st_ino, key),
				    json_true());
}

/* Only getsockname() reports the name behind an alias. */
static void add_end(void *ends, const struct ckpt_process_fd *f)
{
	const struct ends *e = ends;
	char inode[INODE_KEY], key[OWN_SOCKETS_KEY], shown[STREAMS_NAME_MAX] = "@";
	const json_t *peer = S_ISSOCK(f->st.st_mode)
				     ? json_object_get(e->peers, inode_key((uint32_t)f->st.st_ino, inode))
				     : nullptr;
	const uint32_t other = (uint32_t)json_integer_value(peer);
	_close_ int sock = peer && (!other || json_object_get(e->own, inode_key(other, inode)))
				   ? fds_dup_from_process(f)
				   : -1;
	struct streams_name name;

	if (sock < 0 || !unix_listeners_get_bound_address(f->pid, sock, &name))
		return;
	name.type = (uint32_t)sockopt_get(sock, SOL_SOCKET, SO_TYPE);
	app_unix_sockets_format_name_key(&name, key);
	key[3] = key[1]; /* the type replaces the digits of the leading NUL */
	memcpy(shown + 1, name.text + 1, name.len - 1);
	json_object_set_new(e->names, key + 3,
			    json_pack("{so}", "name", jsonline_string(shown, sizeof(shown))));
}

static json_t *list_ends(const pid_t *pids)
{
	json_auto_t *peers = json_object(), *own = json_object();
	struct ends e = {peers, own, json_object()};

	unix_sockets_each(1U << TCP_ESTABLISHED, note_connection, &e);
	if (json_object_size(peers)) {
		_fds_snapshot_ *snapshot = fds_snapshot_begin(pids);

		fds_for_each(pids, note_own, &e);
		fds_for_each(pids, add_end, &e);
	}
	return e.names;
}

/* The other applications on this node would need an alias for each of the application's abstract names. */
static void add_own_losses(json_t *notes, json_t *of_home)
{
	json_t *own =
		json_object_get(json_object_get(json_object_get(of_home, "apps"), run.opts.name), "names");
	json_auto_t *abstract = json_object(), *paths = json_object();
	const char *key;
	json_t *entry;

	if (json_object_size(json_object_get(of_home, "local")) < 2 || unix_names_can_have_aliases())
		return;
	add_list(&(struct search){.paths = paths, .abstract = abstract}, own, false);
	json_object_foreach(abstract, key, entry)
	{
		blockers_add(notes,
			     blocker_new(KIND_SOCKET_OPTION, 0, -1, field_text(entry, "name"),
					 "before Linux 6.7, the applications that stay on this node cannot "
					 "reach this abstract socket on another one",
					 "configure the program with a socket in /run"));
	}
}

void aliased_names_check(const pid_t *pids, json_t *needs, json_t *notes, json_t *split_conns,
			 const char *target)
{
	const bool is_at_home = !strcmp(run.home, run.here), returns = !strcmp(run.home, target ?: "");
	json_auto_t *view = json_load_file(SOCKET_NAMES_VIEW, 0, nullptr), *used = list_used(split_conns),
		    *paths = json_object(), *abstract = json_object(), *ends = list_ends(pids),
		    *of_node = is_at_home ? home_sockets_ask_relay() ?: home_sockets_list_node(nullptr)
					  : nullptr;
	const struct search s = {needs, paths, abstract, used};
	json_t *of_home = json_object_get(view, run.home), *of_app;
	const char *app;

	if (!returns)
		add_list(&s, of_node ?: json_object_get(of_home, "names"), true);
	json_object_foreach(json_object_get(of_home, "apps"), app, of_app)
	{
		if (strcmp(app, run.opts.name) && !field_equals(of_app, "node", target ?: ""))
			add_list(&s, json_object_get(of_app, "names"), false);
	}
	if (returns) /* the home node holds the abstract names themselves */
		json_object_clear(abstract);
	if (json_object_size(paths) || json_object_size(abstract) || json_object_size(ends))
		json_object_set_new(needs, "=names",
				    json_pack("{sO sO sO}", "paths", paths, "abstract", abstract, "ends",
					      ends));
	if (!is_at_home)
		add_own_losses(notes, of_home);
}
