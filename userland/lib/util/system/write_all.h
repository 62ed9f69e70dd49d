/* SPDX-License-Identifier: GPL-2.0 */
/* Transfers a whole buffer. The functions return 0 or -errno. */
#ifndef SSI_WRITE_ALL_H
#define SSI_WRITE_ALL_H

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

static inline int write_all(int fd, const void *data, size_t len)
{
	for (size_t done = 0; done < len;) {
		ssize_t n = TEMP_FAILURE_RETRY(write(fd, (const char *)data + done, len - done));

		if (n < 0)
			return -errno;
		done += (size_t)n;
	}
	return 0;
}

/* For a socket; raises no SIGPIPE. */
static inline int send_all(int fd, const void *data, size_t len, int flags)
{
	for (size_t done = 0; done < len;) {
		ssize_t n = TEMP_FAILURE_RETRY(
			send(fd, (const char *)data + done, len - done, flags | MSG_NOSIGNAL));

		if (n <= 0)
			return n < 0 ? -errno : -EPIPE;
		done += (size_t)n;
	}
	return 0;
}

/* Returns -EPIPE if the data ends early. */
static inline int read_exactly(int fd, void *data, size_t len)
{
	for (size_t done = 0; done < len;) {
		ssize_t n = TEMP_FAILURE_RETRY(read(fd, (char *)data + done, len - done));

		if (n <= 0)
			return n < 0 ? -errno : -EPIPE;
		done += (size_t)n;
	}
	return 0;
}

#endif
