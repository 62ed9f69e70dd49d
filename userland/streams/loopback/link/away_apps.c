// SPDX-License-Identifier: GPL-2.0
/* Maintains the list of local applications with a remote home node, and its copy in the BPF map. */
#include "userland/lib/util/cleanup.h"
#include "userland/streams/loopback/link/away_apps.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bpf/loopback/loopback_call.h"
#include "userland/lib/proto/options/listen.h"
#include "userland/lib/proto/options/per_node.h"
#include "userland/lib/util/system/fdpass.h"
#include "userland/lib/bpf/network/loopback.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/streams/loop.h"
#include "userland/streams/loopback/packets.h"
#include "userland/streams/requests.h"

#define HOMES_MAX 1024 /* maximum number of homes known at a time */

struct guest {
	LIST_ENTRY(guest) entry;
	char app[STREAMS_APP_MAX];
	uint32_t home;
	uint32_t slot;	/* its index in `slots` */
	char *per_node; /* its option --per-node, or NULL */
	bool reports;	/* its supervisor has sent STREAMS_SERVES */
	uint64_t cgroup;
	struct watch supervisor; /* idle connection, watched only for hangup */
};

static LIST_HEAD(, guest) guests = LIST_HEAD_INITIALIZER(guests);
static struct guest *slots[LOOPBACK_SLOTS]; /* the first one is unused */
static char *homes[HOMES_MAX];		    /* names, indexed by home number - 1 */

static bool has_guests(uint32_t number)
{
	struct guest *g;

	LIST_FOREACH(g, &guests, entry)
		if (g->home == number)
			return true;
	return false;
}

/*
 * When the table is full, reuse the next slot that no local application needs, and return its index. The
 * table can fill up because `ssi-run --home` accepts arbitrary names.
 */
static uint32_t reuse_slot(void)
{
	static uint32_t last;

	for (int tries = 0; tries < HOMES_MAX; tries++) {
		last = (last + 1) % HOMES_MAX;
		if (has_guests(last + 1))
			continue;
		free(homes[last]);
		homes[last] = nullptr;
		return last;
	}
	return HOMES_MAX;
}

/* Return 0 if there is no free slot. */
static uint32_t number_of(const char *home)
{
	uint32_t i = 0;

	while (i < HOMES_MAX && homes[i] && strcmp(homes[i], home))
		i++;
	if (i == HOMES_MAX)
		i = reuse_slot();
	if (i < HOMES_MAX && !homes[i])
		homes[i] = must(strdup(home));
	return i < HOMES_MAX ? i + 1 : 0;
}

const char *away_app_home(uint32_t number)
{
	return number && number <= HOMES_MAX && homes[number - 1] ? homes[number - 1] : requests_node;
}

uint32_t away_app_number(const char *home)
{
	return strcmp(home, requests_node) ? number_of(home) : 0;
}

static struct guest *find(const char *app)
{
	struct guest *g = LIST_FIRST(&guests);

	while (g && strcmp(g->app, app))
		g = LIST_NEXT(g, entry);
	return g;
}

const char *away_app_home_of(const char *app)
{
	const struct guest *g = find(app);

	return g ? away_app_home(g->home) : requests_node;
}

const char *away_app_home_of_cgroup(uint64_t cgroup)
{
	const struct guest *g = LIST_FIRST(&guests);

	while (g && g->cgroup != cgroup)
		g = LIST_NEXT(g, entry);
	return g ? away_app_home(g->home) : requests_node;
}

const char *away_app_in_slot(uint32_t slot)
{
	return slots[slot] ? slots[slot]->app : "";
}

bool away_apps_any(void)
{
	return !LIST_EMPTY(&guests);
}

bool away_apps_match(const char *except, bool (*fn)(const char *app, const void *arg), const void *arg)
{
	const struct guest *g = LIST_FIRST(&guests);

	while (g && (strcmp(g->app, except) == 0 || !fn(g->app, arg)))
		g = LIST_NEXT(g, entry);
	return g;
}

static int declare_ports(const struct guest *g, bool on)
{
	const char *list = g->per_node;
	struct per_node_name name;
	int err = 0;

	while (!(on && err) && per_node_next(&list, &name))
		if (name.port)
			err = loopback_declare_port(loopback_declared_port(g->slot << LOOPBACK_SLOT_SHIFT,
									   name.port, name.udp),
						    on);
	return err;
}

static void remove_guest(struct guest *g)
{
	loopback_guest(g->cgroup, 0);
	declare_ports(g, false);
	slots[g->slot] = nullptr;
	free(g->per_node);
	loop_unwatch(&g->supervisor);
	close(g->supervisor.fd);
	LIST_REMOVE(g, entry);
	free(g);
}

void away_app_forget(const char *app)
{
	for (struct guest *g = LIST_FIRST(&guests), *next; g; g = next) {
		next = LIST_NEXT(g, entry);
		if (strcmp(g->app, app) == 0)
			remove_guest(g);
	}
}

static int tell_supervisor(const struct guest *g, char word, int file)
{
	ssize_t sent = fdpass_send(g->supervisor.fd, &word, sizeof(word), &file, file >= 0, MSG_DONTWAIT);

	return sent < 0 ? (int)sent : 0;
}

int away_app_send_names(const char *app, int file)
{
	const struct guest *g = find(app);

	return g ? tell_supervisor(g, '\0', file) : 0;
}

void away_app_reports_sockets(const char *app)
{
	struct guest *g = find(app);

	if (g)
		g->reports = true;
}

void away_apps_ask_serves(void)
{
	const struct guest *g;

	LIST_FOREACH(g, &guests, entry)
		if (g->reports)
			tell_supervisor(g, STREAMS_ASK_SERVES, -1);
}

static void supervisor_ended(void *of, uint32_t events)
{
	remove_guest(of);
}

/* Return 0 if all slots are taken. */
static uint32_t free_slot(void)
{
	uint32_t slot = 1;

	while (slot < LOOPBACK_SLOTS && slots[slot])
		slot++;
	return slot % LOOPBACK_SLOTS;
}

static char *read_per_node(int cgroup)
{
	char list[PER_NODE_TEXT_MAX];
	ssize_t len = fgetxattr(cgroup, PER_NODE_XATTR, list, sizeof(list));

	return len > 0 ? must(strndup(list, (size_t)len)) : nullptr;
}

int away_app_note(const char *app, const char *home, bool home_only, int cgroup, int sock)
{
	uint32_t number = *home ? number_of(home) : 0;
	struct guest *g;
	struct stat st;
	int err;

	away_app_forget(app);
	/*
	 * Return an error, because the connection is about to close. After a success, the supervisor would
	 * take that for an exit of ssi-streams and retry forever.
	 */
	if (strcmp(home, requests_node) == 0 || (requests_mode == STREAMS_STAY && !home_only))
		return -EALREADY;
	if (!number || !free_slot() || fstat(cgroup, &st) < 0)
		return -EINVAL;
	err = packets_begin();
	if (err < 0)
		return err;
	g = must(calloc(1, sizeof(*g)));
	snprintf(g->app, sizeof(g->app), "%s", app);
	g->home = number;
	g->slot = free_slot();
	slots[g->slot] = g;
	g->per_node = read_per_node(cgroup);
	g->cgroup = st.st_ino;
	g->supervisor =
		(struct watch){.fd = fcntl(sock, F_DUPFD_CLOEXEC, 0), .ready = supervisor_ended, .of = g};
	LIST_INSERT_HEAD(&guests, g, entry);
	if (listen_list_of_cgroup(cgroup, &(struct listen_list){0}))
		number |= LOOPBACK_HOME_LISTEN;
	err = loop_watch(&g->supervisor, EPOLLIN) ?: declare_ports(g, true)
		      ?: loopback_guest(g->cgroup, number | g->slot << LOOPBACK_SLOT_SHIFT);
	if (err < 0)
		remove_guest(g);
	return err;
}
