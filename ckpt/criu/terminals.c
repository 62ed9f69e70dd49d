// SPDX-License-Identifier: GPL-2.0
/*
 * Restores controlling terminals. A process inherits its controlling terminal from its parent, but CRIU
 * restores terminals after creating all processes and assigns them only to session leaders. Other processes
 * could then not open /dev/tty, and a nested shell could not do job control.
 *
 * The leader must therefore get its terminal before it forks. That requires creating the terminal early,
 * and the process that owns the master must find it later, so the images carry the terminal's number in its
 * path.
 */
#include "ckpt/criu/terminals.h"

#include <errno.h>
#include <stdlib.h>

#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/criu_image.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

#define CRIU_IMAGE_TERMINALS 0x59453036U
#define CRIU_TERMINALS_NAME  "tty-info.img"
#define IS_MASTER	     1 /* low bit of the ID; the rest is twice the pty number */

enum info_field { INFO_ID = 1, INFO_SESSION = 6, INFO_PTY = 12 };
enum tty_field { TTY_INFO = 2, TTY_FILE = 6 };

/* Returns the session if this is a pty master, and -1 otherwise. */
static pid_t session_of(struct protobuf_reader infos, uint64_t id)
{
	struct protobuf_reader m;

	while (id & IS_MASTER && criu_image_next_entry(&infos, &m) > 0)
		if (protobuf_get_field(m, INFO_ID).value == id && protobuf_get_field(m, INFO_PTY).number)
			return (pid_t)protobuf_get_field(m, INFO_SESSION).value;
	return -1;
}

static int by_number(const void *a, const void *b)
{
	const struct terminal *x = a, *y = b;

	return (x->number > y->number) - (x->number < y->number);
}

static int load(struct terminals *all, struct protobuf_reader infos, struct protobuf_reader files)
{
	struct protobuf_reader entry;
	int err;

	while ((err = criu_image_next_entry(&files, &entry)) > 0) {
		struct protobuf_reader tty = protobuf_get_field(entry, ENTRY_TERMINAL).bytes;
		uint64_t id = protobuf_get_field(tty, TTY_INFO).value;
		struct terminal t = {.file = protobuf_get_field(tty, TTY_FILE).value,
				     .number = (unsigned int)(id / 2),
				     .session = tty.at ? session_of(infos, id) : -1};

		if (t.session < 0 || id / 2 > TERMINALS_MAX)
			continue;
		all->list = grow(all->list, &all->size, all->n * sizeof(t), sizeof(t));
		all->list[all->n++] = t;
	}
	if (all->n)
		qsort(all->list, all->n, sizeof(*all->list), by_number);
	return err;
}

int terminals_load(struct terminals *all, int images)
{
	_free_ unsigned char *infos = nullptr, *files = nullptr;
	struct protobuf_reader in, fs;
	size_t size = 0;
	int err = criu_image_read_whole_file(images, CRIU_TERMINALS_NAME, &infos, &size);

	*all = (struct terminals){0};
	in = (struct protobuf_reader){infos, infos + size};
	if (err == -ENOENT || (!err && !size))
		return 0;
	err = err ?: criu_image_check_and_skip_magic(&in, CRIU_IMAGE_TERMINALS);
	err = err ?: criu_image_read_whole_file(images, CRIU_FILES_NAME, &files, &size);
	fs = (struct protobuf_reader){files, files + size};
	return err ?: criu_image_check_and_skip_magic(&fs, CRIU_IMAGE_FILES) ?: load(all, in, fs);
}

void terminals_free(struct terminals *all)
{
	free(all->list);
}
