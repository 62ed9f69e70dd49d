// SPDX-License-Identifier: GPL-2.0
/*
 * Serves the connection list of this node's ssi-streams to other nodes. If the list does not fit into one
 * reply, its file is kept so that the peer can request the rest.
 */
#include "held.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "userland/lib/proto/messages/streams.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/system/loop/behind.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

#define PART_SIZE (512 << 10) /* bytes of the list per reply; the limit is PEER_MESSAGE_MAX */
#define NAMED	  (8 << 20)   /* bytes annotated per batch; each batch scans all processes */
#define RESTS	  4	      /* partly read lists that are kept; the oldest is assumed abandoned */
#define JOBS_MAX  2	      /* concurrent jobs; the same thread pool writes the Raft log */

/* ---- partly read lists ---- */

static struct {
	json_int_t list; /* list ID, 0 if the slot is free */
	int file;
} rests[RESTS];

static int rest_take(json_int_t list)
{
	for (int i = 0; i < RESTS; i++)
		if (list && rests[i].list == list) {
			rests[i].list = 0;
			return rests[i].file;
		}
	return -1;
}

static void rest_keep(json_int_t list, int file)
{
	static unsigned int oldest;
	unsigned int i = oldest++ % RESTS;

	if (rests[i].list)
		close(rests[i].file);
	rests[i].list = list;
	rests[i].file = file;
}

/* ---- reading one part of a list ---- */

struct look {
	uv_work_t work;
	struct peer_call *call;
	json_int_t list, at;	     /* `at` is the byte offset to continue from */
	int file;		     /* -1 if the list must first be fetched from ssi-streams */
	char node[STREAMS_NODE_MAX]; /* this one */
	bool more;
	json_t *answer;
};

static int active_jobs;

/*
 * Read up to `size` bytes of entries at offset *at and advance *at. Each entry is one line that ends in a
 * comma.
 */
static json_t *read_entries(int file, json_int_t *at, size_t size, bool *more)
{
	_free_ char *text = must(malloc(size + 1));
	ssize_t n = pread(file, text, size, *at);
	json_t *entries = json_array(), *entry;
	char *line = text, *end;

	*more = n == (ssize_t)size;
	if (n < 0)
		return entries;
	text[n] = '\0';
	for (; (end = strchr(line, '\n')); line = end + 1) {
		entry = *line == '{' ? json_loadb(line, (size_t)(end - line), JSON_DISABLE_EOF_CHECK, nullptr)
				     : nullptr;
		if (entry)
			json_array_append_new(entries, entry);
	}
	*at += line - text;
	return entries;
}

static void put_entries(FILE *to, json_t *entries)
{
	json_t *entry;
	size_t i;

	json_array_foreach(entries, i, entry)
	{
		json_dumpf(entry, to, JSON_COMPACT);
		fputs(",\n", to);
	}
}

/* Annotate a list with relay_annotate_endpoint_owners(). Returns an fd of the new list, or -errno. */
static int annotate_list(int list, const char *node)
{
	_close_ int file = memfd_create("named", MFD_CLOEXEC);
	int own = file < 0 ? -1 : fcntl(file, F_DUPFD_CLOEXEC, 0);
	FILE *to = own < 0 ? nullptr : fdopen(own, "w");
	json_int_t at = 0;
	bool more = true;

	if (!to) {
		close_fd(&own);
		return -ENOMEM;
	}
	while (more) {
		json_t *entries = read_entries(list, &at, NAMED, &more);

		relay_annotate_endpoint_owners(entries, node);
		put_entries(to, entries);
		json_decref(entries);
	}
	return fclose(to) ? -EIO : take_fd(file);
}

/* Fetch the list from ssi-streams. Returns false if there is none; l->answer is then already set. */
static bool fetch_list(struct look *l)
{
	_close_ int list = memfd_create("streams", MFD_CLOEXEC);
	int err = list < 0 ? -errno : streams_ask(STREAMS_LIST, "", 0, &list, 1, nullptr);

	l->file = err < 0 ? err : annotate_list(list, l->node);
	err = l->file < 0 ? l->file : 0;
	/* ssi-streams runs only while it has connections to relay */
	if (err == -ENOENT || err == -ECONNREFUSED)
		l->answer = json_pack("{s[]}", "streams");
	else if (err < 0)
		l->answer = answer_error("see the log on that node",
					 "ssi-streams on this node does not respond: %s", strerror(-err));
	return !err;
}

static void list_worker(uv_work_t *work)
{
	_low_priority_ struct low_priority behind = low_priority_begin();
	struct look *l = work->data;
	struct list_part part = {};

	if (l->file < 0 && !fetch_list(l))
		return;
	part.streams = read_entries(l->file, &l->at, PART_SIZE, &l->more);
	if (l->more)
		part.rest = (struct list_position){l->list, l->at};
	l->answer = ENCODE_NEW(list_part, part);
}

static void on_list_done(uv_work_t *work, int status)
{
	struct look *l = work->data;

	active_jobs--;
	if (l->more)
		rest_keep(l->list, l->file);
	else if (l->file >= 0)
		close(l->file);
	peer_call_send_reply(l->call, status == 0 ? l->answer
						  : answer_error(REMEDY_NETD_STOPS, "netd is shutting down"));
	free(l);
}

static void peer_held(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	static json_int_t lists;
	struct netd *n = arg;
	const struct list_position given = DECODE(list_position, request);
	const json_int_t list = given.list;
	int file = rest_take(list);
	struct look *l = active_jobs < JOBS_MAX && (!list || file >= 0) ? must(malloc(sizeof(*l))) : nullptr;

	if (!l) {
		if (file >= 0)
			close(file);
		peer_call_send_reply(
			call,
			answer_error_of(KIND_BUSY, "try again",
					"too many concurrent requests for the list of relayed connections"));
		return;
	}
	*l = (struct look){.call = call, .list = list ?: ++lists, .at = list ? given.at : 0, .file = file};
	snprintf(l->node, sizeof(l->node), "%s", member_own_node_name(n->member));
	l->work.data = l;
	active_jobs++;
	if (uv_queue_work(n->loop, &l->work, list_worker, on_list_done) < 0)
		on_list_done(&l->work, -ENOMEM);
}

int relay_query_handlers_register(struct netd *n)
{
	relay_list_command_register(n);
	return peer_register_call_handler(n->peers, "streams", peer_held, n);
}
