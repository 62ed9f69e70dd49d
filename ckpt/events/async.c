// SPDX-License-Identifier: GPL-2.0
/*
 * Restores signal-driven I/O (O_ASYNC). The kernel sends signals only if F_SETFL set the flag, and it reports
 * the descriptor number of that call in si_fd. CRIU passes the flag to open() for named pipes and terminals,
 * and uses temporary descriptors for the rest. So the flag is removed from the images and set afterwards.
 */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ckpt/criu/criu_files.h"
#include "ckpt/events/fd_number.h"
#include "ckpt/events/parts.h"

#define INOTIFY_FLAGS  2
#define PIPE_FLAGS     3
#define TERMINAL_FLAGS 3

enum entry_field fasync_strip_from_image_entry(struct protobuf_reader entry, FILE *out)
{
	enum entry_field type = protobuf_get_field(entry, ENTRY_TERMINAL).number ? ENTRY_TERMINAL
										 : ENTRY_FILE;
	unsigned int field = type == ENTRY_TERMINAL ? TERMINAL_FLAGS : FILE_FLAGS;
	struct protobuf_reader file = protobuf_get_field(entry, type).bytes;
	uint64_t flags = protobuf_get_field(file, field).value;

	if (!(flags & O_ASYNC) ||
	    (type == ENTRY_FILE && !S_ISFIFO(protobuf_get_field(file, FILE_MODE).value)))
		return ENTRY_NONE;
	fwrite(file.at, 1, (size_t)(file.end - file.at), out);
	protobuf_write_varint_field_to_file(out, field, flags & ~(uint64_t)O_ASYNC);
	return type;
}

bool fasync_is_set_in_image_entry(struct protobuf_reader entry)
{
	return protobuf_get_field(protobuf_get_field(entry, ENTRY_PIPE).bytes, PIPE_FLAGS).value & O_ASYNC ||
	       protobuf_get_field(protobuf_get_field(entry, ENTRY_INOTIFY).bytes, INOTIFY_FLAGS).value &
		       O_ASYNC;
}

static int register_again(int fd)
{
	int flags = fcntl(fd, F_GETFL);

	return fcntl(fd, F_SETFL, flags & ~O_ASYNC) < 0 || fcntl(fd, F_SETFL, flags | O_ASYNC) < 0 ? -errno
												   : 0;
}

int fasync_enable_with_fd_number(int fd, int number)
{
	_borrowed_number_ borrowed = fd_number_borrow(number, fd);

	return register_again(borrowed.number < 0 ? fd : number);
}
