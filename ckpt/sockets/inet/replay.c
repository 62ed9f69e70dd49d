// SPDX-License-Identifier: GPL-2.0
#include "ckpt/sockets/inet/replay.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"

int replay_each(const char *dir, const char *name, replay_fn fn, void *arg)
{
	char path[PATH_MAX];
	const uint8_t *data;
	_close_ int fd = -1;
	struct queued q;
	struct stat st;
	uint8_t *file;
	size_t at = 0;
	int err = 0;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	if (fd < 0 || fstat(fd, &st) < 0)
		return errno == ENOENT ? 0 : -errno;
	file = mmap(nullptr, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
	if (file == MAP_FAILED)
		return -errno;
	while (queued_next(file, (size_t)st.st_size, &at, &q, &data)) {
		int lost = fn(arg, &q, data);

		err = err ?: lost;
	}
	munmap(file, (size_t)st.st_size);
	return err;
}

socklen_t replay_address(struct sockaddr_storage *out, uint8_t family, const uint8_t addr[16], __be16 port)
{
	struct sockaddr_in6 *six = (struct sockaddr_in6 *)out;
	struct sockaddr_in *in = (struct sockaddr_in *)out;

	memset(out, 0, sizeof(*out));
	if (family == DIP_INET6) {
		*six = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = port};
		memcpy(&six->sin6_addr, addr, 16);
		return sizeof(*six);
	}
	*in = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = port};
	memcpy(&in->sin_addr, addr, 4);
	return sizeof(*in);
}
