// SPDX-License-Identifier: GPL-2.0
/* The supervisor's steps of the fast path, which translate the image's PIDs to those of the host. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ckpt/fastpath/fastpath.h"
#include "ckpt/fastpath/image.h"
#include "ckpt/fastpath/repair.h"
#include "ckpt/sockets/open.h"
#include "userland/lib/loaders/open_sockets.h"

/* With fewer connections, the fixed costs of the fast path are close to what it saves. */
#define CONNECTIONS_MIN 32

#define _image_ _cleanup_(fastpath_image_close) struct fastpath_image

static void count_established(void *arg, const struct open_socket *s)
{
	*(unsigned int *)arg += s->protocol == IPPROTO_TCP && s->state == TCP_ESTABLISHED;
}

/* The size of /proc/PID/fd is the number of fds. */
static bool has_many_fds(const pid_t *pids)
{
	struct stat st;
	char path[32];
	off_t n = 0;

	for (; pids && *pids && n < CONNECTIONS_MIN; pids++) {
		snprintf(path, sizeof(path), "/proc/%d/fd", *pids);
		n += stat(path, &st) == 0 ? st.st_size : 0;
	}
	return n >= CONNECTIONS_MIN;
}

bool fastpath_pays(const pid_t *pids)
{
	unsigned int n = 0;

	if (!has_many_fds(pids))
		return false;
	open_sockets_prepare();
	for (; *pids && n < CONNECTIONS_MIN; pids++)
		open_sockets_each(*pids, count_established, &n);
	return n >= CONNECTIONS_MIN;
}

/* Returns 0 if there is no image. */
static int report_unreadable(int err, char error[CKPT_ERROR_MAX])
{
	if (err == -ENOENT)
		return 0;
	snprintf(error, CKPT_ERROR_MAX, "cannot read the image of the TCP connections: %s", strerror(-err));
	return err;
}

/* ---- comparison with the kernel's state ---- */

/* Returns the record of a hidden fd, or NULL. */
static const struct fastpath_fd *find_hidden(const struct fastpath_image *im, pid_t inner, int fd)
{
	size_t i = fastpath_image_find(im, inner, fd);
	const struct fastpath_fd *f = &im->fd[i];

	if (i == fastpath_count(im, FASTPATH_FD) || f->pid != inner || f->fd != fd)
		return NULL;
	return f->connection == FASTPATH_VISIBLE ? NULL : f;
}

/* `inode` is that of the connection's other fds, or 0 if none has been compared yet. */
static bool matches(const struct ckpt_fd *f, const struct tcp_export_state *s, bool connected, ino_t *inode)
{
	*inode = *inode ?: f->st.st_ino;
	if (!S_ISSOCK(f->st.st_mode) || f->st.st_ino != *inode)
		return false;
	return !connected || !f->socket.family ||
	       (f->socket.port == s->local_port && f->socket.peer == s->remote_port);
}

static size_t count_hidden(const struct fastpath_image *im)
{
	size_t n = 0;

	for (size_t i = 0; i < fastpath_count(im, FASTPATH_FD); i++)
		n += im->fd[i].connection != FASTPATH_VISIBLE;
	return n;
}

/* Returns the number of removed fds, each of which matches its record. */
static size_t remove_matching(struct ckpt_open *all, const struct fastpath_image *im, bool connected)
{
	_free_ ino_t *inodes = calloc(fastpath_count(im, FASTPATH_CONNECTION) + 1, sizeof(*inodes));
	size_t kept = 0, n = all->n;
	pid_t pid = 0, inner = 0;

	for (size_t i = 0; i < n; i++) {
		const struct ckpt_fd *f = &all->fd[i];
		const struct fastpath_fd *was;

		inner = f->pid == pid ? inner : fds_inner_pid(f->pid);
		pid = f->pid;
		was = inodes ? find_hidden(im, inner, f->fd) : NULL;
		if (!was ||
		    !matches(f, &im->connection[was->connection].state, connected, &inodes[was->connection]))
			all->fd[kept++] = *f;
	}
	all->n = kept;
	return n - kept;
}

int fastpath_verify(struct ckpt_open *all, const char *dir, bool connected, char error[CKPT_ERROR_MAX])
{
	_image_ im;
	int err = fastpath_image_open(&im, dir);
	size_t exported, found;

	if (err)
		return report_unreadable(err, error);
	exported = count_hidden(&im);
	found = remove_matching(all, &im, connected);
	if (found == exported)
		return (int)found;
	snprintf(error, CKPT_ERROR_MAX, "%zu of %zu TCP sockets would lose their connections",
		 exported - found, exported);
	return -EXDEV;
}

/* ---- repair mode on the source ---- */

/* Calls fn for each connection. Returns the first error, but continues after it. */
static int each_socket(const struct fastpath_image *im, const pid_t *pids,
		       int (*fn)(int fd, const struct tcp_export_state *s))
{
	int first_error = 0;
	LENDER(l);

	for (; pids && *pids; pids++) {
		pid_t inner = fds_inner_pid(*pids);

		for (size_t i = fastpath_image_find(im, inner, 0);
		     i < fastpath_count(im, FASTPATH_FD) && im->fd[i].pid == inner; i++) {
			uint32_t c = im->fd[i].connection;
			_close_ int fd = -1;
			int err;

			if (c == FASTPATH_VISIBLE || im->connection[c].first != i)
				continue;
			fd = lender_get(&l, *pids, im->fd[i].fd);
			err = fd < 0 ? fd : fn(fd, &im->connection[c].state);
			first_error = first_error ?: err;
		}
	}
	return first_error;
}

static int silence_socket(int fd, const struct tcp_export_state *s)
{
	(void)s;
	return repair_begin(fd);
}

int fastpath_silence(const pid_t *pids, const char *dir, char error[CKPT_ERROR_MAX])
{
	_image_ im;
	int err = fastpath_image_open(&im, dir);

	if (err)
		return report_unreadable(err, error);
	err = each_socket(&im, pids, silence_socket);
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot put a TCP connection into repair mode: %s",
			 strerror(-err));
	return err;
}

void fastpath_unsilence(const pid_t *pids, const char *dir)
{
	_image_ im;

	if (fastpath_image_open(&im, dir) == 0)
		each_socket(&im, pids, repair_end);
}
