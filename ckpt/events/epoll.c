// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps epoll from repeating events that the program has already received. CRIU adds every entry again, which
 * arms a one-shot entry for errors and hang-ups, and makes an edge-triggered entry report its file's current
 * state. ckpt/preload/event_fds.c consumes these events as CRIU adds the entries. They must come first in the
 * image, so that it consumes no other event.
 *
 * A lost edge would hang the program, while an extra one is harmless. An edge therefore counts as received
 * only if the whole instance was idle, and never for TCP and UDP, whose state is restored later.
 */
#include <poll.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "ckpt/criu/criu_files.h"
#include "ckpt/events/parts.h"
#include "ckpt/events/preload.h"
#include "ckpt/proc/fds.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json_fields.h"

#define EDGES_MAX 256 /* each entry adds four system calls to the freeze */

enum epoll_field { EPOLL_TARGET = 4 };
enum target_field { TARGET_FD = 2, TARGET_EVENTS = 3 };

static uint32_t events_of(const struct protobuf_field *f)
{
	return f->number == EPOLL_TARGET ? (uint32_t)protobuf_get_field(f->bytes, TARGET_EVENTS).value : 0;
}

static bool is_edge_triggered(const struct protobuf_field *f)
{
	return (events_of(f) & (EPOLLET | EPOLLONESHOT)) == EPOLLET;
}

static const char *key_of(const struct protobuf_field *f, char key[16])
{
	snprintf(key, 16, "%d", (int)protobuf_get_field(f->bytes, TARGET_FD).value);
	return key;
}

bool epoll_has_edge_triggered_entries(struct protobuf_reader epoll)
{
	struct protobuf_field f;
	size_t n = 0;

	while (n <= EDGES_MAX && protobuf_decode_next_field(&epoll, &f) > 0)
		n += is_edge_triggered(&f);
	return n > 0 && n <= EDGES_MAX;
}

/* Returns the events that are ready on the entry's file, or 0 for a network socket. */
static int ready_events(pid_t pid, const struct protobuf_field *f)
{
	_close_ int fd = fds_dup_from_process(&(struct ckpt_process_fd){
		.pid = pid, .fd = (int)protobuf_get_field(f->bytes, TARGET_FD).value});
	struct pollfd p = {.fd = fd, .events = (short)(events_of(f) & EPOLL_READY_MASK)};
	int domain = AF_UNIX;

	getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &(socklen_t){sizeof(domain)});
	return domain == AF_UNIX && poll(&p, 1, 0) > 0 ? p.revents & EPOLL_READY_MASK : 0;
}

json_t *epoll_get_delivered_edge_events(struct protobuf_reader epoll, pid_t pid, int fd)
{
	struct pollfd instance = {.fd = fd, .events = POLLIN};
	json_t *edges = json_object();
	struct protobuf_field f;
	char key[16];
	int ready;

	while (protobuf_decode_next_field(&epoll, &f) > 0)
		if (is_edge_triggered(&f) && (ready = ready_events(pid, &f)))
			json_object_set_new(edges, key_of(&f, key), json_integer(ready));
	if (json_object_size(edges) && poll(&instance, 1, 0) == 0)
		return edges;
	json_decref(edges);
	return NULL;
}

static uint32_t received(const struct protobuf_field *f, json_t *edges)
{
	char key[16];

	return edges && is_edge_triggered(f) ? (uint32_t)field_int(edges, key_of(f, key)) & EPOLL_READY_MASK
					     : 0;
}

/* Appends the received events to the entry; if a field occurs twice, the last value wins. */
static void put_marked(const struct protobuf_field *f, uint32_t ready, FILE *out)
{
	struct protobuf_writer target = {0}, field = {0};

	protobuf_put_varint_field(&target, TARGET_EVENTS, events_of(f) | ready << EPOLL_RECEIVED_SHIFT);
	protobuf_put_varint_field(&field, EPOLL_TARGET, (uint64_t)(f->bytes.end - f->bytes.at) + target.len);
	field.data[0] |= 2; /* the wire type of a message */
	fwrite(field.data, 1, field.len, out);
	fwrite(f->bytes.at, 1, (size_t)(f->bytes.end - f->bytes.at), out);
	fwrite(target.data, 1, target.len, out);
}

/* The order in the patched image. An edge that turns out to be new must not precede a one-shot entry. */
enum group { FIRED, RECEIVED, OTHER };

static bool copy_group(struct protobuf_reader epoll, json_t *edges, enum group group, FILE *out)
{
	struct protobuf_field f;
	bool any = false;

	for (const unsigned char *at = epoll.at; protobuf_decode_next_field(&epoll, &f) > 0; at = epoll.at) {
		uint32_t ready = received(&f, edges);

		if (group != (ready ? RECEIVED : epoll_has_oneshot_fired(events_of(&f)) ? FIRED : OTHER))
			continue;
		any = true;
		if (ready)
			put_marked(&f, ready, out);
		else
			fwrite(at, 1, (size_t)(epoll.at - at), out);
	}
	return any;
}

bool epoll_patch_edge_and_oneshot_in_image(struct protobuf_reader epoll, json_t *edges, FILE *out)
{
	bool spent = copy_group(epoll, edges, FIRED, out);

	spent |= edges && copy_group(epoll, edges, RECEIVED, out);
	return spent && copy_group(epoll, edges, OTHER, out);
}
