// SPDX-License-Identifier: GPL-2.0
/* The supervisor's steps of the fast path, which translate the image's PIDs to those of the host. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ckpt/fastpath/fastpath.h"
#include "ckpt/fastpath/image.h"
#include "ckpt/fastpath/lender.h"
#include "ckpt/proc/fds.h"
#include "ckpt/sockets/tcp_repair.h"
#include "userland/lib/kernel/open_fds.h"
#include "userland/lib/bpf/inspect/open_sockets.h"

/* With fewer connections, the fixed costs of the fast path are close to what it saves. */
#define CONNECTIONS_MIN 32

#define _image_ _cleanup_(fastpath_image_close) struct fastpath_image

#define INODE_BITS (1 << 20) /* sockets have consecutive inode numbers, so few of them collide */

struct census {
	struct fastpath_socket_counts *n;
	uint8_t *seen;
};

static void count_established(void *arg, const struct open_socket *s)
{
	struct census *c = arg;
	uint8_t *byte = &c->seen[s->inode % INODE_BITS / 8], bit = (uint8_t)(1 << s->inode % 8);

	if (s->protocol != IPPROTO_TCP || s->state != TCP_ESTABLISHED || *byte & bit)
		return;
	*byte |= bit;
	++*(s->family == AF_INET6 ? &c->n->ipv6 : &c->n->ipv4);
	c->n->loopback += fastpath_address_is_loopback(s->local);
}

static bool has_many_fds(const pid_t *pids)
{
	long n = 0;

	for (; pids && *pids && n < CONNECTIONS_MIN; pids++)
		n += open_fds_count(*pids);
	return n >= CONNECTIONS_MIN;
}

bool fastpath_meets_connection_threshold(const pid_t *pids, struct fastpath_socket_counts *n)
{
	_free_ uint8_t *seen = has_many_fds(pids) ? must(calloc(INODE_BITS / 8, 1)) : nullptr;

	*n = (struct fastpath_socket_counts){0};
	if (!seen)
		return false;
	open_sockets_prepare();
	for (; *pids; pids++)
		open_sockets_each(*pids, count_established, &(struct census){n, seen});
	return n->ipv4 + n->ipv6 >= CONNECTIONS_MIN;
}

/* Returns 0 if there is no image. */
static int report_unreadable(int err, char error[CKPT_ERROR_MAX])
{
	if (err == -ENOENT)
		return 0;
	snprintf(error, CKPT_ERROR_MAX, "cannot read the image of the TCP connections: %s", strerror(-err));
	return err;
}

/* ---- the fds of each process ---- */

struct range {
	const struct fastpath_image_fd *from, *to;
};

static struct range fds_of(const struct fastpath_image *im, pid_t pid)
{
	pid_t inner = process_pid_in_own_namespace(pid);

	return (struct range){im->fd + fastpath_image_fd_index_lower_bound(im, inner, 0),
			      im->fd + fastpath_image_fd_index_lower_bound(im, inner + 1, 0)};
}

static size_t count_hidden(struct range r)
{
	size_t n = 0;

	for (const struct fastpath_image_fd *f = r.from; f < r.to; f++)
		n += f->connection != FASTPATH_VISIBLE;
	return n;
}

static void restrict_scans(const struct fastpath_image *im, pid_t pid, bool keeps_loopback)
{
	const struct range r = fds_of(im, pid);
	_free_ int *visible = r.from < r.to ? must(malloc((size_t)(r.to - r.from) * sizeof(*visible)))
					    : nullptr;
	size_t n = 0;

	for (const struct fastpath_image_fd *f = r.from; visible && f < r.to; f++)
		if (f->connection == FASTPATH_VISIBLE ||
		    (keeps_loopback && fastpath_is_loopback(&im->connection[f->connection].state)))
			visible[n++] = f->fd;
	if (visible)
		fds_iteration_filter_set(pid, visible, n);
}

static void skip_in_scans(const pid_t *pids, const char *dir, bool keeps_loopback)
{
	_image_ im;

	if (fastpath_image_open(&im, dir) < 0)
		return;
	for (; pids && *pids; pids++)
		restrict_scans(&im, *pids, keeps_loopback);
}

void fastpath_skip_exported_fds_in_scans(const pid_t *pids, const char *dir)
{
	skip_in_scans(pids, dir, false);
}

void fastpath_skip_remote_fds_in_scans(const pid_t *pids, const char *dir)
{
	skip_in_scans(pids, dir, true);
}

int fastpath_verify_no_fds_lost_since_export(const pid_t *pids, const char *dir, char error[CKPT_ERROR_MAX])
{
	_image_ im;
	int err = fastpath_image_open(&im, dir);
	size_t exported, found = 0;

	if (err)
		return report_unreadable(err, error);
	exported = count_hidden(
		(struct range){im.fd, im.fd + fastpath_image_count_section_items(&im, FASTPATH_FD)});
	for (const struct fastpath_image_fd *f = im.fd;
	     f < im.fd + fastpath_image_count_section_items(&im, FASTPATH_FD); f++)
		found += f->is_of_worker &&
			 f->connection != FASTPATH_VISIBLE; /* workers have their own comparison */
	for (; pids && *pids; pids++) {
		struct range r = fds_of(&im, *pids);

		/* A restored process still has some fds of CRIU. */
		if (r.from < r.to && open_fds_count(*pids) >= r.to - r.from)
			found += count_hidden(r);
	}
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
		struct range r = fds_of(im, *pids);

		for (const struct fastpath_image_fd *f = r.from; f < r.to; f++) {
			uint32_t c = f->connection;
			_close_ int fd = -1;
			int err;

			if (c == FASTPATH_VISIBLE || im->fd + im->connection[c].first != f)
				continue;
			fd = pidfd_cache_dup_process_fd(&l, *pids, f->fd);
			err = fd < 0 ? fd : fn(fd, &im->connection[c].state);
			first_error = first_error ?: err;
		}
	}
	return first_error;
}

static int silence_socket(int fd, const struct tcp_export_state *s)
{
	return tcp_repair_begin(fd);
}

static int leave_repair(int fd, const struct tcp_export_state *s)
{
	return tcp_repair_end(fd, s->flags & TCP_EXPORT_REUSEADDR);
}

int fastpath_sockets_enter_tcp_repair(const pid_t *pids, const char *dir, char error[CKPT_ERROR_MAX])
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

void fastpath_sockets_leave_tcp_repair(const pid_t *pids, const char *dir)
{
	_image_ im;

	if (fastpath_image_open(&im, dir) == 0)
		each_socket(&im, pids, leave_repair);
}
