// SPDX-License-Identifier: GPL-2.0
/*
 * SO_PEERCRED reports the PID of the process that has called connect(), and Dovecot checks it. The restored clients of the
 * UNIX connections that wait for accept() therefore connect themselves, while CRIU is their tracer. The supervisor later
 * resends the data, and connects the clients for which that was impossible (ckpt/sockets/unix/unix_backlog.c).
 */
#include "ckpt/preload/sockets/waiting.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "ckpt/events/tracee.h"
#include "ckpt/sockets/state.h"
#include "ckpt/sockets/state_int.h"
#include "ckpt/sockets/unix/peer_identity.h"
#include "ckpt/task/remote.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"

#define SIOCUNIXFILE SIOCPROTOPRIVATE /* linux/un.h conflicts with sys/un.h */

struct connecting {
	struct tracee_syscall_context client;
	struct unix_peer_credentials *id; /* of the next connection, or NULL */
	uint32_t left; /* the listener whose further connections are left to the supervisor */
};

/* A client in a chroot reaches the file through an end of the path. Its mounts follow no symbolic links yet. */
static bool find_end(pid_t client, int file, const char *path, struct sockaddr_un *to)
{
	char via[PATH_MAX + 32];
	struct stat wanted, found;

	for (const char *end = strchr(path, '/'); end; end = strchr(end + 1, '/')) {
		snprintf(via, sizeof(via), "/proc/%d/root%s", client, end);
		if (strlen(end) < sizeof(to->sun_path) && fstat(file, &wanted) == 0 &&
		    stat(via, &found) == 0 && found.st_dev == wanted.st_dev &&
		    found.st_ino == wanted.st_ino) {
			strcpy(to->sun_path, end);
			return true;
		}
	}
	return false;
}

/*
 * Returns the length of the address, or 0. The bound name is wrong for a renamed file, and the kernel's path is incomplete
 * for a listener that has stayed on the home node, because its mount namespace has ended.
 */
static socklen_t find_address(pid_t client, struct socket_ref listener, struct sockaddr_un *to)
{
	_close_ int fd = tracee_duplicate_fd(nested_pid_outer(listener.pid), listener.fd);
	_close_ int file = (int)syscall(SYS_ioctl, fd, SIOCUNIXFILE);
	char bound[sizeof(to->sun_path) + 1] = "", path[PATH_MAX] = "";
	socklen_t len = sizeof(*to);

	if (getsockname(fd, (struct sockaddr *)to, &len) < 0)
		return 0;
	if (!*to->sun_path)
		return len;
	memcpy(bound, to->sun_path, sizeof(to->sun_path));
	syscall(SYS_readlinkat, AT_FDCWD, fd_path(file).text, path, sizeof(path) - 1);
	return find_end(client, file, bound, to) || find_end(client, file, path, to) ? sizeof(*to) : 0;
}

static bool connect_client(struct tracee_syscall_context *r, const struct socket_state_record *record)
{
	struct sockaddr_un to = {.sun_family = AF_UNIX};
	const socklen_t len = find_address(r->tid, record->socket, &to);
	const int fd = record->other.fd;
	const long flags = len ? remote_call(r, SYS_fcntl, fd, F_GETFL) : -1;
	long result;

	if (flags < 0 || remote_call(r, SYS_fcntl, fd, F_SETFL, flags | O_NONBLOCK) < 0)
		return false;
	result = remote_call(r, SYS_connect, fd, tracee_copy_syscall_argument(r, &to, sizeof(to)), len);
	remote_call(r, SYS_fcntl, fd, F_SETFL, flags);
	return result == 0;
}

/* The order of a queue is kept, so the first connection that is left to the supervisor ends the attempts. */
static int take_record(void *arg, const struct socket_state_record *r, const uint8_t *data)
{
	struct connecting *c = arg;
	_free_ struct unix_peer_credentials *id = take_ptr(c->id);
	int err;

	if (r->kind == RECORD_UNIX_CLIENT)
		c->id = peercred_copy(data, r->len);
	if (r->kind != RECORD_UNIX_WAITING || r->socket.inode == c->left)
		return 0;
	err = r->other.pid ? tracee_switch_to_thread_by_saved_tid(&c->client, r->other.pid) : 0;
	if (err || !id || !r->other.pid || !peercred_is_of_process(id, c->client.tid) ||
	    !connect_client(&c->client, r))
		c->left = r->socket.inode;
	return err;
}

int waiting_clients_connect(int images, char error[CKPT_ERROR_MAX])
{
	struct connecting c = {0};
	int err = socket_records_read(images, SOCKET_STATE_FILE, take_record, &c);

	free(c.id);
	err = tracee_restore_saved_state(&c.client) ?: err;
	if (err)
		snprintf(error, CKPT_ERROR_MAX,
			 "cannot restore the UNIX connections that wait for accept(): %s", strerror(-err));
	return err;
}
