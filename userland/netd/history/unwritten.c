// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps the events that change no table until the cluster has stored them. An outage is often followed by a restart of netd or
 * of the node, so the events that cannot be written at once are also in a file, as lines "ID TEXT".
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <unistd.h>

#include "history_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/membership/member.h"

#define PATH	   NETD_STATE_DIR "/unwritten-events"
#define EVENTS_MAX 1000

struct entry {
	STAILQ_ENTRY(entry) link;
	uint64_t id;
	char text[EVENT_TEXT_SIZE];
};

static struct {
	struct netd *netd; /* NULL after unwritten_stop() */
	STAILQ_HEAD(, entry) all;
	struct entry provisional; /* only in the file; its ID is 0 if there is none */
	size_t count, writing;	  /* the first `writing` entries are in a batch */
	bool has_file, is_file_stale;
} unwritten = {.all = STAILQ_HEAD_INITIALIZER(unwritten.all)};

/* The file is not synchronized, because that could block the event loop. After a failure, the next tick tries again. */
static void save(void)
{
	const bool is_empty = !unwritten.count && !unwritten.provisional.id;
	FILE *f = !is_empty ? fopen(PATH ".new", "we") : nullptr;
	const struct entry *e;

	if (is_empty) {
		unwritten.has_file = unwritten.is_file_stale = unlink(PATH) && errno != ENOENT;
	} else if (f) {
		STAILQ_FOREACH(e, &unwritten.all, link)
		fprintf(f, "%" PRIx64 " %s\n", e->id, e->text);
		if (unwritten.provisional.id)
			fprintf(f, "%" PRIx64 " %s\n", unwritten.provisional.id, unwritten.provisional.text);
		unwritten.has_file = true;
		unwritten.is_file_stale = (ferror(f) | fclose(f)) || rename(PATH ".new", PATH);
		unlink(PATH ".new");
	}
}

/* An event replaces one with its ID, unless that is being written. */
static void put(uint64_t id, const char *text)
{
	size_t skipped = 0;
	struct entry *e;

	STAILQ_FOREACH(e, &unwritten.all, link)
	if (skipped++ >= unwritten.writing && e->id == id)
		break;
	if (!e && unwritten.count >= EVENTS_MAX) {
		log_warn("the history lacks an event, because too many await a quorum");
		return;
	}
	if (!e) {
		e = must(malloc(sizeof(*e)));
		STAILQ_INSERT_TAIL(&unwritten.all, e, link);
		unwritten.count++;
	}
	e->id = id;
	snprintf(e->text, sizeof(e->text), "%s", text);
	unwritten.is_file_stale = true;
}

static void load(void)
{
	FILE *f = fopen(PATH, "re");
	_free_ char *line = nullptr;
	size_t size = 0;
	char *text;

	if (!f)
		return;
	while (getline(&line, &size, f) > 0) {
		const uint64_t id = strtoull(line, &text, 16);
		char *end = strchr(text, '\n');

		if (!id || *text != ' ' || !end) /* a power cut has damaged the line */
			continue;
		*end = '\0';
		put(id, text + 1);
	}
	fclose(f);
	unwritten.has_file = unwritten.is_file_stale = true;
}

static void forget(size_t count)
{
	for (; count; count--, unwritten.count--) {
		struct entry *e = STAILQ_FIRST(&unwritten.all);

		STAILQ_REMOVE_HEAD(&unwritten.all, link);
		free(e);
		unwritten.is_file_stale = true;
	}
}

static void flush(void);

static void on_written(void *arg, const struct kddm_batch_result *result)
{
	forget(result->status ? 0 : unwritten.writing);
	unwritten.writing = 0;
	if (!result->status && unwritten.netd)
		flush();
}

/* An attempt whose outcome is unknown may have succeeded, so no event replaces a stored one. */
static void submit(void)
{
	struct kddm_batch *b = kddm_batch_new(unwritten.netd->kddm, false);
	const struct entry *e;

	STAILQ_FOREACH(e, &unwritten.all, link)
	event_store_put(b, e->id, e->text, KDDM_ABSENT);
	unwritten.writing = unwritten.count;
	kddm_batch_submit(b, on_written, nullptr);
}

static void flush(void)
{
	const bool is_live = member_get_own_status(unwritten.netd->member) == MEMBER_LIVE;

	if (unwritten.is_file_stale &&
	    (unwritten.has_file || unwritten.provisional.id || (!is_live && unwritten.count)))
		save();
	if (is_live && unwritten.count && !unwritten.writing)
		submit();
}

void unwritten_add(uint64_t id, const char *text)
{
	if (id == unwritten.provisional.id)
		unwritten.provisional.id = 0;
	put(id, text);
	if (unwritten.netd)
		flush();
}

void unwritten_set_provisional(uint64_t id, const char *text)
{
	unwritten.provisional.id = id;
	snprintf(unwritten.provisional.text, sizeof(unwritten.provisional.text), "%s", text);
	unwritten.is_file_stale = true;
}

bool history_find_unwritten(uint64_t id, struct event *out, char text[EVENT_TEXT_SIZE])
{
	const struct entry *e;

	STAILQ_FOREACH(e, &unwritten.all, link)
	if (e->id == id)
		return event_decode(strcpy(text, e->text), out);
	return false;
}

size_t unwritten_count(void)
{
	return unwritten.count;
}

void unwritten_tick(void)
{
	/* The next cluster may be another one. */
	if (member_get_own_status(unwritten.netd->member) == MEMBER_IDLE && !unwritten.writing) {
		forget(unwritten.count);
		unwritten.is_file_stale |= unwritten.provisional.id != 0;
		unwritten.provisional.id = 0;
	}
	flush();
}

void unwritten_start(struct netd *n)
{
	unwritten.netd = n;
	load();
}

void unwritten_stop(void)
{
	if (unwritten.is_file_stale)
		save();
	unwritten.netd = nullptr;
}
