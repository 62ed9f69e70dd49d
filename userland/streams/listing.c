// SPDX-License-Identifier: GPL-2.0
/* Builds the JSON list of relayed connections for `netctl streams`. */
#include "userland/streams/listing.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "userland/lib/util/json/jsonline.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/loopback/link/redirect.h"
#include "userland/streams/requests.h"

struct listing {
	FILE *to;
	bool any;
};

static void put(struct listing *l, json_t *entry)
{
	fputs(l->any ? ",\n" : "[\n", l->to);
	l->any = true;
	json_dumpf(entry, l->to, JSON_COMPACT);
	json_decref(entry);
}

/* ---- UNIX sockets ------------------------------------------------------------------------------------- */

static json_t *name_of(int fd, int (*get)(int fd, struct sockaddr *name, socklen_t *len))
{
	struct sockaddr_un at = {0};
	socklen_t len = sizeof(at);
	size_t room;

	if (get(fd, (struct sockaddr *)&at, &len) < 0 || len <= offsetof(struct sockaddr_un, sun_path))
		return nullptr;
	room = len - offsetof(struct sockaddr_un, sun_path);
	if (!*at.sun_path)
		*at.sun_path = '@';
	return jsonline_string(at.sun_path, room < sizeof(at.sun_path) ? room : sizeof(at.sun_path));
}

/* Return the server's address: only the server's socket of the pair has a name. */
static json_t *unix_address(int fd)
{
	return name_of(fd, getpeername) ?: name_of(fd, getsockname) ?: json_string("");
}

static const char *state_name(const struct endpoint *h)
{
	return endpoint_undecided(h->state) ? "moves" : h->by && h->heard ? "flows" : "waits";
}

/* Add the keys common to sockets and pipes, and write the entry. */
static void put_held(struct listing *l, const struct endpoint *h, json_t *entry)
{
	json_object_update_new(
		entry, json_pack("{ss ss ss so}", "via", requests_node, "way",
				 h->offload.state == OFFLOAD_ATTACHED ? "kernel" : "ssi-streams", "held_for",
				 h->app->name, "number", json_sprintf("%" PRIx64, h->number)));
	put(l, entry);
}

/* Both ends are listed with the server's address. */
static void put_endpoint(struct listing *l, const struct endpoint *h)
{
	json_t *address = unix_address(h->watch.fd);
	const char *node = h->state == ENDPOINT_HOME ? h->node : requests_node;
	struct ucred peer = {0};
	socklen_t len = sizeof(peer);
	struct stat st = {0};
	uint64_t in, out;

	offload_count(h, &in, &out);
	getsockopt(h->watch.fd, SOL_SOCKET, SO_PEERCRED, &peer, &len);
	fstat(h->watch.fd, &st);
	put_held(l, h,
		 json_pack("{ss ss sI s[{ss ss sO sI sI} {ss ss so sI si}]}", "kind", "unix", "state",
			   state_name(h), "since", (json_int_t)h->since, "ends", "node", node, "app",
			   h->app->name, "address", address, "sent", (json_int_t)in, "inode",
			   (json_int_t)st.st_ino, "node", requests_node, "app", "", "address", address,
			   "sent", (json_int_t)out, "pid", (int)peer.pid));
}

static json_t *pipe_end(const struct endpoint *h, bool is_app, uint64_t sent)
{
	return json_pack("{ss ss ss sI}", "node",
			 is_app && h->state == ENDPOINT_HOME ? h->node : requests_node, "app",
			 is_app ? h->app->name : "", "address", h->name ?: "", "sent", (json_int_t)sent);
}

static void put_pipe(struct listing *l, const struct endpoint *h)
{
	bool writes = h->pipe == PIPE_WRITTEN;
	struct stat st = {0};
	uint64_t in, out;

	offload_count(h, &in, &out);
	fstat(h->watch.fd, &st);
	put_held(l, h,
		 json_pack("{ss ss sI s[oo] so sI sI si}", "kind", "pipe", "state", state_name(h), "since",
			   (json_int_t)h->since, "ends", pipe_end(h, writes, writes ? in : out),
			   pipe_end(h, !writes, 0), "key",
			   json_sprintf("pipe %s %llu", requests_node, (unsigned long long)st.st_ino),
			   "inode", (json_int_t)st.st_ino, "device", (json_int_t)st.st_dev, "holder",
			   (int)getpid()));
}

static void put_endpoints(struct listing *l)
{
	const unsigned int ours = 1U << ENDPOINT_TAKEN | 1U << ENDPOINT_HOME | 1U << ENDPOINT_LENT;
	const struct app *a;
	const struct endpoint *h;

	LIST_FOREACH(a, &apps, entry)
		LIST_FOREACH(h, &a->endpoints, of_app)
			if (ours & 1U << h->state)
				(h->pipe ? put_pipe : put_endpoint)(l, h);
}

/* ---- TCP over the loopback ---------------------------------------------------------------------------- */

static json_t *end_entry(const struct end *e, const struct loopback_end *at, uint64_t carried)
{
	static const uint8_t mapped[12] = {[10] = 0xff, 0xff};
	bool four = memcmp(at->addr, mapped, sizeof(mapped)) == 0;
	char text[INET6_ADDRSTRLEN] = "", address[sizeof(text) + 9];

	inet_ntop(four ? AF_INET : AF_INET6, at->addr + (four ? sizeof(mapped) : 0), text, sizeof(text));
	snprintf(address, sizeof(address), four ? "%s:%d" : "[%s]:%d", text, ntohs(at->port));
	return json_pack("{ss ss ss sI}", "node", e->place == END_ELSEWHERE ? e->node : requests_node, "app",
			 e->app, "address", address, "sent", (json_int_t)(e->sent + carried));
}

static void put_split(struct split_conn *c, void *listing)
{
	bool turned = memcmp(&c->pair.from, &c->pair.to, sizeof(c->pair.from)) > 0;
	const struct carried by = redirect_count(c);
	json_t *from, *to;

	if (split_only_forwards(c))
		return;
	from = end_entry(&c->from, &c->pair.from, by.from);
	to = end_entry(&c->to, &c->pair.to, by.to);
	put(listing,
	    json_pack("{ss ss ss sI s[oo]}", "kind", "tcp", "way", by.is ? "kernel" : "ssi-streams", "state",
		      c->from.place == END_SOUGHT || c->to.place == END_SOUGHT ? "waits"
		      : end_moves(c->from.place) || end_moves(c->to.place)     ? "moves"
									       : "flows",
		      "since", (json_int_t)c->since, "ends", turned ? to : from, turned ? from : to));
}

/* ---- entry point ---- */

int listing_write(int file)
{
	int fd = file < 0 ? -1 : fcntl(file, F_DUPFD_CLOEXEC, 0);
	struct listing l = {.to = fd < 0 ? nullptr : fdopen(fd, "w")};

	if (!l.to)
		return -EINVAL;
	put_endpoints(&l);
	split_each(put_split, &l);
	fputs(l.any ? "\n]\n" : "[]\n", l.to);
	return fclose(l.to) ? -EIO : 0;
}
