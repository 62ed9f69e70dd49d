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

#include "userland/lib/kernel/net/unix_peer.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/handover.h"
#include "userland/streams/unix/listen/listener.h"
#include "userland/streams/loopback/link/redirect.h"
#include "userland/streams/requests.h"

struct output {
	FILE *to;
	bool any;
};

static void put(struct output *l, json_t *entry)
{
	fputs(l->any ? ",\n" : "[\n", l->to);
	l->any = true;
	json_dumpf(entry, l->to, JSON_COMPACT);
	json_decref(entry);
}

/* ---- UNIX sockets ------------------------------------------------------------------------------------- */

static const char *state_name(const struct endpoint *h)
{
	return endpoint_undecided(h->state) ? "moves" : h->sends ? "flows" : "waits";
}

static json_t *end_of(const struct endpoint *h, bool is_remote)
{
	const struct app *app = is_remote ? h->peer : h->app;
	const char *address = h->address ?: "";
	uint64_t in, out;

	offload_count(h, &in, &out);
	return json_pack("{ss ss so sI}", "node",
			 is_remote && endpoint_flows(h->state) ? h->node : requests_node, "app",
			 app ? app->name : (is_remote ? nullptr : h->sender_app) ?: "", "address", jsonline_string(address, strlen(address)), "sent",
			 (json_int_t)((is_remote ? in : out) % SPLIT_SEQUENCE));
}

/* Return the application that has left the datagram socket to which the endpoint's socket is connected, or NULL. */
static const char *departed_server(const struct endpoint *h)
{
	ino_t peer;

	return h->datagrams && !h->dgrams && unix_peer(h->inode, &peer) == 0
		       ? listener_app_of((uint32_t)peer, &(const char *){})
		       : nullptr;
}

/* These keys let netd find the local program, and join two connections that lead through one socket pair or pipe. */
static void describe_original(const struct endpoint *h, json_t *entry, json_t *remote, json_t *local)
{
	const char *server = departed_server(h);
	struct ucred peer = {};
	struct stat st = {};

	fstat(h->watch.fd, &st);
	json_object_set_new(entry, "via", json_string(requests_node));
	if (h->pipe) {
		json_object_update_new(entry, json_pack("{so sI sI si}", "key",
							json_sprintf("pipe %s %u", requests_node, h->inode),
							"inode", (json_int_t)st.st_ino, "device",
							(json_int_t)st.st_dev, "holder", (int)getpid()));
		return;
	}
	getsockopt(h->watch.fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)});
	json_object_set_new(remote, "inode", json_integer((json_int_t)st.st_ino));
	json_object_set_new(local, "pid", json_integer(h->dgrams ? h->sender_pid : peer.pid));
	if (server)
		json_object_set_new(local, "app", json_string(server));
	if (h->dgrams) /* all senders share the socket */
		json_object_set_new(entry, "key", json_sprintf("%" PRIx64, h->id));
}

static void put_endpoint(struct output *l, const struct endpoint *h)
{
	const bool is_remote_first = h->pipe ? h->pipe == PIPE_READ : !h->app || !h->side;
	json_t *remote = end_of(h, true), *local = end_of(h, false);
	json_t *entry = json_pack("{ss ss sI s[oo] ss ss ss so}", "kind", h->pipe ? "pipe" : "unix", "state",
				  state_name(h), "since", (json_int_t)h->since, "ends",
				  is_remote_first ? remote : local, is_remote_first ? local : remote, "way",
				  h->offload.state == OFFLOAD_ATTACHED ? "kernel" : "ssi-streams", "held_for",
				  h->peer->name, "carrier", h->node, "number",
				  json_sprintf("%" PRIx64, h->id));

	if (h->app)
		json_object_set_new(entry, "key", json_sprintf("%" PRIx64, h->id));
	else
		describe_original(h, entry, remote, local);
	put(l, entry);
}

/*
 * A connection whose last data has left this node no longer needs it. If ssi-streams itself is the sender of datagrams,
 * the sending endpoint represents the connection.
 */
static void put_endpoints(struct output *l)
{
	const struct endpoint *h;

	LIST_FOREACH(h, &endpoints, of_all)
		if (h->peer && !h->orphan && h->state != ENDPOINT_MADE && h->sender_pid != getpid() &&
		    !(h->sends && h->in.closed && h->out.end_sent))
			put_endpoint(l, h);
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

	if (split_only_forwards(c) || c->from.place == END_GONE || c->to.place == END_GONE)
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
	struct output l = {.to = fd < 0 ? nullptr : fdopen(fd, "w")};

	if (!l.to)
		return -EINVAL;
	put_endpoints(&l);
	split_each(put_split, &l);
	fputs(l.any ? "\n]\n" : "[]\n", l.to);
	return fclose(l.to) ? -EIO : 0;
}
