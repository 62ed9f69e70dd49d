// SPDX-License-Identifier: GPL-2.0
/*
 * Corrects CRIU's handling of pipes that are not held as one plain reader and one plain writer:
 *
 *   - The first descriptor of an unnamed pipe with O_RDWR becomes a read end.
 *   - The reader of a named pipe that waits for its first writer gets a hang-up.
 *   - A pipe without a reader loses its size and the data that waits for the next reader.
 *
 * In the first two cases, preload/files/pipes.c opens the file again before any other process gets it.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "ckpt/events/events.h"
#include "ckpt/events/parts.h"
#include "ckpt/events/preload.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/fd_path.h"

enum { PIPE_INODE = 2, PIPE_FLAGS, PIPE_SIGNALS }; /* a named pipe's entry has only the inode */
enum { FILE_SIGNALS = 5, SIGNALS_NUMBER = 3 };

struct name {
	char text[32];
};

static struct name key(const char *what, uint64_t number)
{
	struct name name;

	snprintf(name.text, sizeof(name.text), "%s-%llu", what, (unsigned long long)number);
	return name;
}

/* Returns 0 for other files. */
static uint32_t inode_of(struct protobuf_reader entry)
{
	const struct protobuf_reader fifo = protobuf_get_field(entry, ENTRY_FIFO).bytes;

	return (uint32_t)protobuf_get_field(fifo.at ? fifo : protobuf_get_field(entry, ENTRY_PIPE).bytes,
					    PIPE_INODE)
		.value;
}

/* ssi-streams keeps the state of such a pipe. */
static bool is_relayed(int dir, uint32_t inode)
{
	char name[32];

	snprintf(name, sizeof(name), STREAMS_PIPE, inode);
	return faccessat(dir, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

/* ---- unread data ---- */

struct contents {
	char *bytes;
	int length;	  /* -errno on failure, and -EAGAIN if the pipe is empty but has a writer */
	bool has_packets; /* `bytes` is then incomplete */
};

/* Leaves the data in the pipe. A read ends with a packet, and discards the part that does not fit. */
static struct contents peek(int reader)
{
	struct contents c = {};
	int ends[2];

	if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) < 0)
		return (struct contents){.length = -errno};
	_close_ int from = ends[0], to = ends[1];

	fcntl(to, F_SETPIPE_SZ, fcntl(reader, F_GETPIPE_SZ));
	c.length = (int)tee(reader, to, INT32_MAX, SPLICE_F_NONBLOCK);
	if (c.length <= 0)
		return (struct contents){.length = c.length ? -errno : 0};
	c.bytes = must(calloc(1, (size_t)c.length));
	c.has_packets = read(from, c.bytes, (size_t)c.length - 1) != c.length - 1 ||
			read(from, c.bytes + c.length - 1, 1) != 1;
	return c;
}

bool ckpt_events_pipe_has_packets(int reader)
{
	return open_sockets_pipe_flags(reader, 0) & OPEN_PIPE_PACKETS;
}

/* A named pipe shows no hang-up before its first writer. */
bool ckpt_events_pipe_has_peer(int fd)
{
	struct pollfd p = {.fd = fd, .events = POLLIN | POLLOUT};

	if (fd < 0 || poll(&p, 1, 0))
		return fd >= 0 && !(p.revents & (POLLHUP | POLLERR));
	return open_sockets_pipe_flags(fd, OPEN_PIPE_WRITER) & OPEN_PIPE_WRITER;
}

static int save_contents(json_t *saved, uint32_t inode, int writer)
{
	_close_ int reader = open(fd_path(writer).text, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	const struct contents failed = {.length = -errno}, c = reader < 0 ? failed : peek(reader);
	_free_ char *bytes = c.bytes;

	if (c.has_packets || (c.length < 0 && c.length != -EAGAIN))
		return c.has_packets ? -EOPNOTSUPP : c.length;
	json_object_set_new(saved, key("readerless", inode).text,
			    json_pack("{si so}", "size", fcntl(writer, F_GETPIPE_SZ), "data",
				      saved_state_encode_bytes(bytes, bytes ? (size_t)c.length : 0)));
	return 0;
}

json_t *pipe_ends_saved_contents(json_t *saved, struct protobuf_reader entry)
{
	const uint32_t inode = inode_of(entry);

	return inode ? json_object_get(saved, key("readerless", inode).text) : nullptr;
}

/* ssi-streams provides a named pipe without its contents, unless another writer has kept them on this node. */
static bool lacks_contents(struct protobuf_reader entry, int writer)
{
	int queued = 0;

	return protobuf_get_field(entry, ENTRY_FIFO).number && ioctl(writer, FIONREAD, &queued) == 0 &&
	       !queued;
}

int pipe_ends_restore_contents(int dir, json_t *saved, struct protobuf_reader entry, int writer)
{
	json_t *contents = pipe_ends_saved_contents(saved, entry);
	size_t length;

	if (!contents || (is_relayed(dir, inode_of(entry)) &&
			  (!*field_text(contents, "data") || !lacks_contents(entry, writer))))
		return 0;
	if (protobuf_get_field(entry, ENTRY_PIPE).number && poll(&(struct pollfd){.fd = writer}, 1, 0) == 0)
		return 0; /* it has been replaced with a pipe to the new supervisor */
	_free_ unsigned char *bytes = saved_state_decode_bytes(json_object_get(contents, "data"), &length);
	_close_ int both = open(fd_path(writer).text, O_RDWR | O_NONBLOCK | O_CLOEXEC);

	if (both < 0 || fcntl(both, F_SETPIPE_SZ, (int)field_int(contents, "size")) < 0)
		return -errno;
	json_object_del(saved, key("readerless", inode_of(entry)).text); /* it may have more writers */
	return bytes && write(both, bytes, length) == (ssize_t)length ? 0 : -EIO;
}

/* ---- the ends ---- */

bool pipe_ends_may_need_saving(struct protobuf_reader entry)
{
	return protobuf_get_field(entry, ENTRY_FIFO).number ||
	       protobuf_get_field(protobuf_get_field(entry, ENTRY_PIPE).bytes, PIPE_FLAGS).value & O_WRONLY;
}

int pipe_ends_save(json_t *saved, struct protobuf_reader entry, int fd)
{
	const struct protobuf_reader fifo = protobuf_get_field(entry, ENTRY_FIFO).bytes;
	struct pollfd p = {.fd = fd, .events = POLLIN};

	if (poll(&p, 1, 0))
		return p.revents & POLLERR ? save_contents(saved, inode_of(entry), fd) : 0;
	if (fifo.at && !ckpt_events_pipe_has_peer(fd))
		json_object_set_new(saved, key("writerless", protobuf_get_field(fifo, FIFO_FILE).value).text,
				    json_integer(inode_of(entry)));
	return 0;
}

/* Appends the settings for signals again, because the last value of a field wins. */
static void put_mark(FILE *out, struct protobuf_reader file, unsigned int field, int mode)
{
	const struct protobuf_reader signals = protobuf_get_field(file, field).bytes;
	struct protobuf_writer marked = {}, whole = {};
	struct protobuf_field f;

	for (struct protobuf_reader rest = signals; protobuf_decode_next_field(&rest, &f) > 0;)
		protobuf_put_varint_field(&marked, f.number,
					  f.value | (f.number == SIGNALS_NUMBER ? REOPEN_MARK(mode) : 0));
	protobuf_put_nested_message(&whole, field, &marked);
	if (!ftell(out))
		fwrite(file.at, 1, (size_t)(file.end - file.at), out);
	fwrite(whole.data, 1, whole.len, out);
}

enum entry_field pipe_ends_patch_entry(int dir, json_t *saved, struct protobuf_reader entry, FILE *out)
{
	const struct protobuf_reader pipe = protobuf_get_field(entry, ENTRY_PIPE).bytes,
				     file = protobuf_get_field(entry, ENTRY_FILE).bytes;
	uint32_t inode = 0;

	if ((protobuf_get_field(pipe, PIPE_FLAGS).value & O_ACCMODE) == O_RDWR)
		inode = inode_of(entry);
	else if (S_ISFIFO(protobuf_get_field(file, FILE_MODE).value))
		inode = (uint32_t)field_int(
			saved, key("writerless", protobuf_get_field(entry, ENTRY_ID).value).text);
	if (!inode || is_relayed(dir, inode))
		return ENTRY_NONE;
	if (pipe.at)
		put_mark(out, pipe, PIPE_SIGNALS, O_RDWR);
	else
		put_mark(out, file, FILE_SIGNALS, O_RDONLY);
	return pipe.at ? ENTRY_PIPE : ENTRY_FILE;
}
