// SPDX-License-Identifier: GPL-2.0
/* The checking mode: sends a digest of every entry of the original. It uses neither the tree nor any report. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "ckpt/datastream/sender.h"
#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/util/cleanup.h"

static int verify_entry(struct data_sender_dir_state *d, int fd, char path[PATH_MAX]);

static void tick(void *sender)
{
	struct data_stream_sender *s = sender;

	s->summed += RECORD_CHUNK;
	data_sender_poll_changes_and_report_progress(s);
}

static int verify_children(struct data_sender_dir_state *d, int path_fd, char path[PATH_MAX])
{
	const int fd = file_reopen_o_path_fd(path_fd, O_RDONLY | O_DIRECTORY);
	_cleanup_(close_dir) DIR *entries = fd < 0 ? nullptr : must(fdopendir(fd));
	const size_t len = strlen(path);
	int err = fd < 0 ? fd : 0;
	struct dirent *e;

	while (!err && (e = readdir(entries))) {
		_close_ int child = -1;

		if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, "..") || data_mount_hides(fd, e->d_name))
			continue;
		if ((size_t)snprintf(path + len, PATH_MAX - len, "/%s", e->d_name) >= PATH_MAX - len)
			return -ENAMETOOLONG;
		child = file_open_beneath_dir(fd, e->d_name, O_PATH);
		err = child < 0 ? child : verify_entry(d, child, path);
	}
	return err;
}

static int verify_entry(struct data_sender_dir_state *d, int fd, char path[PATH_MAX])
{
	struct data_stream_sender *s = d->sender;
	struct file_verification_digest digest;
	const int err = file_compute_digest(&s->summer, fd, &digest, tick, s);
	const size_t len = strlen(path) + 1;
	char *payload;

	if (err || S_ISSOCK(digest.mode))
		return err;
	payload = data_stream_reserve_payload_buffer(s);
	if (!payload)
		return -ECONNRESET;
	memcpy(mempcpy(payload, &digest, sizeof(digest)), path, len);
	data_stream_finish_reserved_record(
		s, (struct data_stream_record_header){
			   .type = RECORD_VERIFY, .dir = d->number, .len = (uint32_t)(sizeof(digest) + len)});
	return S_ISDIR(digest.mode) ? verify_children(d, fd, path) : 0;
}

int data_sender_send_verification_digests(struct data_sender_dir_state *d)
{
	char path[PATH_MAX] = RECORD_COPY;
	const int err = verify_entry(d, d->fd, path);

	return err ? data_sender_record_path_error(d, path, err) : 0;
}
