// SPDX-License-Identifier: GPL-2.0
/* Checks for properties that block migration on several kinds of descriptor, and for fds in unread messages. */
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "ckpt/check/check.h"
#include "ckpt/sockets/unix/passed.h"
#include "ckpt/sockets/sockopt.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"

#define MEMORY_DEVICES	1   /* the major number of /dev/null and the like */
#define FDS_PER_MESSAGE 253 /* the kernel's SCM_MAX_FD */

static bool is_terminal_or_device(const struct stat *st)
{
	return S_ISCHR(st->st_mode) && major(st->st_rdev) != MEMORY_DEVICES;
}

/*
 * CRIU treats these as open files. A socket has a path only in such a descriptor, or if the program reused the
 * number of a file while it was being examined.
 */
static bool is_unusable_path(const struct ckpt_process_fd *f)
{
	int flags;

	if (!(S_ISSOCK(f->st.st_mode) && *f->link == '/') && !S_ISFIFO(f->st.st_mode) &&
	    !is_terminal_or_device(&f->st) && strncmp(f->link, "/memfd:", 7) != 0)
		return false;
	flags = fds_read_fdinfo_number(f, "flags: %o");
	return flags > 0 && flags & O_PATH;
}

/* CRIU sets the owner before it creates the threads. */
static bool signals_other_thread(const struct ckpt_process_fd *f)
{
	bool signals = S_ISFIFO(f->st.st_mode) || S_ISSOCK(f->st.st_mode) || is_terminal_or_device(&f->st) ||
		       strcmp(f->link, "anon_inode:inotify") == 0;
	_close_ int fd = signals && !open_socket_is_plain(&f->socket) ? fds_dup_from_process(f) : -1;
	struct f_owner_ex owner = {0};

	return fd >= 0 && fcntl(fd, F_GETOWN_EX, &owner) == 0 && owner.type == F_OWNER_TID && owner.pid &&
	       procfs_status(owner.pid, "Tgid", 0, owner.pid) != owner.pid;
}

bool check_refuse_unsupported_fd(struct migration_check *c, const struct ckpt_process_fd *f)
{
	if (is_unusable_path(f))
		migration_check_add_fd(
			c, KIND_DESCRIPTOR, f,
			"an O_PATH descriptor for a socket, pipe, terminal or memfd cannot be migrated",
			"make the program close it");
	else if (!*f->link)
		migration_check_add_fd(c, KIND_PATH, f,
				       "a file whose path is longer than 4,095 bytes cannot be migrated",
				       "make the program close it, or move the file");
	else if (signals_other_thread(f))
		migration_check_add_fd(
			c, KIND_DESCRIPTOR, f,
			"a descriptor that signals a thread other than the main one (F_OWNER_TID) "
			"cannot be migrated",
			"make the program direct the signals to its process with F_SETOWN");
	else
		return false;
	return true;
}

/* ---- unread messages ---- */

/* Whether a pipe or socket can be migrated depends on its other end, which the other checks examine. */
static bool passed_fd_blocks(const struct migration_check *c, int fd,
			     void (*check_fd)(void *c, const struct ckpt_process_fd *f))
{
	struct migration_check own = {.refusals = json_array(), .pids = c->pids, .data = c->data};
	char link[PATH_MAX] = "";
	struct ckpt_process_fd f = {.pid = getpid(), .fd = fd, .link = link};
	bool blocks;

	if (readlink(fd_path(fd).text, link, sizeof(link) - 1) > 0 && fstat(fd, &f.st) == 0 &&
	    (S_ISBLK(f.st.st_mode) || (strncmp(link, "anon_inode:", 11) == 0 && !strstr(link, "eventpoll"))))
		check_fd(&own, &f);
	blocks = json_array_size(own.refusals) || is_terminal_or_device(&f.st) || is_unusable_path(&f);
	json_decref(own.refusals);
	return blocks;
}

/* Peeking leaves a socket unchanged only at its first message, and only without an offset or a pending error. */
void check_unread_scm_rights_fds_migratable(struct migration_check *c, const struct ckpt_process_fd *f,
					    int fd,
					    void (*check_fd)(void *c, const struct ckpt_process_fd *f))
{
	char control[CMSG_SPACE(FDS_PER_MESSAGE * sizeof(int))] __attribute__((aligned(8))), byte;
	struct msghdr m = {.msg_iov = &(struct iovec){&byte, 1},
			   .msg_iovlen = 1,
			   .msg_control = control,
			   .msg_controllen = sizeof(control)};
	struct pollfd p = {.fd = fd, .events = POLLIN};
	const char *reason = nullptr;

	if (poll(&p, 1, 0) != 1 || p.revents & POLLERR || fds_read_fdinfo_number(f, "scm_fds: %u") <= 0 ||
	    sockopt_get(fd, SOL_SOCKET, SO_PEEK_OFF) >= 0 ||
	    recvmsg(fd, &m, MSG_PEEK | MSG_DONTWAIT | MSG_CMSG_CLOEXEC) < 0)
		return;
	for (struct cmsghdr *h = CMSG_FIRSTHDR(&m); h; h = CMSG_NXTHDR(&m, h)) {
		if (h->cmsg_level != SOL_SOCKET || (h->cmsg_type != SCM_RIGHTS && h->cmsg_type != SCM_PIDFD))
			continue;
		for (size_t i = 0; CMSG_LEN((i + 1) * sizeof(int)) <= h->cmsg_len; i++) {
			_close_ int passed = -1;

			memcpy(&passed, CMSG_DATA(h) + i * sizeof(passed), sizeof(passed));
			if (h->cmsg_type == SCM_RIGHTS && passed_fd_blocks(c, passed, check_fd))
				reason = "an unread message holds a terminal or another descriptor that "
					 "cannot be migrated there";
			reason = reason ?: scm_rights_find_loss(passed, c->pids);
		}
	}
	if (reason)
		migration_check_add_fd(c, KIND_UNREAD, f, reason,
				       "try again after the program has read the message");
}
