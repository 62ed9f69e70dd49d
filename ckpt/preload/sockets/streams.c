// SPDX-License-Identifier: GPL-2.0
/*
 * The CRIU plugin's hooks for UNIX sockets and pipes whose other end is outside the application. CRIU
 * itself refuses to dump one end of a connection. The plugin passes such a socket to ssi-streams during the
 * dump and gets a replacement during the restore.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "ckpt/external/pipe_size.h"
#include "ckpt/preload/plugin.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/system/fd_path.h"

static int open_state_file(const char *format, uint32_t number, int flags)
{
	int dir = criu_get_image_dir ? criu_get_image_dir() : -1;
	char name[32];

	snprintf(name, sizeof(name), format, number);
	return dir < 0 ? -1 : openat(dir, name, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
}

static void read_target_names(void)
{
	static bool done;
	_close_ int file = done ? -1 : open_state_file(NODE_NAMES_FILE, 0, O_RDONLY);
	off_t size = file < 0 ? 0 : lseek(file, 0, SEEK_END);
	_free_ char *list = size > 0 ? calloc(1, (size_t)size + 1) : nullptr;

	done = true;
	if (list && pread(file, list, (size_t)size, 0) == size)
		node_names_set(list);
}

bool plugin_is_node_service(const struct sockaddr_un *at, size_t len)
{
	read_target_names();
	return node_names_at(at, len);
}

/*
 * Connections to per-node datagram services such as syslog are not relayed. CRIU reconnects them by name on
 * the target. A socket pair of ssi-streams can have such a name too.
 */
static bool is_relayed(int fd)
{
	int type = 0;
	socklen_t len = sizeof(type), peer_len = sizeof(struct sockaddr_un);
	struct sockaddr_un peer;

	if (getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &len) < 0)
		return false;
	return type != SOCK_DGRAM || getpeername(fd, (struct sockaddr *)&peer, &peer_len) < 0 ||
	       !plugin_is_node_service(&peer, peer_len) || streams_is_paired(fd);
}

/*
 * Saves connections that the application has closed but whose data may still be in flight, because their
 * peers will look for that data on the application's new node. Runs once per dump. The last file stays
 * empty.
 */
static void dump_closed(const char *app)
{
	static bool done;
	int err = done ? -EALREADY : 0;

	done = true;
	for (uint32_t i = 0; !err; i++) {
		_close_ int file = open_state_file(STREAMS_CLOSED, i, O_WRONLY | O_CREAT | O_TRUNC);

		err = file < 0 ? -errno : streams_ask(STREAMS_TAKE, app, 0, &file, 1, nullptr);
	}
}

/* Returns 0 if the socket was dumped, or -ENOTSUP if this plugin does not handle it. */
int plugin_dump_relayed_unix_socket(int fd, int id)
{
	const char *app = is_relayed(fd) ? getenv(STREAMS_ENV) : nullptr;
	_close_ int file = app ? open_state_file(STREAMS_FILE, (uint32_t)id, O_WRONLY | O_CREAT | O_TRUNC)
			       : -1;
	int fds[] = {fd, file};

	if (file < 0 || streams_ask(STREAMS_TAKE, app, (uint32_t)id, fds, 2, nullptr) < 0)
		return -ENOTSUP;
	dump_closed(app);
	return 0;
}

/* Runs once in each process that has a connection. ssi-streams ignores duplicates. */
static void restore_closed(const char *app)
{
	static bool done;
	int err = done ? -EALREADY : 0;

	done = true;
	for (uint32_t i = 0; !err; i++) {
		_close_ int file = open_state_file(STREAMS_CLOSED, i, O_RDONLY);

		err = file < 0 ? -errno : streams_ask(STREAMS_GIVE, app, 0, &file, 1, nullptr);
	}
}

/*
 * Runs in the process that receives the socket. If there is no saved state, it is a listening socket that
 * was held on this node (ckpt/external/listeners.c).
 */
int plugin_restore_relayed_unix_socket(int id)
{
	const char *app = getenv(STREAMS_ENV);
	_close_ int file = app ? open_state_file(STREAMS_FILE, (uint32_t)id, O_RDONLY) : -1;
	int fd = -1, err;

	if (!app)
		return -ENOTSUP;
	restore_closed(app);
	err = streams_ask(STREAMS_GIVE, app, (uint32_t)id, &file, file >= 0, &fd);
	return err < 0 ? err : fd;
}

/*
 * Opens one end of the pipe that `any` refers to, without blocking. Opening a FIFO for writing requires a
 * reader, so a temporary one is opened first.
 */
static int open_end(int any, int flags)
{
	bool writes = (flags & O_ACCMODE) == O_WRONLY;
	_close_ int other = -1;
	int fd;

	if (writes)
		other = open(fd_path(any).text, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	fd = open(fd_path(any).text, (flags & O_ACCMODE) | O_NONBLOCK);
	return fd >= 0 && fcntl(fd, F_SETFL, flags) == 0 ? fd : -errno;
}

/* The kernel refuses to shrink a pipe below its contents, in which case the pipe stays larger. */
static void restore_size(uint32_t pipe, int end)
{
	_close_ int file = open_state_file(PIPE_SIZE_FILE, pipe, O_RDONLY);
	int size;

	if (file >= 0 && read(file, &size, sizeof(size)) == sizeof(size))
		fcntl(end, F_SETPIPE_SZ, size);
}

/* Restores a pipe end that ckpt/external/pipes.c has marked. */
int plugin_restore_relayed_pipe_end(int id)
{
	int dir = criu_get_image_dir ? criu_get_image_dir() : -1;
	const char *app = getenv(STREAMS_ENV);
	char name[32], says[32] = "";
	_close_ int file = -1, any = -1;
	unsigned int pipe, flags;
	int err, end;

	snprintf(name, sizeof(name), STREAMS_PIPE_END, (uint32_t)id);
	if (!app || readlinkat(dir, name, says, sizeof(says) - 1) <= 0 ||
	    sscanf(says, "%u %o", &pipe, &flags) != 2)
		return -ENOTSUP;
	file = open_state_file(STREAMS_PIPE, pipe, O_RDONLY);
	err = file < 0 ? -errno : streams_ask(STREAMS_GIVE, app, pipe, &file, 1, &any);
	end = err < 0 ? err : open_end(any, (int)flags);
	if (end >= 0)
		restore_size(pipe, end);
	return end;
}
