// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps epoll from repeating events that the program has already received. CRIU adds every entry again, which
 * arms a one-shot entry for errors and hang-ups, and makes an edge-triggered entry report its file's current
 * state. ckpt/preload/files/event_fds.c consumes these events as CRIU adds the entries. They must come first in the
 * image, so that it consumes no other event.
 *
 * A lost edge would hang the program, while an extra one is harmless. An edge therefore counts as received
 * only if the whole instance was idle, and never for TCP and UDP, whose state is restored later.
 */
#include <poll.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/hooks.h"
#include "ckpt/events/events.h"
#include "ckpt/events/parts.h"
#include "ckpt/events/preload.h"
#include "ckpt/proc/fds.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"

#define EDGES_MAX 256 /* each entry adds four system calls to the freeze */

/* Older headers lack EPIOCSPARAMS and EPIOCGPARAMS. */
#define SET_BUSY_POLLING _IOW(0x8a, 1, uint64_t)
#define GET_BUSY_POLLING _IOR(0x8a, 2, uint64_t)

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

static bool has_few_edges(struct protobuf_reader epoll)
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

static json_t *received_edges(struct protobuf_reader epoll, pid_t pid, int fd)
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
	return nullptr;
}

json_t *epoll_save_entries(struct protobuf_reader epoll, pid_t pid, int fd)
{
	json_t *entries = has_few_edges(epoll) ? received_edges(epoll, pid, fd) : nullptr,
	       *numbers = epoll_original_numbers(epoll, pid, fd);

	if (numbers)
		json_object_set_new(entries = entries ?: json_object(), "numbers", numbers);
	return entries;
}

static uint32_t received(const struct protobuf_field *f, json_t *edges)
{
	char key[16];

	return edges && is_edge_triggered(f) ? (uint32_t)field_int(edges, key_of(f, key)) & EPOLL_READY_MASK
					     : 0;
}

/* Writes the entry with other events and data; if a field occurs twice, the last value wins. */
static void put_changed(const struct protobuf_field *f, uint32_t events, uint64_t data, FILE *out)
{
	struct protobuf_writer target = {0}, field = {0};

	protobuf_put_varint_field(&target, TARGET_EVENTS, events);
	protobuf_put_varint_field(&target, TARGET_DATA, data);
	protobuf_put_varint_field(&field, EPOLL_TARGET, (uint64_t)(f->bytes.end - f->bytes.at) + target.len);
	field.data[0] |= 2; /* the wire type of a message */
	fwrite(field.data, 1, field.len, out);
	fwrite(f->bytes.at, 1, (size_t)(f->bytes.end - f->bytes.at), out);
	fwrite(target.data, 1, target.len, out);
}

static void put_number(const struct protobuf_field *f, json_t *numbers, size_t index, FILE *out)
{
	char key[24];

	snprintf(key, sizeof(key), "%zu", index);
	if (!json_object_get(numbers, key))
		return;
	put_changed(f, EPOLL_NUMBER_MARK, (uint64_t)field_int(numbers, key), out);
	criu_hooks_require(HOOK_EPOLL);
}

/* The order in the patched image. An edge that turns out to be new must not precede a one-shot entry. */
enum group { FIRED, RECEIVED, OTHER };

static bool copy_group(struct protobuf_reader epoll, json_t *edges, enum group group, FILE *out)
{
	json_t *numbers = json_object_get(edges, "numbers");
	struct protobuf_field f;
	size_t entries = 0;
	bool any = false;

	for (const unsigned char *at = epoll.at; protobuf_decode_next_field(&epoll, &f) > 0; at = epoll.at) {
		uint32_t ready = received(&f, edges);

		entries += f.number == EPOLL_TARGET;
		if (group != (ready ? RECEIVED : epoll_has_oneshot_fired(events_of(&f)) ? FIRED : OTHER))
			continue;
		any = true;
		if (group != OTHER)
			criu_hooks_require(HOOK_EPOLL);
		if (numbers && f.number == EPOLL_TARGET)
			put_number(&f, numbers, entries - 1, out);
		if (ready)
			put_changed(&f, events_of(&f) | ready << EPOLL_RECEIVED_SHIFT,
				    protobuf_get_field(f.bytes, TARGET_DATA).value, out);
		else
			fwrite(at, 1, (size_t)(epoll.at - at), out);
	}
	return any;
}

bool epoll_patch_entries(struct protobuf_reader epoll, json_t *entries, FILE *out)
{
	const bool has_fired = copy_group(epoll, entries, FIRED, out);

	if (entries)
		copy_group(epoll, entries, RECEIVED, out);
	return (has_fired || entries) && copy_group(epoll, entries, OTHER, out);
}

uint64_t epoll_busy_polling(int fd)
{
	uint64_t params = 0;

	ioctl(fd, GET_BUSY_POLLING, &params);
	return params;
}

/* The settings affect only latency, so a kernel without them is no obstacle. */
void epoll_set_busy_polling(int fd, uint64_t params)
{
	if (params)
		ioctl(fd, SET_BUSY_POLLING, &params);
}
