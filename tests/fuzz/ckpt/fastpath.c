// SPDX-License-Identifier: GPL-2.0
/* Fuzz the parser of the fast path's image. Every reference in an image that it accepts must be in range. */
#include <stdlib.h>
#include <string.h>

#include "ckpt/fastpath/image.h"

static volatile char sink;

static void touch(const char *bytes, size_t len)
{
	if (len)
		sink = bytes[0] ^ bytes[len - 1];
}

static void follow_fd(const struct fastpath_image *im, size_t i)
{
	const struct fastpath_image_fd *f = &im->fd[i];
	const struct fastpath_image_tcp_connection *c;

	if (fastpath_image_fd_index_lower_bound(im, f->pid, f->fd) != i)
		abort();
	if (f->connection == FASTPATH_VISIBLE)
		return;
	c = &im->connection[f->connection];
	if (im->fd[c->first].connection != f->connection || c->profile >= FASTPATH_PROFILES)
		abort();
	touch((const char *)&im->profile[c->profile], sizeof(*im->profile));
	touch(im->byte + c->queues, (size_t)c->state.unread + c->state.unacked);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	void *aligned = memcpy(malloc(size ?: 1), data, size);
	struct fastpath_image im = {0};

	if (fastpath_image_parse(&im, aligned, size) == 0 && fastpath_image_is_valid(&im)) {
		for (size_t i = 0; i < fastpath_image_count_section_items(&im, FASTPATH_FD); i++)
			follow_fd(&im, i);
		for (size_t i = 0; i < fastpath_image_count_section_items(&im, FASTPATH_EPOLL); i++)
			touch(im.byte + im.epoll[i].text, im.epoll[i].len);
	}
	free(aligned);
	return 0;
}
