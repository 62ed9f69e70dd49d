// SPDX-License-Identifier: GPL-2.0
/* Sends and receives the list of listening UNIX sockets on an application's home node. */
#include "userland/streams/names.h"

#include <errno.h>
#include <jansson.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "ckpt/external/home_names.h"
#include "userland/lib/kernel/net/unix_sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/streams/unix/announce.h"
#include "userland/streams/unix/carrier.h"
#include "userland/streams/unix/listener.h"
#include "userland/streams/unix/proxy_listener.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/requests.h"

#define POLL_MS	    100	 /* polling interval; the kernel has no event for new listeners */
#define CPU_DIVISOR 50	 /* polling uses at most 1/50 of a CPU */
#define SETTLE_MS   1000 /* keep rescanning, since a server may chmod its socket after listen() */
#define NONE_MS \
	250 /* retry interval for an absent home node, which lacks the application's sockets until it is asked */
#define NAMES_MAX (1 << 20)

/* ---- on the home node ---- */

static void hash_socket(void *sum, const struct unix_socket *s)
{
	uint64_t inode = s->inode;

	if (s->name_len)
		*(uint64_t *)sum += (inode ^ inode << 32) * 0x9e3779b97f4a7c15ULL;
}

/* Hash the inodes of the named UNIX sockets in these states. If the hash changes, a list may have changed. */
static uint64_t hash_sockets(uint32_t states)
{
	uint64_t sum = 1;

	unix_sockets_each(states, hash_socket, &sum);
	return sum;
}

static bool exclude_none(const void *arg, ino_t inode)
{
	return false;
}

/* Is this a socket, or a directory with a socket below it? */
static bool leads_to_socket(json_t *names, const char *path)
{
	size_t len = strlen(path);
	const char *other;
	json_t *value;

	json_object_foreach(names, other, value)
	{
		if (json_array_get(value, 3) && strncmp(other, path, len) == 0 && strchr("/", other[len]))
			return true;
	}
	return false;
}

/*
 * Serialize the list without the application's own sockets. Their directories are omitted too, because a
 * cover would hide the sockets from the programs on its current node. The caller frees the result.
 */
static char *list_for(const char *app, json_t *all)
{
	json_t *names = json_copy(all),
	       *list = json_pack("{ss ss so}", "app", app, "home", requests_node, "names", names);
	const char *path;
	json_t *value;
	void *next;
	char *text;

	json_object_foreach_safe(names, next, path, value) if (listener_is(app, path))
		json_object_del(names, path);
	json_object_foreach_safe(names, next, path, value) if (!leads_to_socket(names, path))
		json_object_del(names, path);
	/* sorting puts a directory before its contents */
	text = json_dumps(list, JSON_COMPACT | JSON_SORT_KEYS);
	json_decref(list);
	return text;
}

static void send_list(struct carrier *c, const char *app, json_t *sent, json_t *all)
{
	_free_ char *text = list_for(app, all);
	struct frame f = {.kind = FRAME_NAMES};
	size_t len = text ? strlen(text) : 0;

	if (!text || strcmp(json_string_value(sent), text) == 0)
		return;
	json_string_set_nocheck(sent, text);
	for (size_t at = 0; at < len; at += f.len) {
		f.len = len - at < FRAME_DATA ? len - at : FRAME_DATA;
		f.data = text + at;
		f.number = len - at - f.len;
		carrier_put(c, &f);
	}
}

static bool any_away(bool *untold)
{
	const struct carrier *c;
	const char *app;
	bool any = false;
	json_t *sent;

	LIST_FOREACH(c, &carriers, entry)
		json_object_foreach(c->sent_names, app, sent)
		{
			any = true;
			*untold |= !json_string_length(sent);
		}
	return any;
}

static void send_all_lists(void)
{
	json_t *all = home_sockets_list_node_unix_listeners(exclude_none, nullptr, nullptr), *sent;
	struct carrier *c;
	const char *app;

	LIST_FOREACH(c, &carriers, entry)
		json_object_foreach(c->sent_names, app, sent) send_list(c, app, sent, all);
	json_decref(all);
}

/* Return this process's CPU time, which unlike wall time excludes preemption. */
static int64_t cpu_time_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
	return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static void poll_listeners(int64_t now_ms)
{
	static uint64_t known;
	static int64_t next_ms, changed_ms;
	int64_t began_ms = cpu_time_ms();
	bool untold = false;
	uint64_t is;

	if (!any_away(&untold) || (now_ms < next_ms && !untold))
		return;
	is = hash_sockets(1U << TCP_LISTEN);
	if (is != known)
		changed_ms = now_ms;
	known = is;
	if (untold || now_ms - changed_ms < SETTLE_MS)
		send_all_lists();
	next_ms = now_ms + CPU_DIVISOR * (cpu_time_ms() - began_ms);
}

/* ---- on the application's current node ---- */

/* Pass the list to the application's supervisor, which creates the missing proxy sockets. */
static int send_to_supervisor(const char *app, const char *text, size_t len)
{
	_close_ int file = memfd_create("names", MFD_CLOEXEC);

	if (file < 0 || write(file, text, len) != (ssize_t)len || lseek(file, 0, SEEK_SET) < 0)
		return -errno;
	return away_app_send_names(app, file);
}

/* The application may have left, or have been replaced by one with another home. */
static int apply_list(const char *text, size_t len)
{
	json_auto_t *list = json_loadb(text, len, JSON_REJECT_DUPLICATES, nullptr);
	json_t *names = json_object_get(list, "names");
	const char *app = field_text(list, "app");

	if (!json_is_object(names))
		return -EPROTO;
	if (strcmp(field_text(list, "home"), away_app_home_of(app)))
		return 0;
	proxy_listeners_only(app, names);
	return send_to_supervisor(app, text, len);
}

static int take_list(struct carrier *c, const struct frame *f)
{
	const char *app;
	json_t *unused;
	int err;

	if (c->names.len + f->len > NAMES_MAX)
		return -EPROTO;
	bytes_add(&c->names, f->data, f->len);
	if (f->number)
		return 0;
	json_object_foreach(c->wanted_names, app, unused) away_app_note_home_is_present(app);
	err = apply_list(c->names.data, c->names.len);
	bytes_free(&c->names);
	return err; /* after a reset of the carrier, the home node resends the list */
}

int names_take(struct carrier *c, const struct frame *f)
{
	char app[STREAMS_APP_MAX] = "";

	if (f->kind == FRAME_NAMES)
		return take_list(c, f);
	if (f->len >= sizeof(app))
		return -EPROTO;
	memcpy(app, f->data, f->len);
	if (f->number)
		json_object_set_new(c->sent_names, app, json_string(""));
	else
		json_object_del(c->sent_names, app);
	if (f->number)
		poll_listeners(loop_now());
	return 0;
}

static void want_names(struct carrier *c, const char *app, bool wants)
{
	carrier_put(c, &(struct frame){
			       .kind = FRAME_WANTS_NAMES, .number = wants, .data = app, .len = strlen(app)});
	if (wants)
		json_object_set_new(c->wanted_names, app, json_true());
	else
		json_object_del(c->wanted_names, app);
}

void names_begin(const char *app, const char *home)
{
	if (strcmp(home, requests_node))
		want_names(carrier_to(home), app, true);
}

void names_carrier_ended(const struct carrier *c)
{
	const char *app;
	json_t *unused;

	json_object_foreach(c->wanted_names, app, unused)
	{
		json_auto_t *list = json_pack("{ss ss s{}}", "app", app, "home", c->node, "names");
		_free_ char *text = json_dumps(list, JSON_COMPACT);

		if (text && away_app_defer_query(app, c->node, loop_now() + NONE_MS))
			apply_list(text, strlen(text));
	}
}

static void ask_home(const char *app, const char *home)
{
	if (!json_object_get(carrier_to(home)->wanted_names, app))
		names_begin(app, home);
}

/* A new socket may belong to an application whose home node must learn of it. */
static void poll_own_sockets(void)
{
	static uint64_t known;
	uint64_t is = away_apps_any() ? hash_sockets(1U << TCP_LISTEN | 1U << TCP_CLOSE) : known;

	if (is != known)
		away_apps_ask_serves();
	known = is;
	announce_send();
}

static void cancel_unneeded_lists(struct carrier *c)
{
	const char *app;
	json_t *unused;
	void *next;

	json_object_foreach_safe(c->wanted_names, next, app,
				 unused) if (strcmp(away_app_home_of(app), c->node))
		want_names(c, app, false);
}

int64_t names_turn(int64_t now_ms)
{
	static int64_t next_ms;
	struct carrier *c;

	if (!away_apps_any() && LIST_EMPTY(&carriers))
		return INT64_MAX;
	if (now_ms < next_ms)
		return next_ms;
	LIST_FOREACH(c, &carriers, entry)
		cancel_unneeded_lists(c);
	away_apps_ask(now_ms, ask_home);
	listeners_release();
	poll_own_sockets();
	poll_listeners(now_ms);
	next_ms = now_ms + POLL_MS;
	return next_ms;
}
