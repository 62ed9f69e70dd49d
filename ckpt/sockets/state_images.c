// SPDX-License-Identifier: GPL-2.0
/* Patches the sockets in CRIU's images according to the records of state.h. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>

#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/criu_image.h"
#include "ckpt/sockets/state.h"
#include "ckpt/sockets/state_int.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

enum { UNIX_SHUTDOWN = 12, UNIX_DELETED = 15 }; /* more of enum unix_field */

struct patch {
	uint32_t inode;
	char *path;	 /* where the socket is bound instead; NULL makes it unconnected */
	bool waits;	 /* it is a client that connects again */
	bool is_removed; /* `path` exists only during bind() */
};

struct patches {
	struct patch *patch; /* sorted by inode */
	size_t n, size;
};

static int add_patch(void *arg, const struct socket_state_record *r, const uint8_t *data)
{
	struct patch p = {r->kind == RECORD_UNIX_WAITING ? r->other.inode : r->socket.inode, nullptr,
			  r->kind == RECORD_UNIX_WAITING, r->kind == RECORD_UNIX_REMOVED};
	struct patches *all = arg;

	if (r->kind == RECORD_UNIX_PATH || p.is_removed) {
		if (!r->len || r->len >= PATH_MAX || *data != '/')
			return -EPROTO;
		p.path = must(strndup((const char *)data, r->len));
	} else if (r->kind != RECORD_UNIX_WAITING && r->kind != RECORD_UNIX_RESET &&
		   r->kind != RECORD_TCP_ERROR && r->kind != RECORD_TCP_ENDS) {
		return 0;
	}
	all->patch = grow(all->patch, &all->size, all->n * sizeof(p), sizeof(p));
	all->patch[all->n++] = p;
	return 0;
}

static int by_inode(const void *a, const void *b)
{
	const struct patch *x = a, *y = b;

	return (x->inode > y->inode) - (x->inode < y->inode);
}

static const struct patch *patch_of(const struct patches *all, struct protobuf_reader sock)
{
	const struct patch key = {(uint32_t)protobuf_get_field(sock, UNIX_INODE).value,
				  nullptr}; /* also for IP sockets */

	return key.inode && all->n ? bsearch(&key, all->patch, all->n, sizeof(key), by_inode) : nullptr;
}

/* A path that is too long for an address is bound relative to its directory. `mark` follows the name unless it is 0. */
static void put_path(struct protobuf_writer *more, const char *path, uint32_t mark)
{
	const size_t mark_len = mark ? sizeof(mark) : 0;
	const char *last = strrchr(path, '/') + 1;
	_free_ char *dir = must(strndup(path, (size_t)(last - path)));
	const bool fits = strlen(path) + mark_len < STREAMS_NAME_MAX;
	const size_t len = strlen(fits ? path : last) + 1; /* CRIU needs the terminating NUL */
	struct protobuf_writer name = {.len = len + mark_len <= STREAMS_NAME_MAX ? len + mark_len : len};

	memcpy(mempcpy(name.data, fits ? path : last, len), &mark, mark_len);
	protobuf_put_nested_message(more, UNIX_NAME, &name);
	protobuf_put_string_field(more, UNIX_DIR, fits ? "/" : dir);
}

/* CRIU would unlink the name, although it never binds a connection; see unix/peer_plan.h. */
static void put_no_name(struct protobuf_writer *more)
{
	protobuf_put_string_field(more, UNIX_NAME, "");
	protobuf_put_varint_field(more, UNIX_DELETED, 0);
}

static bool has_abstract_name(struct protobuf_reader sock)
{
	const struct protobuf_reader name = protobuf_get_field(sock, UNIX_NAME).bytes;

	return name.at != name.end && !*name.at;
}

/* ckpt/external/listeners.c needs to know which abstract names the peer plan uses. A connection that ssi-streams provides has a use. */
static bool has_needless_name(struct protobuf_reader sock)
{
	const struct protobuf_reader name = protobuf_get_field(sock, UNIX_NAME).bytes;

	return name.at != name.end && (*name.at || protobuf_get_field(sock, UNIX_USE).value) &&
	       protobuf_get_field(sock, UNIX_TYPE).value != SOCK_DGRAM &&
	       protobuf_get_field(sock, UNIX_STATE).value == TCP_ESTABLISHED;
}

static void patch_socket(void *arg, struct protobuf_reader entries, struct protobuf_reader sock,
			 struct protobuf_writer *more)
{
	struct patches *all = arg;
	const struct patch *p = patch_of(all, sock);

	if (p && p->is_removed && protobuf_get_field(sock, UNIX_USE).value)
		return;
	if (p && p->path) {
		put_path(more, p->path, 0);
		protobuf_put_varint_field(more, UNIX_DELETED, p->is_removed);
	} else if (p) {
		protobuf_put_varint_field(more, UNIX_STATE, TCP_CLOSE);
		protobuf_put_varint_field(more, UNIX_PEER, 0);
		protobuf_put_varint_field(more, UNIX_SHUTDOWN, 0);
		if (!p->waits || !has_abstract_name(sock))
			put_no_name(more);
	} else if (has_needless_name(sock)) {
		put_no_name(more);
	}
}

static bool is_closed_connection(struct protobuf_reader sock)
{
	return protobuf_get_field(sock, INET_STATE).value == TCP_CLOSE &&
	       protobuf_get_field(sock, INET_PROTOCOL).value == IPPROTO_TCP &&
	       protobuf_get_field(sock, INET_TYPE).value == SOCK_STREAM &&
	       protobuf_get_field(sock, INET_PEER).value;
}

/*
 * CRIU would bind a closed connection, although this node may lack the address or another program may have the
 * port. It gets its addresses later, from tcp_closed_socket_restore().
 */
static void unbind_closed(void *all, struct protobuf_reader entries, struct protobuf_reader sock,
			  struct protobuf_writer *more)
{
	if (!patch_of(all, sock) && !is_closed_connection(sock))
		return;
	protobuf_put_varint_field(more, INET_PORT, 0);
	protobuf_put_varint_field(more, INET_PEER, 0);
}

static void free_patches(struct patches *all)
{
	while (all->n)
		free(all->patch[--all->n].path);
	free(all->patch);
}

static int read_patches(const char *dir, record_fn *add, struct patches *all)
{
	const int err = socket_records_for_each(dir, add, all);

	if (all->n)
		qsort(all->patch, all->n, sizeof(*all->patch), by_inode);
	return err;
}

int socket_state_patch_criu_images(const char *dir)
{
	_cleanup_(free_patches) struct patches all = {};
	int err = read_patches(dir, add_patch, &all);

	err = err
		      ?: criu_files_img_append_fields(
				 dir, &(struct criu_files_img_extra_fields){ENTRY_UNIX, patch_socket, &all});
	err = err
		      ?: criu_files_img_append_fields(
				 dir, &(struct criu_files_img_extra_fields){ENTRY_INET, unbind_closed, &all});
	return err;
}

/* ---- bound names ---- */

static int add_bound_name(void *arg, const struct socket_state_record *r, const uint8_t *data)
{
	struct patches *all = arg;

	if (r->kind != RECORD_UNIX_BOUND)
		return 0;
	all->patch = grow(all->patch, &all->size, all->n * sizeof(*all->patch), sizeof(*all->patch));
	all->patch[all->n++] = (struct patch){r->socket.inode, must(strndup((const char *)data, r->len))};
	return 0;
}

static void mark_if_elsewhere(void *all, struct protobuf_reader entries, struct protobuf_reader sock,
			      struct protobuf_writer *more)
{
	const struct patch *p = patch_of(all, sock);
	_free_ char *path = p && !protobuf_get_field(sock, UNIX_USE).value ? criu_files_img_socket_path(sock)
									   : nullptr;

	if (path && strcmp(path, p->path))
		put_path(more, path, p->inode);
}

int socket_state_mark_bound_names(const char *dir)
{
	_cleanup_(free_patches) struct patches all = {};
	const int err = read_patches(dir, add_bound_name, &all);

	if (err || !all.n)
		return err;
	return criu_files_img_append_fields(
		dir, &(struct criu_files_img_extra_fields){ENTRY_UNIX, mark_if_elsewhere, &all});
}
