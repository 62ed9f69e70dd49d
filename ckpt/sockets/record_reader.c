// SPDX-License-Identifier: GPL-2.0
/* Reads SOCKET_STATE_FILE. This code also runs inside CRIU. */
#include <errno.h>
#include <string.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/sockets/state_int.h"
#include "userland/lib/util/cleanup.h"

int socket_records_read(int dir, const char *path, record_fn *fn, void *arg)
{
	_free_ unsigned char *file = nullptr;
	size_t size = 0;
	struct socket_state_record r;
	int err = criu_image_read_whole_file(dir, path, &file, &size);

	if (err)
		return err == -ENOENT ? 0 : err;
	for (size_t at = 0; at < size; at += r.len) {
		int lost;

		if (size - at < sizeof(r))
			return -EPROTO;
		memcpy(&r, file + at, sizeof(r));
		at += sizeof(r);
		if (r.len > size - at)
			return -EPROTO;
		lost = fn(arg, &r, file + at);
		err = err ?: lost;
	}
	return err;
}
