// SPDX-License-Identifier: GPL-2.0
/* The packed fd has one queued message: a struct handed for each lane, and the fds of the stream, the lanes and the limiter. */
#include "lane_set.h"

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fdpass.h"

static void keep_first(struct lane_set *set, unsigned int count)
{
	while (set->count > count) {
		close_fd(&set->socket[--set->count]);
		explicit_bzero(&set->handed[set->count], sizeof(*set->handed));
	}
}

int lane_set_put(struct lane_set *set, unsigned int index, int handed)
{
	if (index > set->count || index >= LANES_MAX) {
		close(handed);
		return -EPROTO;
	}
	keep_first(set, index);
	set->socket[index] = handed_open(&set->handed[index], handed);
	if (set->socket[index] < 0)
		return set->socket[index];
	set->count++;
	return 0;
}

void lane_set_close(struct lane_set *set)
{
	keep_first(set, 0);
}

int lane_set_pack(struct lane_set *set, int stream, int pace)
{
	int fds[LANES_MAX + 2] = {stream}, packed;

	if (!set->count)
		return stream;
	memcpy(fds + 1, set->socket, set->count * sizeof(*fds));
	fds[1 + set->count] = pace;
	packed = handed_wrap_message(set->handed, set->count * sizeof(*set->handed), fds,
				     1 + (int)set->count + (pace >= 0));
	lane_set_close(set);
	close(stream);
	return packed;
}

int lane_set_unpack(struct lane_set *set, int fd)
{
	int fds[LANES_MAX + 2], type = 0;
	ssize_t len;

	set->count = 0;
	getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &(socklen_t){sizeof(type)});
	if (type != SOCK_SEQPACKET)
		return -1;
	len = fdpass_recv(fd, set->handed, sizeof(set->handed), fds, LANES_MAX + 2, MSG_DONTWAIT);
	if (len <= 0) /* the caller finds its stream closed */
		return -1;
	dup2(fds[0], fd);
	close_fd(&fds[0]);
	set->count = (unsigned int)((size_t)len / sizeof(*set->handed));
	memcpy(set->socket, fds + 1, set->count * sizeof(*fds));
	return fds[1 + set->count];
}
