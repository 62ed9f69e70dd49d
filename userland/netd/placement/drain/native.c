// SPDX-License-Identifier: GPL-2.0
/* An owner is {"app","program"}, where "app" is "" for a process outside the applications. */
#include "native.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/kernel/net/sock_diag.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/running_fds.h"
#include "userland/lib/proto/formats/app_scope.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/netd/system/net/sockdiag.h"

static constexpr size_t ENTRIES_MAX = 1024; /* they must fit into one reply */
enum { READS = 1, WRITES = 2 };

struct scan {
	const char *node;
	json_t *owners;	 /* {PID: owner, or null for netssi's own programs} */
	json_t *sockets; /* {INODE: owner} */
	json_t *tcp;	 /* {"LOCAL REMOTE": owner, LISTENING PORT: true} */
	json_t *pipes;	 /* {"DEVICE INODE": {"path", "holders": {NAME: {"owner","access"}}}} */
	json_t *entries; /* indexed by their text */
};

struct key {
	char text[128];
};

static struct key key_of(uint64_t number)
{
	struct key k;

	snprintf(k.text, sizeof(k.text), "%llu", (unsigned long long)number);
	return k;
}

/* ---- owners ---- */

/* These hold standard streams and proxy endpoints on behalf of applications. */
static bool is_helper(const char *program)
{
	static const char *const helpers[] = {"netd", "ssi-run", "ssi-init", "ssi-streams", "ssi-tmpwatch"};

	for (size_t i = 0; i < ARRAY_SIZE(helpers); i++)
		if (!strcmp(program, helpers[i]))
			return true;
	return false;
}

static json_t *app_of(int pid)
{
	static const char prefix[] = "0::/" APP_SLICE "/" APP_SCOPE_PREFIX;
	_procfs_ struct procfs file = procfs_open(pid, "cgroup");

	while (procfs_next_line(&file)) {
		char *app = strncmp(file.line, prefix, strlen(prefix)) ? nullptr : file.line;
		char *end = app ? strstr(app, APP_SCOPE_SUFFIX) : nullptr;

		if (!end)
			continue;
		*end = '\0';
		app_scope_undo(app);
		return jsonline_string(app + strlen(prefix), (size_t)(end - app));
	}
	return json_string("");
}

/* Returns NULL for a helper. */
static json_t *owner_of(struct scan *s, int pid)
{
	const struct key k = key_of((uint64_t)pid);
	json_t *owner = json_object_get(s->owners, k.text);

	if (!owner) {
		const struct procfs_stat stat = procfs_stat(pid);

		owner = is_helper(stat.comm) ? json_null()
					     : json_pack("{so so}", "app", app_of(pid), "program",
							 jsonline_string(stat.comm, sizeof(stat.comm)));
		json_object_set_new(s->owners, k.text, owner);
	}
	return json_is_null(owner) ? nullptr : owner;
}

static bool is_app(json_t *owner)
{
	return *field_text(owner, "app");
}

/* `peer` may be NULL. */
static void add(struct scan *s, const char *kind, json_t *owner, json_t *peer, const char *address,
		bool is_pinned)
{
	json_t *first = is_app(owner) ? owner : peer, *second = first == owner ? peer : owner;
	json_auto_t *entry = nullptr;
	_free_ char *text = nullptr;

	if (!is_app(first) || field_equals(second, "app", field_text(first, "app")) ||
	    json_object_size(s->entries) == ENTRIES_MAX)
		return;
	entry = json_pack("{ss ss ss ss ss ss so ss}", "kind", kind, "app", field_text(first, "app"), "node",
			  s->node, "peer_app", field_text(second, "app"), "peer_program",
			  field_text(second, "program"), "peer_node", s->node, "peer_address",
			  jsonline_string(address, strnlen(address, sizeof(struct sockaddr_un))), "via",
			  is_pinned ? s->node : "");
	text = must(json_dumps(entry, JSON_COMPACT));
	json_object_set(s->entries, text, entry);
}

/* ---- sockets ---- */

/* A socket that an application shares with outside processes migrates with the application. */
static void note_socket(void *scan, int pid, uint32_t inode)
{
	struct scan *s = scan;
	const struct key k = key_of(inode);
	json_t *owner = owner_of(s, pid);

	if (owner && !is_app(json_object_get(s->sockets, k.text)))
		json_object_set(s->sockets, k.text, owner);
}

static json_t *socket_owner(struct scan *s, uint32_t inode)
{
	return json_object_get(s->sockets, key_of(inode).text);
}

struct unix_dump {
	struct scan *scan;
	json_t *names; /* {INODE: the bound name} */
	json_t *pairs; /* [[inode, peer, whether it is a datagram socket]] */
};

static int note_unix(const struct nlmsghdr *nlh, void *dump)
{
	const struct unix_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	struct unix_dump *d = dump;
	char name[sizeof(struct sockaddr_un)] = "";
	json_t *owner = socket_owner(d->scan, m->udiag_ino);
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(*m))
	{
		if (mnl_attr_get_type(a) == UNIX_DIAG_PEER && owner)
			json_array_append_new(d->pairs, json_pack("[IIb]", (json_int_t)m->udiag_ino,
								  (json_int_t)mnl_attr_get_u32(a),
								  m->udiag_type == SOCK_DGRAM));
		if (mnl_attr_get_type(a) != UNIX_DIAG_NAME || mnl_attr_get_payload_len(a) >= sizeof(name))
			continue;
		memcpy(name, mnl_attr_get_payload(a), mnl_attr_get_payload_len(a));
		*name = *name ?: '@';
		json_object_set_new(d->names, key_of(m->udiag_ino).text, jsonline_string(name, sizeof(name)));
	}
	if (m->udiag_state == TCP_LISTEN && *name == '/' && !node_names_has(name))
		add(d->scan, "listener", owner, nullptr, "", false);
	return MNL_CB_OK;
}

static void add_unix(struct scan *s)
{
	const struct unix_diag_req body = {.udiag_states = ~0U,
					   .udiag_show = UDIAG_SHOW_NAME | UDIAG_SHOW_PEER};
	json_auto_t *names = json_object(), *pairs = json_array();
	struct sock_diag_request request;
	struct nl *nl = nullptr;
	json_t *pair;
	size_t i;

	if (nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl) == 0)
		nl_talk(nl, sock_diag_unix(&request, NLM_F_DUMP, body), note_unix,
			&(struct unix_dump){s, names, pairs});
	nl_close(nl);
	json_array_foreach(pairs, i, pair)
	{
		const uint32_t own = (uint32_t)json_integer_value(json_array_get(pair, 0)),
			       other = (uint32_t)json_integer_value(json_array_get(pair, 1));
		const char *name = field_string(names, key_of(other).text)
					   ?: field_text(names, key_of(own).text);

		if (socket_owner(s, other))
			add(s, "unix", socket_owner(s, own), socket_owner(s, other), name,
			    *name && json_is_true(json_array_get(pair, 2)));
	}
}

static struct key address_of(const struct ipaddr *a, uint16_t port)
{
	char text[INET6_ADDRSTRLEN] = "";
	struct key k;

	inet_ntop(ipaddr_af(a), a->addr, text, sizeof(text));
	snprintf(k.text, sizeof(k.text), a->family == DIP_INET6 ? "[%s]:%u" : "%s:%u", text, port);
	return k;
}

static void note_listener(void *scan, const struct sockdiag_sock *sock)
{
	struct scan *s = scan;

	json_object_set_new(s->tcp, key_of(sock->port).text, json_true());
	if (ipaddr_loopback(&sock->addr))
		add(s, "listener", socket_owner(s, sock->inode), nullptr, "", false);
}

/* If the listener has been closed, the lower port is taken for the server's. */
static bool is_server(struct scan *s, const struct sockdiag_sock *sock)
{
	return json_object_get(s->tcp, key_of(sock->port).text) ||
	       (!json_object_get(s->tcp, key_of(sock->rport).text) && sock->port < sock->rport);
}

/* The second socket of a connection finds the first. The entry has the server's address. */
static void note_tcp(void *scan, const struct sockdiag_sock *sock)
{
	struct scan *s = scan;
	json_t *owner = socket_owner(s, sock->inode), *peer;
	struct key own, other;
	char pair[2 * sizeof(own)];

	if (!owner || !ipaddr_loopback(&sock->addr))
		return;
	own = address_of(&sock->addr, sock->port);
	other = address_of(&sock->raddr, sock->rport);
	snprintf(pair, sizeof(pair), "%s %s", other.text, own.text);
	peer = json_object_get(s->tcp, pair);
	if (peer)
		add(s, "tcp", owner, peer, is_server(s, sock) ? own.text : other.text, false);
	snprintf(pair, sizeof(pair), "%s %s", own.text, other.text);
	json_object_set(s->tcp, pair, owner);
}

static void add_tcp(struct scan *s)
{
	struct sockdiag *diag = nullptr;

	if (sockdiag_open(&diag) < 0)
		return;
	sockdiag_dump(diag, IPPROTO_TCP, SOCKDIAG_LISTEN, note_listener, s);
	sockdiag_dump(diag, IPPROTO_TCP, SOCKDIAG_ALL & ~SOCKDIAG_LISTEN, note_tcp, s);
	sockdiag_close(diag);
}

/* ---- pipes ---- */

/* Use cached attributes only, because some fds may refer to files on an unresponsive server. */
static bool stat_cached(const struct running_fd *fd, int flags, struct statx *sx)
{
	return !statx(AT_FDCWD, fd->path, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT | flags, STATX_BASIC_STATS,
		      sx);
}

/* The mode of a link in /proc/PID/fd is the access mode of the open file. */
static void note_pipe(struct scan *s, json_t *owner, const struct running_fd *fd)
{
	const char *name = is_app(owner) ? field_text(owner, "app") : "";
	char key[64], path[sizeof(struct sockaddr_un)] = "";
	struct statx sx, link;
	json_t *holders;

	if (!stat_cached(fd, 0, &sx) || !S_ISFIFO(sx.stx_mode) ||
	    !stat_cached(fd, AT_SYMLINK_NOFOLLOW, &link) || readlink(fd->path, path, sizeof(path) - 1) < 0)
		return;
	snprintf(key, sizeof(key), "%u:%u %llu", sx.stx_dev_major, sx.stx_dev_minor,
		 (unsigned long long)sx.stx_ino);
	if (!json_object_get(s->pipes, key))
		json_object_set_new(
			s->pipes, key,
			json_pack("{so s{}}", "path",
				  jsonline_string(*path == '/' && sx.stx_nlink ? path : "", sizeof(path)),
				  "holders"));
	holders = json_object_get(json_object_get(s->pipes, key), "holders");
	json_object_set_new(holders, name,
			    json_pack("{sO sI}", "owner", owner, "access",
				      field_int(json_object_get(holders, name), "access") |
					      (link.stx_mode & S_IRUSR ? READS : 0) |
					      (link.stx_mode & S_IWUSR ? WRITES : 0)));
}

/* An anonymous pipe with further holders stays on this node. */
static void add_pipe(struct scan *s, const char *path, json_t *holders)
{
	const size_t count = json_object_size(holders);
	const char *name, *other;
	json_t *reader, *writer;

	json_object_foreach(holders, name, reader)
	{
		if (!(field_int(reader, "access") & READS))
			continue;
		json_object_foreach(holders, other, writer)
		{
			if (field_int(writer, "access") & WRITES)
				add(s, "pipe", json_object_get(writer, "owner"),
				    json_object_get(reader, "owner"), path, !*path && count > 2);
		}
	}
}

static void add_pipes(struct scan *s)
{
	const char *key;
	json_t *pipe;

	proc_each_process(e) {
		json_t *owner = owner_of(s, e.number);

		if (owner)
			running_each_fd(fd, e.number)
				note_pipe(s, owner, &fd);
	}
	json_object_foreach(s->pipes, key, pipe)
		add_pipe(s, field_text(pipe, "path"), json_object_get(pipe, "holders"));
}

json_t *native_connections_scan(const char *node)
{
	json_auto_t *owners = json_object(), *sockets = json_object(), *tcp = json_object(),
		    *pipes = json_object(), *entries = json_object();
	struct scan s = {node, owners, sockets, tcp, pipes, entries};
	json_t *list = json_array(), *entry;
	const char *key;

	if (cgroup_root())
		sockdiag_holders(cgroup_root(), note_socket, &s);
	add_unix(&s);
	add_tcp(&s);
	add_pipes(&s);
	json_object_foreach(entries, key, entry) json_array_append(list, entry);
	return list;
}
