// SPDX-License-Identifier: GPL-2.0
/* Sender and receiver of the program file stream. */
#include "program_stream.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/copy_range.h"
#include "userland/lib/util/system/write_all.h"
#include "userland/netd/system/loop/behind.h"
#include "userland/netd/system/store/file_store.h"

#define ANSWER_MS 60000 /* allows the receiver to write the last data to disk */

/* ---- sender ---- */

static int send_file(int to, const struct program_file *f)
{
	_close_ int fd = program_file_open(f);
	struct program_header h = {.size = f->size,
				   .mode = (uint32_t)f->mode,
				   .path_len = (uint16_t)strlen(f->path),
				   .closed = f->closed};
	struct stat st;
	int err;

	if (fd < 0)
		return fd;
	memcpy(h.digest, f->digest, sizeof(h.digest));
	err = send_all(to, &h, sizeof(h), 0) ?: send_all(to, f->path, h.path_len, 0);
	err = err ?: copy_range(to, fd, 0, (off_t)f->size);
	return err == -EIO && fstat(fd, &st) == 0 && (uint64_t)st.st_size < f->size ? -ESTALE : err;
}

/* The receiver replies before the end marker only if it has failed. */
static bool has_answered(int fd)
{
	struct pollfd p = {.fd = fd, .events = POLLIN};

	return poll(&p, 1, 0) > 0;
}

static int send_files(int fd, const struct program_files *files, const uint32_t *which, size_t n,
		      char error[PROGRAM_ERROR])
{
	const struct program_header end = {.size = PROGRAM_END};
	int err = 0;

	for (size_t i = 0; !err && i < n; i++) {
		err = has_answered(fd) ? -EPIPE : send_file(fd, &files->list[which[i]]);
		if (err)
			snprintf(error, PROGRAM_ERROR, "%.400s: %s", files->list[which[i]].path,
				 err == -ESTALE ? "the file changed during the transfer; try again"
						: strerror(-err));
	}
	return err ?: send_all(fd, &end, sizeof(end), 0);
}

/* Read the receiver's reply. It also gives the reason for a broken stream. */
static int read_reply(int fd, int err, char error[PROGRAM_ERROR])
{
	struct program_answer answer = {0};
	struct pollfd p = {.fd = fd, .events = POLLIN};

	if (poll(&p, 1, ANSWER_MS) <= 0)
		return err ?: -ETIMEDOUT;
	if (read_exactly(fd, &answer, sizeof(answer)) < 0)
		return err ?: -EPIPE;
	answer.text[sizeof(answer.text) - 1] = '\0';
	if (answer.error)
		memcpy(error, answer.text, PROGRAM_ERROR);
	return answer.error ? -answer.error : err;
}

int program_stream_send(int fd, const struct program_files *files, const uint32_t *which, size_t n,
			char error[PROGRAM_ERROR])
{
	int err;

	*error = '\0';
	err = send_files(fd, files, which, n, error);
	shutdown(fd, SHUT_WR);
	if (!err || err == -EPIPE ||
	    err == -ECONNRESET) /* other errors are local, and the receiver just sees an early EOF */
		err = read_reply(fd, err, error);
	if (err && !*error)
		snprintf(error, PROGRAM_ERROR, "%s", strerror(-err));
	return err;
}

/* ---- receiver ---- */

static int receive_file(int fd, const char *store, const struct program_header *h, char path[PATH_MAX])
{
	char digest[DIGEST_SIZE] = "";
	const struct file_store_new f = {.digest = digest,
					 .path = path,
					 .mode = h->mode & ALLPERMS,
					 .size = h->size,
					 .closed = h->closed};
	int err = h->path_len && h->path_len < PATH_MAX ? read_exactly(fd, path, h->path_len) : -EPROTO;

	if (err)
		return err;
	path[h->path_len] = '\0';
	memcpy(digest, h->digest, sizeof(h->digest));
	if (!digest_is_valid(digest) || strlen(path) != h->path_len)
		return -EPROTO;
	return file_store_put(store, &f, fd);
}

/* Drain the stream. Closing a socket with unread data would reset the connection and lose the reply. */
static void drain_stream(int fd)
{
	char chunk[16384];
	ssize_t n;

	do
		n = read(fd, chunk, sizeof(chunk));
	while (n > 0 || (n < 0 && errno == EINTR));
}

int program_stream_receive(int fd, const char *store)
{
	_low_priority_ struct low_priority behind = low_priority_begin();
	struct program_answer answer = {0};
	struct program_header h = {0};
	char path[PATH_MAX] = "";
	int err = read_exactly(fd, &h, sizeof(h));

	while (!err && h.size != PROGRAM_END)
		err = receive_file(fd, store, &h, path) ?: read_exactly(fd, &h, sizeof(h));
	answer.error = -err;
	if (err)
		snprintf(answer.text, sizeof(answer.text), "cannot store %.400s in %s: %s", path, store,
			 strerror(-err));
	send_all(fd, &answer, sizeof(answer), 0);
	if (err)
		drain_stream(fd);
	return err;
}
