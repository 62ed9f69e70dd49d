// SPDX-License-Identifier: GPL-2.0
/* Takes a process-tree snapshot from CRIU's images. See proctree.h. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "ckpt/check/verify/proctree.h"
#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/criu_image.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

enum tree_field { TREE_PID = 1, TREE_PARENT, TREE_GROUP, TREE_SESSION, TREE_THREAD };
enum pipe_field { PIPE_THING = 2 };

struct reading {
	struct proctree_snapshot *proctree;
	const struct fds_pid_fd_set *but;
	int dir;
	bool connections;
	struct proctree_open_fd *known; /* entries of files.img, sorted by file ID, which is stored in `fd` */
	size_t n, size;
	pid_t pid;
	uint64_t files;
};

/* Calls fn for each message of an image. Returns 0 or -errno. */
static int each_message(struct reading *r, const char *image, uint32_t kind,
			void (*fn)(struct reading *r, struct protobuf_reader m))
{
	_free_ unsigned char *data = nullptr;
	struct protobuf_reader file, message;
	size_t size = 0;
	int err = criu_image_read_whole_file(r->dir, image, &data, &size);

	if (err)
		return err;
	file = (struct protobuf_reader){data, data + size};
	err = criu_image_check_and_skip_magic(&file, kind);
	while (!err && (err = criu_image_next_entry(&file, &message)) > 0) {
		fn(r, message);
		err = 0;
	}
	return err;
}

/* ---- processes ------------------------------------------------------------------------------------ */

static void take_process(struct reading *r, struct protobuf_reader m)
{
	struct proctree_process p = {0};
	struct protobuf_field f;

	while (protobuf_decode_next_field(&m, &f) > 0)
		switch (f.number) {
		case TREE_PID:
			p.pid = (pid_t)f.value;
			break;
		case TREE_PARENT:
			p.parent = (pid_t)f.value;
			break;
		case TREE_GROUP:
			p.group = (pid_t)f.value;
			break;
		case TREE_SESSION:
			p.session = (pid_t)f.value;
			break;
		case TREE_THREAD:
			p.threads++;
			break;
		}
	proctree_snapshot_add_process(r->proctree, &p);
}

/* ---- files ---------------------------------------------------------------------------------------- */

/* getpeername() fails while a socket is still connecting and after it has closed, so match that here. */
static bool has_peer(uint64_t state)
{
	return state != TCP_SYN_SENT && state != TCP_CLOSE;
}

static void take_inet(struct proctree_open_fd *f, struct protobuf_reader sock, bool connections)
{
	bool stream = protobuf_get_field(sock, INET_TYPE).value == SOCK_STREAM;
	uint64_t state = protobuf_get_field(sock, INET_STATE).value;

	f->port = (uint16_t)protobuf_get_field(sock, INET_PORT).value;
	f->peer = f->port ? (uint16_t)protobuf_get_field(sock, INET_PEER).value : 0;
	if (f->peer)
		f->state = !stream || (connections && has_peer(state)) ? PROCTREE_CONNECTED : PROCTREE_OTHER;
	else if (f->port && (!stream || state == TCP_LISTEN))
		f->state = PROCTREE_LISTENS;
}

/*
 * A pipe can be reopened and so may have several file IDs; a socket has exactly one. Named pipes get no
 * identity: the images store only part of the inode number, which is also not unique across file systems.
 */
static void add_file_entry(struct reading *r, struct protobuf_reader entry)
{
	struct proctree_open_fd f = {.fd = (int)protobuf_get_field(entry, ENTRY_ID).value};
	struct protobuf_reader inet = protobuf_get_field(entry, ENTRY_INET).bytes;
	struct protobuf_reader pipe = protobuf_get_field(entry, ENTRY_PIPE).bytes;

	if (protobuf_get_field(entry, ENTRY_FIFO).number) {
		f.kind = PROCTREE_PIPE;
	} else if (pipe.at) {
		f.kind = PROCTREE_PIPE;
		f.thing = 1ULL << 32 | protobuf_get_field(pipe, PIPE_THING).value;
	} else if (inet.at || protobuf_get_field(entry, ENTRY_UNIX).number ||
		   protobuf_get_field(entry, ENTRY_PACKET).number ||
		   protobuf_get_field(entry, ENTRY_NETLINK).number) {
		f.kind = PROCTREE_SOCKET;
		f.thing = (uint32_t)f.fd;
	}
	if (inet.at)
		take_inet(&f, inet, r->connections);
	r->known = grow(r->known, &r->size, r->n * sizeof(f), sizeof(f));
	r->known[r->n++] = f;
}

static int by_number(const void *a, const void *b)
{
	const struct proctree_open_fd *x = a, *y = b;

	return (x->fd > y->fd) - (x->fd < y->fd);
}

static void add_open_fd(struct reading *r, struct protobuf_reader m)
{
	struct proctree_open_fd key = {.fd = (int)protobuf_get_field(m, FD_ID).value}, f = {0};
	const struct proctree_open_fd *known = r->n ? bsearch(&key, r->known, r->n, sizeof(key), by_number)
						    : nullptr;

	if (known)
		f = *known;
	f.pid = r->pid;
	f.fd = (int)protobuf_get_field(m, FD_NUMBER).value;
	if (!fds_pid_fd_set_contains(r->but, f.pid, f.fd))
		proctree_snapshot_add_fd(r->proctree, &f);
}

static void take_ids(struct reading *r, struct protobuf_reader m)
{
	r->files = protobuf_get_field(m, IDS_FILES).value;
}

static int read_fds(struct reading *r, struct proctree_process *p)
{
	char image[64];
	int err;

	r->pid = p->pid;
	snprintf(image, sizeof(image), "ids-%d.img", p->pid);
	err = each_message(r, image, CRIU_IMAGE_IDS, take_ids);
	if (err == -ENOENT) /* a zombie */
		p->threads = 0;
	if (err)
		return err == -ENOENT ? 0 : err;
	snprintf(image, sizeof(image), "fdinfo-%llu.img", (unsigned long long)r->files);
	err = each_message(r, image, CRIU_IMAGE_FDINFO, add_open_fd);
	return err == -ENOENT ? 0 : err; /* the process has no open files */
}

int proctree_snapshot_from_images(struct proctree_snapshot *c, const char *images,
				  const struct fds_pid_fd_set *but, bool connections)
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct reading r = {.proctree = c, .but = but, .dir = dir, .connections = connections};
	int err = dir < 0 ? -errno : each_message(&r, "pstree.img", CRIU_IMAGE_TREE, take_process);

	err = err ?: each_message(&r, CRIU_FILES_NAME, CRIU_IMAGE_FILES, add_file_entry);
	if (r.n)
		qsort(r.known, r.n, sizeof(*r.known), by_number);
	for (size_t i = 0; !err && i < c->processes; i++)
		err = read_fds(&r, &c->process[i]);
	free(r.known);
	return err;
}
