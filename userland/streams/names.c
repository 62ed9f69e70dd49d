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
#include "userland/streams/unix/search.h"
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
	json_t *names = json_copy(all), *list = json_pack("{ss so}", "home", requests_node, "names", names);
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

static void send_list(struct carrier *c, json_t *all)
{
	_free_ char *text = list_for(c->app->name, all);
	struct frame f = {.kind = FRAME_NAMES};
	size_t len = text ? strlen(text) : 0;

	if (!text || (c->names.len == len && memcmp(c->names.data, text, len) == 0))
		return;
	bytes_drop(&c->names, c->names.len);
	bytes_add(&c->names, text, len);
	for (size_t at = 0; at < len; at += f.len) {
		f.len = len - at < FRAME_DATA ? len - at : FRAME_DATA;
		f.data = text + at;
		f.number = len - at - f.len;
		carrier_put(c, &f);
	}
}

/* Does this carrier lead from the home node to an application on another node? */
static bool leads_away(const struct carrier *c)
{
	return c->at_home && strcmp(c->node, requests_node) != 0;
}

static bool any_away(bool *untold)
{
	const struct carrier *c;
	const struct app *a;
	bool any = false;

	LIST_FOREACH(a, &apps, entry)
		LIST_FOREACH(c, &a->carriers, of_app)
			if (leads_away(c)) {
				any = true;
				*untold |= !c->names.len;
			}
	return any;
}

static void send_all_lists(void)
{
	json_t *all = home_sockets_list_node_unix_listeners(exclude_none, nullptr, nullptr);
	struct carrier *c;
	const struct app *a;

	LIST_FOREACH(a, &apps, entry)
		LIST_FOREACH(c, &a->carriers, of_app)
			if (leads_away(c))
				send_list(c, all);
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

/* Every node that has a carrier to the application sends a list. Use only the one from its home node. */
static int apply_list(const char *app, const char *text, size_t len)
{
	json_t *list = json_loadb(text, len, JSON_REJECT_DUPLICATES, nullptr),
	       *names = json_object_get(list, "names");
	const char *home = field_string(list, "home");
	bool is_home = home && strcmp(home, away_app_home_of(app)) == 0;
	int err = json_is_object(names) ? 0 : -EPROTO;

	if (!err && is_home) {
		proxy_listeners_only(app, names);
		err = send_to_supervisor(app, text, len);
	}
	json_decref(list);
	return err;
}

int names_take(struct carrier *c, const struct frame *f)
{
	int err = 0;

	if (c->at_home || c->names.len + f->len > NAMES_MAX)
		return -EPROTO;
	bytes_add(&c->names, f->data, f->len);
	if (f->number)
		return 0;
	if (!strcmp(c->node, away_app_home_of(c->app->name)))
		away_app_note_home_is_present(c->app->name);
	err = apply_list(c->app->name, c->names.data, c->names.len);
	bytes_drop(&c->names, c->names.len);
	return err < 0 ? -EPROTO : 0; /* the carrier is closed, and the home node then resends the list */
}

void names_begin(const char *app, const char *home)
{
	const struct app *is = app_find(app);
	struct carrier *c = is ? carrier_to_home(is, home) : nullptr;

	if (c)
		carrier_end(c);
}

void names_none(const char *app, const char *home)
{
	json_t *list = json_pack("{ss s{}}", "home", home, "names");
	_free_ char *text = json_dumps(list, JSON_COMPACT);

	if (text && away_app_defer_query(app, home, loop_now() + NONE_MS))
		apply_list(app, text, strlen(text));
	json_decref(list);
}

bool names_need_carrier(const char *app, const char *home)
{
	const struct app *is = app_find(app);

	/*
	 * Do not reconnect while the application is frozen. A new carrier would restart the paused endpoints,
	 * and would report the connections that the application has opened on the target node as closed.
	 */
	return strcmp(away_app_home_of(app), home) == 0 &&
	       !(is && (is->undecided || is->leaves || carrier_to_home(is, home)));
}

static void ask_home(const char *app, const char *home)
{
	if (names_need_carrier(app, home))
		search_home_of(app, home);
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

/* Close carriers to the home node of an application that has left this node. */
static void close_stale_carriers(struct app *a)
{
	for (struct carrier *c = LIST_FIRST(&a->carriers), *next; c; c = next) {
		next = LIST_NEXT(c, of_app);
		if (!c->at_home && LIST_EMPTY(&a->endpoints) && strcmp(away_app_home_of(a->name), c->node))
			carrier_end(c);
	}
}

static bool any_carriers(void)
{
	const struct app *a = LIST_FIRST(&apps);

	while (a && LIST_EMPTY(&a->carriers))
		a = LIST_NEXT(a, entry);
	return a;
}

int64_t names_turn(int64_t now_ms)
{
	static int64_t next_ms;
	struct app *a;

	if (!away_apps_any() && !any_carriers())
		return INT64_MAX;
	if (now_ms < next_ms)
		return next_ms;
	LIST_FOREACH(a, &apps, entry)
		close_stale_carriers(a);
	away_apps_ask(now_ms, ask_home);
	listeners_release();
	poll_own_sockets();
	poll_listeners(now_ms);
	next_ms = now_ms + POLL_MS;
	return next_ms;
}
