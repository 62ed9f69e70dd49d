// SPDX-License-Identifier: GPL-2.0
/*
 * Finds conditions that block migration, before anything is frozen. Each refusal names the process, the fd,
 * the reason and a remedy. PIDs are those of the host.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <linux/netlink.h>
#include <net/if.h>
#include <poll.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "ckpt/files/runfiles.h"
#include "ckpt/check/check.h"
#include "ckpt/check/blockers/check_events.h"
#include "ckpt/datadir/data.h"
#include "ckpt/events/events.h"
#include "ckpt/files/written.h"
#include "ckpt/events/calls/parking.h"
#include "ckpt/memory/source/pause.h"
#include "ckpt/memory/source/protect.h"
#include "ckpt/sockets/inet/multicast.h"
#include "ckpt/external/pipes.h"
#include "ckpt/processes.h"
#include "ckpt/refusals.h"
#include "ckpt/task/tasks.h"
#include "ckpt/criu/terminals.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/image/root.h"

/* If the refusal was a duplicate, the last entry already has its peer name. */
void check_set_last_external_conn_peer_name(struct migration_check *c, const char *who)
{
	json_t *last = json_array_get(c->split_conns, json_array_size(c->split_conns) - 1);

	if (last && !json_object_get(last, "with"))
		json_object_set_new(last, "with", json_string(who));
}

/* ---- anonymous inodes ------------------------------------------------------------------------- */

static void check_anon(struct migration_check *c, const struct ckpt_process_fd *f, const char *kind)
{
	static const char *const fine[] = {"[eventfd]", "[eventpoll]", "[signalfd]", "[timerfd]",
					   "inotify",	"[fanotify]",  "[pidfd]"};
	char reason[128];

	if (strcmp(kind, "inotify") == 0 && check_has_unrestorable_inotify_watches(c, f))
		migration_check_add_fd(
			c, KIND_WATCH, f,
			"an inotify watch on a file system without file handles, such as an overlay "
			"or /proc, cannot be migrated",
			"configure the program to poll, or to watch files on another file system");
	else if (strcmp(kind, "[fanotify]") == 0 && check_has_unrestorable_inotify_watches(c, f))
		migration_check_add_fd(
			c, KIND_WATCH, f,
			"a fanotify mark on a file system without file handles, such as an overlay, "
			"cannot be migrated",
			"put the watched files on another file system");
	else if (strcmp(kind, "inotify") == 0 && check_is_watching_deleted_tmpfs_file(f))
		migration_check_add_fd(c, KIND_CLOSING_FILE, f,
				       "an inotify watch on a deleted file of a tmpfs cannot be migrated",
				       "try again after the program has closed the file");
	/* CRIU may add the watch before it binds the socket. Only ssi-streams creates the socket's file earlier. */
	else if (strcmp(kind, "inotify") == 0 && !c->split_conns && check_is_watching_own_socket(c->pids, f))
		migration_check_add_fd(c, KIND_WATCH, f,
				       "an inotify watch on the application's own socket cannot be restored",
				       "make the program watch the socket's directory instead");
	for (size_t i = 0; i < ARRAY_SIZE(fine); i++)
		if (strcmp(kind, fine[i]) == 0)
			return;
	if (strstr(kind, "io_uring"))
		migration_check_add_fd(c, KIND_IO_URING, f, "an io_uring instance cannot be migrated",
				       "restart the application without --calls all");
	else if (strstr(kind, "bpf"))
		migration_check_add_fd(c, KIND_BPF, f, "BPF maps, programs and links cannot be migrated",
				       "run the program without BPF");
	else if (strstr(kind, "perf_event"))
		migration_check_add_fd(c, KIND_DESCRIPTOR, f, "a perf event cannot be migrated",
				       "stop profiling the program");
	else {
		snprintf(reason, sizeof(reason), "an open file of type %.80s cannot be migrated", kind);
		migration_check_add_fd(c, KIND_DESCRIPTOR, f, reason, "make the program close it");
	}
}

/* ---- pipes ---------------------------------------------------------------------------------------- */

/* CRIU's images and ssi-streams identify a pipe by this number, without its file system. */
static uint32_t number_of(const struct migration_check_pipe_ends *pipe)
{
	return (uint32_t)pipe->inode;
}

/* Pipes with the same number become neighbours. */
static int by_inode(const void *a, const void *b)
{
	const struct migration_check_pipe_ends *x = a, *y = b;

	if (number_of(x) != number_of(y))
		return number_of(x) < number_of(y) ? -1 : 1;
	if (x->dev != y->dev)
		return x->dev < y->dev ? -1 : 1;
	return (x->inode > y->inode) - (x->inode < y->inode);
}

static void collect_pipe(void *arg, const struct ckpt_process_fd *f)
{
	struct migration_check *c = arg;
	int flags, mode;

	if (!S_ISFIFO(f->st.st_mode))
		return;
	c->pipe_ends = grow(c->pipe_ends, &c->room_pipe_ends, c->n_pipe_ends * sizeof(*c->pipe_ends),
			    sizeof(*c->pipe_ends));
	flags = fds_read_fdinfo_number(f, "flags: %o");
	mode = flags < 0 ? O_RDWR : flags & O_ACCMODE;
	if (flags >= 0 && (flags & O_DIRECT))
		migration_check_add_fd(c, KIND_DESCRIPTOR, f,
				       "a pipe in packet mode (O_DIRECT) cannot be migrated",
				       "make the program use a plain pipe or a socket");
	c->pipe_ends[c->n_pipe_ends++] = (struct migration_check_pipe_ends){.dev = f->st.st_dev,
									    .inode = f->st.st_ino,
									    .named = *f->link == '/',
									    .readers = mode != O_WRONLY,
									    .writers = mode != O_RDONLY};
}

/* Builds one entry per pipe, recording which ends the application holds. */
static void collect_pipes(struct migration_check *c)
{
	size_t n = 0;

	fds_for_each(c->pids, collect_pipe, c);
	if (c->n_pipe_ends)
		qsort(c->pipe_ends, c->n_pipe_ends, sizeof(*c->pipe_ends), by_inode);
	for (size_t i = 0; i < c->n_pipe_ends; i++) {
		if (n && by_inode(&c->pipe_ends[n - 1], &c->pipe_ends[i]) == 0) {
			c->pipe_ends[n - 1].readers |= c->pipe_ends[i].readers;
			c->pipe_ends[n - 1].writers |= c->pipe_ends[i].writers;
		} else {
			c->pipe_ends[n++] = c->pipe_ends[i];
		}
	}
	c->n_pipe_ends = n;
}

static const struct migration_check_pipe_ends *find_pipe(const struct migration_check *c,
							 const struct ckpt_process_fd *f)
{
	const struct migration_check_pipe_ends key = {.inode = f->st.st_ino, .dev = f->st.st_dev};

	return c->n_pipe_ends ? bsearch(&key, c->pipe_ends, c->n_pipe_ends, sizeof(key), by_inode) : nullptr;
}

/*
 * Refuses a pipe if another one of the application has the same number. CRIU keeps named and unnamed pipes apart, so
 * such a pair matters only if the pipe is `relayed`. Two named pipes get one refusal, for the one that sorts last.
 * Returns true after a refusal.
 */
static bool refuse_same_number(struct migration_check *c, const struct ckpt_process_fd *f, bool relayed)
{
	const struct migration_check_pipe_ends *own = find_pipe(c, f), *other = own;

	while (other && other > c->pipe_ends && number_of(other - 1) == number_of(own))
		other--;
	for (; other && other < c->pipe_ends + c->n_pipe_ends && number_of(other) == number_of(own);
	     other++) {
		if (own->named && other->named ? relayed || other >= own : !relayed || other == own)
			continue;
		migration_check_add_fd(
			c, KIND_CRIU_LIMIT, f,
			"a pipe on another file system has the same inode number, so CRIU would confuse "
			"their data",
			"make the program close one of them, or create its named pipe again");
		return true;
	}
	return false;
}

/* Names the holder of the other end. ssi-streams holds it on behalf of a program on another node. */
static void name_other_end(struct migration_check *c, const struct ckpt_process_fd *f)
{
	const struct holder *h = holders_besides(&c->outside, c->pids, held_pipe(&f->st));
	char name[64] = "any program that opens the pipe";

	if (h)
		check_format_process_name(h->pid, name, sizeof(name));
	check_set_last_external_conn_peer_name(
		c, strncmp(name, "ssi-streams ", 12) ? name : "a program on another node");
}

static bool lists_path(json_t *list, const char *path)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		if (strcmp(field_text(json_array_get(list, i), "path"), path) == 0)
			return true;
	return false;
}

/* A relayed FIFO is listed even if the list is full, because the target need not have it. */
void check_add_outside_pipe(struct migration_check *c, const struct ckpt_process_fd *f)
{
	json_t *list = c->split_conns ?: c->refusals, *entry;

	if (c->split_conns && refuse_same_number(c, f, true))
		return;
	if (c->split_conns && f->st.st_nlink && strlen(f->link) > STREAMS_NAME_MAX) {
		migration_check_add_fd(
			c, KIND_OUTSIDE_CONN, f, "the path of this named pipe is too long to be relayed",
			"use a path of at most 108 bytes, or put the pipe in a data directory");
		return;
	}
	entry = blocker_new(KIND_OUTSIDE_PEER, f->pid, f->fd, f->link,
			    "the other end of this pipe is held outside the application", CHECK_FOLLOW);
	if (c->split_conns && *f->link == '/' && !lists_path(list, field_text(entry, "path")))
		json_array_append_new(list, entry);
	else
		blockers_add(list, entry);
	if (c->split_conns)
		name_other_end(c, f);
}

/* Returns true if no outside program will open the FIFO. */
static bool is_private_fifo(const struct migration_check *c, const struct ckpt_process_fd *f)
{
	return !f->st.st_nlink || files_path_is_in_data_dirs(c->data, f->link) || image_migrates(f->link) ||
	       streams_is_job_server(f->link);
}

/*
 * Handles a FIFO of which the application holds both ends, while outside programs may write to it or read
 * from it. If no outside program has it open now, the application is assumed to be waiting for a writer.
 */
static void check_both_ends(struct migration_check *c, const struct ckpt_process_fd *f)
{
	bool read, write;

	holders_pipe(&c->outside, c->pids, held_pipe(&f->st), &read, &write);
	if (!read && !write)
		write = !is_private_fifo(c, f);
	if (read && write)
		migration_check_add_fd(
			c, KIND_OUTSIDE_CONN, f,
			"both the application and outside programs read and write this named pipe",
			"make the program open only one end, or use a socket");
	else if (read || write)
		check_add_outside_pipe(c, f);
	external_pipes_record_outside_fifo_users(&f->st, read, write);
}

static bool has_unread_data(const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);
	int queued = 0;

	return fd >= 0 && ioctl(fd, FIONREAD, &queued) == 0 && queued;
}

/* The data lasts until the last writer closes the pipe, so it can neither stay nor migrate without the others. */
static void check_other_writers(struct migration_check *c, const struct ckpt_process_fd *f)
{
	bool read, write;

	holders_pipe(&c->outside, c->pids, held_pipe(&f->st), &read, &write);
	if (write || check_is_pipe_awaited_outside(c, &f->st))
		migration_check_add_fd(
			c, KIND_PENDING_INPUT, f,
			"this named pipe has unread data and another writer, so its next reader could "
			"get the data twice",
			"migrate after a program has opened the pipe for reading");
}

/* Handles a FIFO whose other end is not open, but may be opened later. */
static void check_peerless_fifo(struct migration_check *c, const struct ckpt_process_fd *f)
{
	const bool writes = fds_access_mode(f) == O_WRONLY;

	if (!c->split_conns || *f->link != '/' || is_private_fifo(c, f))
		return;
	if (writes && has_unread_data(f)) {
		check_other_writers(c, f);
		/* CRIU preserves the data of a pipe whose path ssi-streams cannot provide. */
		if (strlen(f->link) > STREAMS_NAME_MAX || node_names_has(f->link))
			return;
	}
	check_add_outside_pipe(c, f);
	external_pipes_record_outside_fifo_users(&f->st, writes, !writes);
}

/* A FIFO without a hang-up still waits for its first writer, which may be an outside program. */
static bool other_end_held(const struct migration_check *c, const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);

	if (ckpt_events_pipe_has_peer(fd))
		return true;
	if (fd < 0 || is_private_fifo(c, f) || poll(&(struct pollfd){.fd = fd}, 1, 0))
		return false;
	external_pipes_record_outside_fifo_users(&f->st, false, true);
	return true;
}

static void check_pipe(struct migration_check *c, const struct ckpt_process_fd *f)
{
	const struct migration_check_pipe_ends *both = find_pipe(c, f);

	for (int i = 0; i < 3; i++)
		if (fds_is_unnamed_pipe(f, c->pipes[i]))
			return;
	if (refuse_same_number(c, f, false))
		return;
	if (both && both->readers && both->writers) {
		if (both->named && c->split_conns)
			check_both_ends(c, f);
		return;
	}
	if (!other_end_held(c, f)) {
		check_peerless_fifo(c, f);
		return;
	}
	if (!c->shadow && !check_is_inode_in_unread_scm_rights(c, held_pipe(&f->st)))
		check_add_outside_pipe(c, f);
}

/* ---- sockets ---------------------------------------------------------------------------------------- */

/* check_node_local_connections_migratable() has sorted the sockets. */
static bool is_own_socket(const struct migration_check *c, ino_t inode)
{
	return c->n_unix && bsearch(&inode, c->unix_sockets, c->n_unix, sizeof(inode), compare_inodes);
}

static void collect_unix(void *arg, const struct ckpt_process_fd *f)
{
	struct migration_check *c = arg;

	if (!S_ISSOCK(f->st.st_mode))
		return;
	if (c->n_unix == c->room_unix) {
		c->room_unix = c->room_unix * 2 ?: 64;
		c->unix_sockets = must(reallocarray(c->unix_sockets, c->room_unix, sizeof(ino_t)));
	}
	c->unix_sockets[c->n_unix++] = f->st.st_ino;
}

static int int_option(int fd, int option)
{
	int value = -1;
	socklen_t len = sizeof(value);

	return getsockopt(fd, SOL_SOCKET, option, &value, &len) < 0 ? -1 : value;
}

/* Uses the peer recorded at connect time (SO_PEERCRED), which is cheap even with thousands of sockets. */
/* The credentials can be those of a process that has exited, as for a relayed connection. */
static void name_unix_peer(struct migration_check *c, int fd, ino_t other)
{
	struct ucred peer = {0};
	socklen_t len = sizeof(peer);
	char name[64] = "a program";

	getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len);
	if (peer.pid > 0 && strchr("XZ", procfs_stat(peer.pid).state)) {
		const struct holder *h = holders_besides(&c->outside, c->pids, held_socket(other));

		peer.pid = h ? h->pid : 0;
	}
	if (peer.pid > 0)
		check_format_process_name(peer.pid, name, sizeof(name));
	check_set_last_external_conn_peer_name(
		c, strncmp(name, "ssi-streams ", 12) ? name : "a program on another node");
}

/*
 * Returns true if a datagram socket will be reconnected by name on the target. That is always done for
 * per-node services, and for other named peers if the connection cannot be relayed.
 */
static bool reconnects_by_name(int fd, bool follow)
{
	struct sockaddr_un peer;
	socklen_t len = sizeof(peer);

	if (getpeername(fd, (struct sockaddr *)&peer, &len) < 0)
		return true;
	return node_names_at(&peer, len) || (!follow && len > offsetof(struct sockaddr_un, sun_path));
}

/* CRIU connects a datagram socket to its peer by name, unless the two are connected to each other. */
static void check_own_peer(struct migration_check *c, const struct ckpt_process_fd *f, int fd, ino_t peer)
{
	struct sockaddr_un name;
	socklen_t len = sizeof(name);

	if (unix_pairs_peer(&c->pairs, peer) != f->st.st_ino &&
	    getpeername(fd, (struct sockaddr *)&name, &len) == 0 &&
	    len <= offsetof(struct sockaddr_un, sun_path))
		migration_check_add_fd(
			c, KIND_SOCKET_STATE, f,
			"the unnamed peer of this datagram socket has been connected elsewhere",
			"make the program close this socket");
}

/* A relay could neither divide the data among the holders of a socket nor tell when the last one has closed it. */
static bool refuse_shared_socket(struct migration_check *c, const struct ckpt_process_fd *f)
{
	const pid_t pid = holders_other_process(&c->outside, c->pids, held_socket(f->st.st_ino));
	char name[64], reason[160];

	if (!pid)
		return false;
	check_format_process_name(pid, name, sizeof(name));
	snprintf(reason, sizeof(reason), "%s, outside the application, also has this UNIX socket open", name);
	migration_check_add_fd(c, KIND_OUTSIDE_CONN, f, reason,
			       "try again after one of the two has closed it");
	return true;
}

static void check_fd(void *arg, const struct ckpt_process_fd *f);

static void check_unix(struct migration_check *c, const struct ckpt_process_fd *f, int fd)
{
	int type = int_option(fd, SO_TYPE);
	json_t *refusals = c->refusals;
	ino_t peer;

	check_unread_scm_rights_fds_migratable(c, f, fd, check_fd);
	if (type == SOCK_DGRAM && reconnects_by_name(fd, c->split_conns))
		return;
	peer = unix_pairs_peer(&c->pairs, f->st.st_ino);
	if (peer && type == SOCK_DGRAM && is_own_socket(c, peer))
		check_own_peer(c, f, fd, peer);
	if (!peer || c->shadow || is_own_socket(c, peer) ||
	    check_is_inode_in_unread_scm_rights(c, held_socket(peer)))
		return;
	if (c->split_conns && fds_read_fdinfo_number(f, "scm_fds: %u") > 0) {
		migration_check_add_fd(
			c, KIND_UNREAD, f,
			"this UNIX socket has unread descriptors from a process outside the application",
			"try again after the program has received them");
		return;
	}
	if (c->split_conns && type != SOCK_DGRAM && refuse_shared_socket(c, f))
		return;
	if (c->split_conns)
		c->refusals = c->split_conns;
	migration_check_add_fd(c, KIND_OUTSIDE_PEER, f,
			       "this UNIX socket is connected to a process outside the application",
			       CHECK_FOLLOW);
	if (c->refusals == c->split_conns)
		name_unix_peer(c, fd, peer);
	c->refusals = refusals;
}

/* CRIU joins the groups with bind(), which has 32 bits for them and gives the socket an address. */
static bool has_unsupported_groups(int fd)
{
	uint32_t groups[32] = {0}, high = 0;
	struct sockaddr_nl at = {0};
	socklen_t len = sizeof(groups), at_len = sizeof(at);

	if (getsockopt(fd, SOL_NETLINK, NETLINK_LIST_MEMBERSHIPS, groups, &len) < 0 ||
	    getsockname(fd, (struct sockaddr *)&at, &at_len) < 0)
		return false;
	for (size_t i = 1; i < ARRAY_SIZE(groups); i++)
		high |= groups[i];
	return high || (len && !at.nl_pid);
}

static void check_netlink(struct migration_check *c, const struct ckpt_process_fd *f, int fd)
{
	struct pollfd p = {.fd = fd, .events = POLLIN};

	if (poll(&p, 1, 0) > 0)
		migration_check_add_fd(c, KIND_UNREAD, f, "this netlink socket has unread messages",
				       "try again after the program has read them");
	if (has_unsupported_groups(fd))
		migration_check_add_fd(
			c, KIND_SOCKET_STATE, f,
			"a netlink socket that has joined a group above 32, or any group without "
			"bind(), cannot be migrated",
			"make the program close it");
}

static bool has_deleted_interface(int fd)
{
	char name[IFNAMSIZ];
	socklen_t len = sizeof(name);

	return getsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, name, &len) < 0 && errno == ENODEV;
}

static void check_socket(struct migration_check *c, const struct ckpt_process_fd *f)
{
	_close_ int fd = open_socket_is_plain(&f->socket) ? -1 : fds_dup_from_process(f);
	char reason[96];
	int domain;

	if (fd < 0)
		return;
	if (has_deleted_interface(fd))
		migration_check_add_fd(c, KIND_SOCKET_STATE, f,
				       "this socket is bound to an interface that has been deleted",
				       "make the program close it");
	domain = int_option(fd, SO_DOMAIN);
	switch (domain) {
	case AF_INET:
	case AF_INET6:
		check_inet_socket_migratable(c, f, fd);
		return;
	case AF_UNIX:
		check_unix(c, f, fd);
		return;
	case AF_NETLINK:
		check_netlink(c, f, fd);
		return;
	case AF_PACKET:
		return;
	default:
		snprintf(reason, sizeof(reason), "a socket of address family %d cannot be migrated", domain);
		migration_check_add_fd(c, KIND_PROTOCOL, f, reason,
				       "make the program use TCP, UDP or UNIX sockets");
	}
}

/* ---- devices and files ---- */

/* Returns true if this /dev/tty refers to a pseudoterminal that the program created. */
static bool is_own_terminal(const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);
	char path[TERMINAL_NAME];

	return fd >= 0 && terminal_name(fd, f->pid, path);
}

static void check_char(struct migration_check *c, const struct ckpt_process_fd *f)
{
	unsigned int major_nr = major(f->st.st_rdev), minor_nr = minor(f->st.st_rdev);

	if (major_nr == 1 &&
	    (minor_nr == 3 || minor_nr == 5 || minor_nr == 7 || minor_nr == 8 || minor_nr == 9))
		return; /* /dev/null, zero, full, random and urandom */
	if (major_nr == 5 && minor_nr == 2)
		return; /* /dev/ptmx: a pty master that the program created */
	if (major_nr >= 136 && major_nr <= 143)
		return; /* a pty slave */
	if (major_nr == 5 && minor_nr == 0 && is_own_terminal(f))
		return;
	if (major_nr == 4 || major_nr == 5)
		migration_check_add_fd(c, KIND_TERMINAL, f, "a terminal of this node cannot be migrated",
				       "redirect this fd; only fds 0 to 2 are migrated automatically");
	else
		migration_check_add_fd(c, KIND_DEVICE, f, "an open device cannot be migrated",
				       "make the program close it");
}

/* A private /dev/shm is migrated; the host's is not. */
static void check_shm(struct migration_check *c, pid_t pid, int fd, const char *path)
{
	if (c->ipc_host && strncmp(image_inner(path) ?: path, CKPT_SHM "/", strlen(CKPT_SHM "/")) == 0)
		migration_check_add(c, KIND_HOST_IPC, pid, fd, path,
				    "POSIX shared memory shared with the host cannot be migrated",
				    "restart the application without --ipc host");
}

static void check_secret(struct migration_check *c, pid_t pid, int fd, const char *path)
{
	if (strncmp(path, "/secretmem", strlen("/secretmem")) == 0)
		migration_check_add(c, KIND_SECRET_MEMORY, pid, fd, path,
				    "secret memory (memfd_secret) cannot be migrated",
				    "configure the program not to use memfd_secret");
}

static void check_fd(void *arg, const struct ckpt_process_fd *f)
{
	struct migration_check *c = arg;

	if (check_refuse_unsupported_fd(c, f))
		return;
	check_shm(c, f->pid, f->fd, f->link);
	check_secret(c, f->pid, f->fd, f->link);
	check_anon_inode_or_pty_fd_migratable(c, f);
	if (strncmp(f->link, "anon_inode:", 11) == 0)
		check_anon(c, f, f->link + 11);
	else if (S_ISFIFO(f->st.st_mode))
		check_pipe(c, f);
	else if (S_ISSOCK(f->st.st_mode))
		check_socket(c, f);
	else if (S_ISCHR(f->st.st_mode))
		check_char(c, f);
	else if (S_ISBLK(f->st.st_mode))
		migration_check_add_fd(c, KIND_DEVICE, f, "an open block device cannot be migrated",
				       "make the program close it");
	else if (S_ISREG(f->st.st_mode)) {
		check_file_identity(c, f);
		check_refuse_file_lease(c, f);
		check_namespace_fd_migratable(c, f);
	}
}

/* ---- processes ----------------------------------------------------------------------------------------- */

/* The continuer yields to every other tracer of netssi. */
static int tracer_of(pid_t pid)
{
	const pid_t tracer = (pid_t)procfs_status(pid, "TracerPid", 0, 0);

	return tracer == parking_get_continuer() ? 0 : tracer;
}

pid_t ckpt_find_tracer(const pid_t *pids)
{
	return pids && *pids ? tracer_of(*pids) : 0;
}

bool ckpt_first_process_is_traced(const pid_t *pids)
{
	return ckpt_find_tracer(pids) != 0;
}

/* An exited thread cannot be traced, so it counts as traced. */
static bool is_traced(pid_t tid)
{
	return tracer_of(tid) || check_is_zombie(tid);
}

bool ckpt_all_threads_are_traced(const pid_t *pids)
{
	for (; pids && *pids; pids++)
		proc_each_thread(e, *pids)
			if (!is_traced(e.number))
				return false;
	return true;
}

char ckpt_thread_state_letter(pid_t tid)
{
	return procfs_stat(tid).state;
}

/*
 * CRIU injects its first instructions into the lowest executable mapping. The kernel does not allow that
 * write if the mapping is shared and read-only.
 */
static void check_code(struct migration_check *c, pid_t pid, const struct procfs_map *map)
{
	if (map->perms[1] != 'w' && map->perms[3] == 's')
		migration_check_add(
			c, KIND_SHARED_CODE, pid, -1, "",
			"the lowest executable mapping of this process is shared, so CRIU cannot inject "
			"its code",
			"disable shared executable memory in the program; for PHP, set "
			"opcache.jit_buffer_size=0");
}

/* CRIU writes its code to the start of one executable mapping, and makes the process look for a vDSO in the others. */
static void check_code_guard(struct migration_check *c, pid_t pid, int pagemap, const struct procfs_map *map)
{
	if (map->perms[2] == 'x' &&
	    pagemap_has_guard_pages(pagemap, map->start, map->start + (uint64_t)getpagesize()))
		migration_check_add(c, KIND_MAPPING, pid, -1, map->path,
				    "an executable mapping that begins with a guard page cannot be migrated",
				    "make the program protect that page with mprotect() instead");
}

/* CRIU takes every mapped socket for a packet socket, and aborts on any other. */
static void check_mapped_socket(struct migration_check *c, pid_t pid, const struct procfs_map *map)
{
	char path[96], protocol[32] = "";

	if (strncmp(map->path, "socket:[", 8) != 0)
		return;
	snprintf(path, sizeof(path), "/proc/%d/map_files/%" PRIx64 "-%" PRIx64, pid, map->start, map->end);
	if (getxattr(path, "system.sockprotoname", protocol, sizeof(protocol) - 1) > 0 &&
	    strcmp(protocol, "PACKET") != 0)
		migration_check_add(c, KIND_MAPPING, pid, -1, map->path,
				    "a socket that is mapped into memory cannot be migrated",
				    "configure the program not to use TCP_ZEROCOPY_RECEIVE");
}

/* Checks for memory that is shared with a device or with outside processes. */
static void check_maps(struct migration_check *c, pid_t pid)
{
	_procfs_ struct procfs maps = fds_open_maps(pid);
	_close_ int pagemap = pagemap_open(pid);
	struct procfs_map map;
	bool code = false;

	while (procfs_next_map(&maps, &map)) {
		const char *file = map.path;

		if (!code && map.perms[2] == 'x') {
			check_code(c, pid, &map);
			code = true;
		}
		check_code_guard(c, pid, pagemap, &map);
		if (!*file)
			continue;
		check_shm(c, pid, -1, file);
		check_secret(c, pid, -1, file);
		check_mapped_socket(c, pid, &map);
		if (strncmp(file, "/dev/", 5) == 0 && strncmp(file, "/dev/zero", 9) != 0 &&
		    strncmp(file, "/dev/shm/", 9) != 0)
			migration_check_add(c, KIND_DEVICE, pid, -1, file,
					    "mapped device memory cannot be migrated",
					    "make the program unmap and close the device");
		if (c->ipc_host && strncmp(file, "/SYSV", 5) == 0)
			migration_check_add(c, KIND_HOST_IPC, pid, -1, file,
					    "System V shared memory shared with the host cannot be migrated",
					    "restart the application without --ipc host");
		if (strstr(file, "io_uring"))
			migration_check_add(c, KIND_IO_URING, pid, -1, file,
					    "an io_uring instance cannot be migrated",
					    "restart the application without --calls all");
	}
}

/* A shadow's tracker can pause the process at any time. A tracer without a name has just exited. */
static void check_tracer(struct migration_check *c, pid_t pid)
{
	const pid_t tracer = tracer_of(pid);
	const struct procfs_stat stat = procfs_stat(tracer ?: -1);

	if (!strcmp(stat.comm, PAUSE_TRACER_NAME))
		migration_check_add(c, KIND_BUSY, pid, -1, "",
				    "a round of the shadow is pausing this process", "try again");
	else if (*stat.comm)
		migration_check_add(c, KIND_DEBUGGER, pid, -1, "", "a debugger is attached to this process",
				    "detach gdb or strace first");
}

static void check_process(struct migration_check *c, pid_t pid)
{
	check_process_resource_limits(c, pid);
	check_signals_and_timers_migratable(c, pid);
	check_tracer(c, pid);
	if (fds_process_is_redundant(pid))
		return;
	check_namespaces_migratable(c, pid);
	check_memory_mappings_migratable(c, pid);
	check_maps(c, pid);
}

json_t *ckpt_find_blockers(const pid_t *pids, const uint64_t pipes[3], char *const *data, pid_t root,
			   bool ipc_host, bool shadow, json_t *split_conns, json_t *notes)
{
	_fds_snapshot_ *snapshot = fds_snapshot_begin(pids);
	json_auto_t *no_databases = json_object();
	struct migration_check c = {.refusals = json_array(),
				    .no_databases = no_databases,
				    .notes = notes,
				    .pids = pids,
				    .root = root,
				    .pipes = pipes,
				    .data = data,
				    .ipc_host = ipc_host,
				    .shadow = shadow,
				    .split_conns = split_conns};

	multicast_groups_read_host_memberships();
	check_collect_node_inet_sockets(&c, true);
	fds_for_each(pids, collect_unix, &c);
	check_node_local_connections_migratable(&c);
	migration_check_socket_state(&c);
	collect_pipes(&c);
	check_criu_pipe_count_limit(&c);
	fds_for_each(pids, check_fd, &c);
	check_refuse_shared_mm_fs_or_fd_table(&c);
	check_ipc_objects_migratable(&c);
	check_sharing_with_outsiders(&c);
	check_blocked_calls(&c);
	check_process_tree_restorable(&c);
	ckpt_tasks_check_restorable(&c);
	check_refuse_pending_aio_poll_requests(&c);
	check_all_deleted_files_link_remap_safe(&c);
	check_files_can_be_reopened(&c);
	if (shadow)
		written_files_check(&c);
	if (notes || shadow)
		json_decref(runtime_files_list_migratable_closed_files(&c));
	if (pids && *pids) {
		check_refuse_mounts_below_data_dirs(&c, *pids, data);
		check_app_mounts_migratable(&c);
		check_overlayfs_inotify_watches_migratable(&c);
	}
	for (const pid_t *p = pids; p && *p; p++)
		check_process(&c, *p);
	holders_free(&c.own);
	holders_free(&c.outside);
	free(c.pairs.list);
	free(c.unix_sockets);
	free(c.pipe_ends);
	free(c.signers);
	free(c.peers.sock);
	return c.refusals;
}

const char *ckpt_format_first_refusal(json_t *list, char *out, size_t size)
{
	json_t *first = json_array_get(list, 0);
	const char *path = field_string(first, "path");

	snprintf(out, size, "pid %d fd %d%s%s: %s", (int)field_int(first, "pid"), (int)field_int(first, "fd"),
		 path && *path ? " " : "", path ? path : "", field_string(first, "reason"));
	return field_string(first, "remedy");
}
