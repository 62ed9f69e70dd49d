// SPDX-License-Identifier: GPL-2.0
#include "ckpt/fastpath/batches.h"

#include <fcntl.h>
#include <limits.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fdpass.h"
#include "userland/lib/util/system/write_all.h"

#define BATCH_MIN 16
#define GAP_MAX	  64 /* the receiver must fill each free number below a batch */

static struct fastpath_batch fds_of_largest_process(const struct fastpath_image *im)
{
	const size_t n = fastpath_image_count_section_items(im, FASTPATH_FD);
	struct fastpath_batch largest = {0};

	for (uint32_t from = 0, to; from < n; from = to) {
		for (to = from; to < n && im->fd[to].pid == im->fd[from].pid;)
			to++;
		if (!im->fd[from].is_of_worker && to - from > largest.n)
			largest = (struct fastpath_batch){from, to - from};
	}
	return largest;
}

static uint32_t count_consecutive(const struct fastpath_image_fd *f, uint32_t most)
{
	uint32_t n = 0;

	while (n < most && n < FASTPATH_BATCH_MAX && f[n].connection != FASTPATH_VISIBLE &&
	       f[n].fd - f->fd == (int)n && f[n].cloexec == f->cloexec)
		n++;
	return n;
}

static bool send_batch(int to, const struct fastpath_image *im, const int32_t *sockets,
		       struct fastpath_batch b)
{
	FDPASS_BUFFER(control, FASTPATH_BATCH_MAX);
	struct msghdr m = {.msg_iov = &(struct iovec){&b, sizeof(b)}, .msg_iovlen = 1};
	int fds[FASTPATH_BATCH_MAX];

	for (uint32_t i = 0; i < b.n; i++)
		fds[i] = sockets[im->fd[b.first + i].connection];
	fdpass_put(&m, control.buf, fds, (int)b.n);
	return sendmsg(to, &m, MSG_NOSIGNAL) > 0;
}

static void send_batches(int to, const struct fastpath_image *im, const int32_t *sockets,
			 struct fastpath_batch all)
{
	for (uint32_t i = 0, n; i < all.n; i += n ?: 1) {
		const struct fastpath_image_fd *f = &im->fd[all.first + i];

		n = count_consecutive(f, all.n - i);
		if (n >= BATCH_MIN && (uint32_t)f->fd < 2 * i + GAP_MAX &&
		    !send_batch(to, im, sockets, (struct fastpath_batch){all.first + i, n}))
			return;
	}
}

int fastpath_batches_queue(const struct fastpath_image *im, const int32_t *sockets, const char *dir)
{
	const struct fastpath_batch all = fds_of_largest_process(im);
	_close_ int file = -1;
	char path[PATH_MAX];
	int ends[2];

	if (all.n < FASTPATH_BATCH_MAX ||
	    socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) < 0)
		return -1;
	snprintf(path, sizeof(path), "%s/" FASTPATH_BATCHES, dir);
	file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (file >= 0 && !write_all(file, &(struct fastpath_batches){im->fd[all.first].pid, ends[0]},
				    sizeof(struct fastpath_batches)))
		send_batches(ends[1], im, sockets, all);
	close(ends[1]);
	return ends[0];
}
