// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/dgram/sender_name.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "ckpt/external/home_list.h"
#include "ckpt/external/listener_make.h"
#include "ckpt/external/placeholders.h"
#include "userland/lib/kernel/net/unix_name.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/names/aliases.h"
#include "userland/streams/names/lists.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/view.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/dgram/dgram_unconnected.h"
#include "userland/streams/unix/dgram/shared_names.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/io/as_user.h"
#include "userland/streams/unix/io/identity.h"
#include "userland/streams/unix/io/unix_io.h"
#include "userland/streams/unix/listen/listener.h"
#include "userland/streams/unix/listen/mount_points.h"

#define PATH_OFFSET offsetof(struct sockaddr_un, sun_path)

struct binding {
	int fd, mounts;
	const struct dgram_from *from;
	int above; /* the directory of a path, and its last component */
	const char *last;
};

/* Return -1 if the application no longer runs here. */
static int open_mounts(const char *app)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/ns/mnt", *app ? call_process(app) : getpid());
	return open(path, O_RDONLY | O_CLOEXEC);
}

/* ---- the steps that run in a child process; see as_user.h ---- */

static int bind_as_sender(void *of)
{
	const struct binding *b = of;
	const struct streams_name *name = &b->from->name;
	struct sockaddr_un at = {.sun_family = AF_UNIX};

	memcpy(at.sun_path, name->text, name->len);
	if (setns(b->mounts, CLONE_NEWNS) < 0 ||
	    identity_take(b->from->uid, b->from->gid, &b->from->gid, 1) < 0)
		return -errno;
	umask(ACCESSPERMS & ~b->from->mode);
	return bind(b->fd, (const struct sockaddr *)&at, (socklen_t)(PATH_OFFSET + name->len)) < 0 ? -errno
												   : 0;
}

/* Return an fd of the name's directory, which is created if possible. The application's /proc does not show this process. */
static int open_directory(void *of)
{
	const struct binding *b = of;
	char path[STREAMS_NAME_MAX + 1] = "";
	const char *last;

	memcpy(path, b->from->name.text, b->from->name.len);
	if (!home_list_is_path(path) || setns(b->mounts, CLONE_NEWNS) < 0)
		return -EINVAL;
	placeholder_make_parents(path);
	return safe_path_above(path, &last, false);
}

static int detach_mount(void *of)
{
	const struct binding *b = of;

	return setns(b->mounts, CLONE_NEWNS) < 0 || fchdir(b->above) < 0 ||
			       umount2(b->last, MNT_DETACH | UMOUNT_NOFOLLOW) < 0
		       ? -errno
		       : 0;
}

static int bind_for_sender(void *of)
{
	const struct binding *b = of;
	const struct unix_listener_spec file = {
		.name = b->from->name, .mode = b->from->mode, .uid = b->from->uid, .gid = b->from->gid};

	return unix_listener_bind_at(b->above, b->fd, &file);
}

static int bind_in_void(void *of)
{
	const struct binding *b = of;

	return unix_bind_name_only(b->fd, &b->from->name);
}

static int unlink_in_namespace(void *of)
{
	const struct binding *b = of;

	if (setns(b->mounts, CLONE_NEWNS) < 0)
		return -errno;
	listener_remove_path(b->fd, &b->from->name);
	return 0;
}

static int run_step(int (*step)(void *binding), struct binding *b)
{
	return as_user(0, 0, nullptr, 0, step, b);
}

/* ---- taking and releasing names ---- */

/*
 * The proxy socket has no name if the application is on its home node, or if another local program uses the
 * name.
 */
static bool has_name(const struct endpoint *h)
{
	struct sockaddr_un at;
	socklen_t len = sizeof(at);

	return getsockname(h->watch.fd, (struct sockaddr *)&at, &len) == 0 && len > PATH_OFFSET;
}

void sender_name_release(struct endpoint *h)
{
	endpoint_collect(h);
	sender_name_forget(h);
	endpoint_replace_socket(h, socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
	h->reaches = false;
	h->nameless = true;
	endpoint_due(h);
}

/*
 * A name that two endpoints cannot share goes to the most recently used one, and the other rebinds when it needs to. An
 * endpoint with undelivered data keeps the name; otherwise two endpoints could take it from each other forever.
 */
static bool steal_name(const struct streams_name *name)
{
	struct endpoint *h;

	LIST_FOREACH(h, &endpoints, of_all) {
		if (!h->reaches || h->in.waits.len || memcmp(&h->dgrams->from.name, name, sizeof(*name)) ||
		    !has_name(h))
			continue;
		sender_name_release(h);
		return true;
	}
	return false;
}

bool sender_name_yield(const struct streams_name *name)
{
	struct streams_name plain = *name;

	plain.type = 0; /* note_from() stores names without a type */
	if (!shared_name_exists(&plain))
		return plain.len && steal_name(&plain);
	shared_name_close(&plain);
	while (steal_name(&plain))
		;
	return true;
}

void sender_name_renew(const struct streams_name *name)
{
	struct streams_name plain = *name;
	struct endpoint *h;

	plain.type = 0;
	LIST_FOREACH(h, &endpoints, of_all) {
		if (!h->reaches || !endpoint_flows(h->state) ||
		    memcmp(&h->dgrams->from.name, &plain, sizeof(plain)))
			continue;
		sender_name_release(h);
		h->nameless = false;
		endpoint_push(h);
	}
}

/* Return the endpoint that has the name, if it is connected to another server than fd. */
static struct endpoint *find_rival(int fd, const struct streams_name *name)
{
	const struct streams_name server = socket_name(fd, getpeername);
	struct endpoint *h = LIST_FIRST(&endpoints);
	struct streams_name other;

	while (h && !(h->reaches && !memcmp(&h->dgrams->from.name, name, sizeof(*name)) && has_name(h)))
		h = LIST_NEXT(h, of_all);
	if (!h || !endpoint_flows(h->state))
		return nullptr;
	other = socket_name(h->watch.fd, getpeername);
	return memcmp(&server, &other, sizeof(other)) ? h : nullptr;
}

/* Return true if fd has got an alias for the name; see shared_names.h. */
static bool share_name(int fd, const struct streams_name *name)
{
	const bool is_shared = shared_name_exists(name);
	struct endpoint *rival = *name->text || is_shared ? nullptr : find_rival(fd, name);

	if ((!is_shared && !rival) || !alias_bind(fd, name).len)
		return false;
	if (rival)
		sender_name_release(rival);
	if (rival && shared_name_open(name))
		dgrams_reach(rival);
	return true;
}

static bool is_closed_socket(const struct binding *b)
{
	struct stat st;

	return fstatat(b->above, b->last, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISSOCK(st.st_mode) &&
	       st.st_uid == b->from->uid && !unix_name_taken(b->above, b->last);
}

/*
 * An earlier sender with this name may have left a closed proxy socket or a stale file. The directory may be missing, or
 * exist here only for the sake of other nodes' sockets, and the sender cannot write to such a one.
 */
static int bind_with_help(struct binding b)
{
	_close_ int above = run_step(open_directory, &b);
	char path[STREAMS_NAME_MAX + 1] = "";
	struct stat st;

	if (fstat(above, &st) < 0)
		return -ENOENT;
	memcpy(path, b.from->name.text, b.from->name.len);
	b.above = above;
	b.last = strrchr(path, '/') + 1;
	if (is_closed_socket(&b))
		run_step(detach_mount, &b);
	if (is_closed_socket(&b))
		unlinkat(above, b.last, 0);
	return run_step(placeholder_is_directory(&st) ? bind_for_sender : bind_as_sender, &b);
}

bool sender_name_is_relayed(const char *app, struct streams_name name)
{
	name.type = SOCK_DGRAM;
	return *name.text && view_find_server(away_app_home_of(app), &name).kind == SERVER_FOUND;
}

void sender_name_show(int fd, const struct dgram_from *from)
{
	if (*from->name.text)
		run_step(bind_in_void, &(struct binding){.fd = fd, .from = from});
	else if (from->name.len)
		alias_bind(fd, &from->name);
}

static bool is_on_file_server(const char *app, const struct streams_name *name)
{
	_free_ char *path = name_as_text(name);

	return *path == '/' && path_is_remote_for(*app ? call_process(app) : 0, path);
}

/* The mode is 0 unless the sender's node has found the file. */
void sender_name_take(const char *app, int fd, const struct dgram_from *from)
{
	_close_ int mounts = from->name.len && !is_on_file_server(app, &from->name) ? open_mounts(app) : -1;
	struct binding b = {.fd = fd, .mounts = mounts, .from = from};
	int err = mounts < 0 ? 0 : run_step(bind_as_sender, &b);

	if (err == -EADDRINUSE && share_name(fd, &from->name))
		return;
	if (err == -EADDRINUSE && steal_name(&from->name))
		err = run_step(bind_as_sender, &b);
	if (err && from->mode)
		err = bind_with_help(b);
	/* A proxy socket will take the replies to a path that is free, although the sender's node has not listed it yet. */
	if (err && (*from->name.text ? err != -EADDRINUSE || sender_name_is_relayed(app, from->name)
				     : !!listener_departed_app(&from->name)))
		sender_name_show(fd, from);
}

/*
 * Remove the path in the application's mount namespace, because a directory in /run may be private to it
 * (ckpt/external/home_place.c). Otherwise the name could never be bound again.
 */
void sender_name_forget(const struct endpoint *h)
{
	const char *app = h->app ? h->app->name : "";
	struct binding b = {.fd = h->watch.fd, .from = &h->dgrams->from};
	_close_ int mounts = -1;

	shared_name_leave(h);
	if (!b.from->name.len || !*b.from->name.text || is_on_file_server(app, &b.from->name))
		return;
	b.mounts = mounts = open_mounts(app);
	if (mounts < 0 || run_step(unlink_in_namespace, &b) < 0)
		listener_remove_path(b.fd, &b.from->name);
	mount_points_vacate(&b.from->name);
	if (sender_name_is_relayed(app, b.from->name)) /* the path needs its proxy socket now */
		lists_repeat(away_app_home_of(app));
}
