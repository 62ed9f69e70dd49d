// SPDX-License-Identifier: GPL-2.0
/* The steps of state.h, which pass each socket or record to the file for its kind of state. */
#include "ckpt/sockets/state.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "ckpt/proc/refusal.h"
#include "ckpt/sockets/inet/inner.h"
#include "ckpt/sockets/state_int.h"
#include "userland/lib/kernel/net/unix_path.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/format.h"

static const char *file_in(const char *dir, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s/" SOCKET_STATE_FILE, dir);
	return path;
}

static bool has_file(const char *dir)
{
	char path[PATH_MAX];

	return access(file_in(dir, path), F_OK) == 0;
}

/* ---- dump ---- */

static bool consumed; /* the last dump has taken errors out of UDP sockets */

int socket_state_create_empty_file_for_dump(const char *dir)
{
	char path[PATH_MAX];
	_close_ int fd =
		open(file_in(dir, path), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);

	return fd < 0 ? -errno : 0;
}

static int refuse(const struct ckpt_process_fd *f, const char *reason, char error[CKPT_ERROR_MAX])
{
	snprintf(error, CKPT_ERROR_MAX, "pid %d fd %d: %s", f->pid, f->fd, reason);
	return -EBUSY;
}

static int find_blocker(const struct app_socket_set *s, char error[CKPT_ERROR_MAX])
{
	for (const struct ckpt_process_fd *f = s->sock; f < s->sock + s->n; f++) {
		const struct migration_blocker *b = socket_find_migration_blocker(s, f);

		if (b)
			return refuse(f, b->reason, error);
	}
	return 0;
}

/* CRIU would remove whatever the target has at the bound path, which may be the socket of a new server. */
static void save_removed_path(struct app_socket_set *s, const struct ckpt_process_fd *f, const char *bound)
{
	_free_ char *path = must_format("%.*s.netssi-removed-%u", (int)(basename(bound) - bound), bound,
					(uint32_t)f->socket.inode);

	socket_record_append(s, socket_record_begin(s, RECORD_UNIX_BOUND, f, nullptr), bound,
			     strlen(bound) + 1);
	socket_record_append(s, socket_record_begin(s, RECORD_UNIX_REMOVED, f, nullptr), path, strlen(path));
}

static void save_path(struct app_socket_set *s, const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);
	char path[PATH_MAX];
	enum unix_path is = unix_path_find(f->pid, fd, path);
	struct sockaddr_un bound = {};

	getsockname(fd, (struct sockaddr *)&bound, &(socklen_t){sizeof(bound)});
	if (unix_path_is_given_up(fd))
		save_removed_path(s, f, bound.sun_path);
	if (unix_path_exists(is) && !bound.sun_path[sizeof(bound.sun_path) - 1] &&
	    (*bound.sun_path == '/' || is == UNIX_PATH_RENAMED))
		socket_record_append(s, socket_record_begin(s, RECORD_UNIX_BOUND, f, nullptr), bound.sun_path,
				     strlen(bound.sun_path) + 1);
	if (is == UNIX_PATH_CHROOTED || is == UNIX_PATH_RENAMED)
		socket_record_append(s, socket_record_begin(s, RECORD_UNIX_PATH, f, nullptr), path,
				     strlen(path));
}

/* Returns the number of the application's sockets in this socket's accept queue, or -errno. */
static int save_socket(struct app_socket_set *s, const struct ckpt_process_fd *f)
{
	const struct open_socket *is = &f->socket;

	if (socket_is_tcp(is) && is->flags & SOCKET_IS_OUTER) {
		socket_record_begin(s, RECORD_TCP_ERROR, f, nullptr);
		return 0;
	}
	if (socket_is_tcp(is) && is->state == TCP_CLOSE)
		return tcp_closed_socket_save(s, f);
	if (socket_is_udp(is) && (is->error || is->flags & OPEN_SOCKET_ERROR_QUEUE)) {
		consumed = true;
		return udp_pending_errors_save(s, f);
	}
	if (is->family != AF_UNIX)
		return 0;
	if (unix_socket_owns_path(is))
		save_path(s, f);
	if (is->error == ECONNRESET && is->type != SOCK_DGRAM) /* unread data is a blocker */
		return unix_pending_reset_save(s, f);
	if (!(is->flags & OPEN_SOCKET_UNREAD))
		return 0;
	return is->state == TCP_LISTEN ? unix_backlog_save(s, f) : unix_message_senders_save(s, f);
}

static int save_sockets(struct app_socket_set *s, char error[CKPT_ERROR_MAX])
{
	int outside = 0; /* connections that wait for an outside program to accept them */

	for (const struct ckpt_process_fd *f = s->sock; f < s->sock + s->n; f++) {
		int n = save_socket(s, f);

		if (n < 0)
			return refuse(
				f,
				n == -EAGAIN
					? "connections from both inside and outside the application wait "
					  "for accept()"
				: n == -ENOLINK ? "a connection waits for accept() on a socket whose path "
						  "has been removed or taken over"
						: strerror(-n),
				error);
		outside += !!(f->socket.flags & OPEN_SOCKET_UNACCEPTED) - n;
	}
	if (outside <= 0)
		return 0;
	snprintf(error, CKPT_ERROR_MAX,
		 "a program outside the application has not yet accepted a connection from it");
	return -EBUSY;
}

int socket_state_save(const struct ckpt_fd_list *all, const char *dir, bool relayed, bool shadow,
		      json_t *losses, char error[CKPT_ERROR_MAX])
{
	_cleanup_(app_socket_set_free) struct app_socket_set s = {.relayed = relayed, .shadow = shadow};
	int err;

	unix_backlog_close_held_listeners(false);
	unix_relayed_dgram_release_sockets(false);
	consumed = false;
	ckpt_fd_list_for_each(all, app_socket_set_add, &s);
	app_socket_set_sort(&s);
	err = find_blocker(&s, error);
	if (err)
		return err;
	for (size_t i = 0; i < s.n && !shadow; i++) {
		struct migration_check c = {.notes = losses};

		socket_check_errors(&c, &s.sock[i]);
		unix_backlog_check_pids(&c, &s, &s.sock[i]);
	}
	err = save_sockets(&s, error);
	/* The file is also written after an error, because socket_state_restore_errors_after_abort() reads it. */
	if (socket_records_write(&s, dir) == 0 || err)
		return err;
	snprintf(error, CKPT_ERROR_MAX, "cannot write the socket state to the image directory");
	return -ENOSPC;
}

void socket_state_discard_migrated_queue_data(void)
{
	consumed = false;
	unix_backlog_close_held_listeners(true);
	unix_relayed_dgram_release_sockets(true);
}

/* ---- restore ---- */

static int restore_record(void *holders, const struct socket_state_record *r, const uint8_t *data)
{
	_close_ int fd = socket_ref_dup_fd(holders, r->socket);
	_close_ int other = r->other.pid ? socket_ref_dup_fd(holders, r->other) : -1;

	if (fd < 0)
		return fd;
	switch (r->kind) {
	case RECORD_TCP_ENDS:
	case RECORD_TCP_ERROR:
		return tcp_closed_socket_restore(fd, r, data);
	case RECORD_UDP_ERROR:
		return udp_pending_errors_restore(fd, r, data);
	case RECORD_UNIX_RESET:
		return unix_pending_reset_restore(fd, r, data);
	case RECORD_UNIX_CLIENT:
		return unix_backlog_load_next_client_creds(r, data);
	case RECORD_UNIX_WAITING:
		return unix_backlog_restore(fd, other, r, data);
	case RECORD_UNIX_SENDER:
		return unix_message_requeue_from_saved_sender(holders, fd, other, r, data);
	case RECORD_UNIX_UNSENT:
		return unix_datagram_resend_from_record(holders, fd, other, r, data);
	default:
		return 0;
	}
}

static int undo_record(void *holders, const struct socket_state_record *r, const uint8_t *data)
{
	return r->kind == RECORD_UDP_ERROR ? restore_record(holders, r, data) : 0;
}

static int apply(const pid_t *pids, const char *dir, record_fn *fn)
{
	struct ns_to_host_pid_map h = ns_pid_map_build(pids);
	int err = socket_records_for_each(dir, fn, &h);

	free(h.pair);
	return err;
}

int socket_state_restore_errors_after_abort(const pid_t *pids, const char *dir)
{
	bool needed = consumed;

	consumed = false;
	unix_backlog_close_held_listeners(false);
	unix_relayed_dgram_release_sockets(false);
	return needed ? apply(pids, dir, undo_record) : 0;
}

/* A child does the work, because it takes on the IDs of the clients that it reconnects. */
int socket_state_restore(pid_t *(*pids)(void), const char *dir)
{
	_free_ pid_t *all = has_file(dir) ? pids() : nullptr;
	pid_t child = all ? fork() : 0;
	int status = 0;

	if (!all || child < 0)
		return all ? -errno : 0;
	if (child == 0)
		_exit(-apply(all, dir, restore_record));
	while (waitpid(child, &status, 0) < 0)
		if (errno != EINTR)
			return -errno;
	return WIFEXITED(status) ? -WEXITSTATUS(status) : -EINTR;
}
