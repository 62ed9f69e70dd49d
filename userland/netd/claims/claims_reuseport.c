// SPDX-License-Identifier: GPL-2.0
/*
 * Manages application sockets that share a UDP port with SO_REUSEPORT.
 *
 * A BPF program selects the socket so that a client reaches the same one after a migration
 * (lib/bpf/network/reuseport.h). netd tells the program about sockets that join a group; the program itself
 * notices when one is closed or connected. Groups that have their own BPF program are left alone.
 */
#include "claims_int.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "userland/lib/proto/formats/app_scope.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/log.h"
#include "userland/lib/bpf/network/reuseport.h"
#include "userland/lib/kernel/cgroup_root.h"

struct listed {
	struct reuseport_sock sock;
	int fd;	   /* netd's duplicate of the socket; -1 if not needed or not found */
	bool lone; /* the group is registered, but netd's program is not attached yet */
	const char *app;
};

struct list {
	struct port_claims_subsystem *c;
	struct listed *all; /* sorted by group */
	size_t n, size;	    /* elements used, bytes allocated */
	int pid;	    /* process scanned last */
	const char *came;   /* application that migrated here and whose sockets kept their IDs, or NULL */
	bool settled;	    /* applications have had time to attach their own programs */
	bool waits;	    /* a group is still waiting for that time to pass */
};

/* ---- duplicating sockets ---- */
static int fd_of(int pid, int fd)
{
	_close_ int process = (int)syscall(SYS_pidfd_open, pid, 0);

	return process < 0 ? -1 : (int)syscall(SYS_pidfd_getfd, process, fd, 0);
}

static struct listed *find_unreferenced(struct list *l, uint64_t inode)
{
	for (size_t i = 0; i < l->n; i++)
		if (l->all[i].sock.inode == inode && l->all[i].fd < 0)
			return &l->all[i];
	return nullptr;
}

/* Called for each socket of a process, but scans every process only once. */
static void holder_fn(void *arg, int pid, uint32_t inode)
{
	struct list *l = arg;
	struct listed *s;
	struct stat st;

	if (pid == l->pid)
		return;
	l->pid = pid;
	proc_each_fd(e, pid) {
		if (fstatat(e.dir, e.name, &st, 0) || !S_ISSOCK(st.st_mode))
			continue;
		s = find_unreferenced(l, st.st_ino);
		if (s)
			s->fd = fd_of(pid, e.number);
	}
}

static void take_references(struct list *l, const char *app)
{
	const char *root = cgroup_root();
	char path[PATH_MAX];

	l->pid = 0;
	snprintf(path, sizeof(path), "%.3000s/" NETD_CGROUP "/%s", root ?: "", app_scope(app).name);
	sockdiag_holders(path, holder_fn, l);
}

/* ---- reuseport groups ---- */
static void list_fn(void *arg, const struct reuseport_sock *s)
{
	struct list *l = arg;
	const struct claims_listening_socket *known = claims_socket_table_find_by_cookie(l->c, s->cookie);

	if (s->connected)
		return;
	l->all = grow(l->all, &l->size, l->n * sizeof(*l->all), sizeof(*l->all));
	l->all[l->n++] = (struct listed){.sock = *s, .fd = -1, .app = known ? known->app : nullptr};
}

static int by_group(const void *a, const void *b)
{
	const struct listed *x = a, *y = b;

	return x->sock.group < y->sock.group ? -1 : x->sock.group > y->sock.group;
}

static const char *app_of(const struct listed *s, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (s[i].app)
			return s[i].app;
	return nullptr;
}

static bool is_member(const struct reuseport *r, const struct reuseport_group *g,
		      const struct reuseport_sock *s, struct reuseport_member *m)
{
	for (size_t i = 0; i < g->n && i < REUSEPORT_MEMBERS; i++)
		if (reuseport_is(r, &g->member[i], s)) {
			*m = g->member[i];
			return true;
		}
	return false;
}

/* Registers all sockets of a group or changes nothing, because an omitted socket would receive no packets. */
static int register_group(struct list *l, struct listed *s, size_t n, const char *app, bool rebuild)
{
	const struct reuseport *r = dip_bpf_get_reuseport_selector(l->c->bpf);
	struct reuseport_group was = {}, now = {.n = (uint32_t)n};
	int err = 0, any = -1;

	reuseport_get(r, &s->sock.key, &was);
	for (size_t i = 0; i < n && !err; i++) {
		if (!rebuild && is_member(r, &was, &s[i].sock, &now.member[i]))
			continue;
		if (s[i].fd < 0)
			take_references(l, app);
		any = s[i].fd;
		err = any < 0 ? -ENOENT : reuseport_join(r, any, &s[i].sock, &now.member[i]);
	}
	if (err || (any < 0 && was.n == now.n))
		return err;
	err = reuseport_set(r, &s->sock.key, &now);
	s->lone = s->sock.chooser == REUSEPORT_KERNEL && !err;
	return err;
}

/* The application may have attached its own program in the meantime, which netd's would replace. */
static void skip_own_program(void *arg, const struct reuseport_sock *s)
{
	struct list *l = arg;

	for (size_t i = 0; i < l->n && s->chooser == REUSEPORT_OWN; i++)
		l->all[i].lone &= l->all[i].sock.group != s->group;
}

static void attach(struct list *l, const struct reuseport *r)
{
	bool any = false;

	for (size_t i = 0; i < l->n; i++)
		any |= l->all[i].lone;
	if (!any || reuseport_each(r, IPPROTO_UDP, skip_own_program, l))
		return;
	for (size_t i = 0; i < l->n; i++) {
		int err = l->all[i].lone ? reuseport_attach(r, l->all[i].fd) : 0;

		if (err)
			log_warn("cannot attach the reuseport program to UDP port %u: %s",
				 l->all[i].sock.key.port, strerror(-err));
	}
}

static void update_group(struct list *l, struct listed *s, size_t n)
{
	const char *app = app_of(s, n);
	const struct reuseport_group_decision_input g = {
		.n = n,
		.app = app,
		.chooser = s->sock.chooser,
		.settled = l->settled,
		.came = app && l->came && !strcmp(l->came, app),
	};
	enum claims_group_action does = claims_decide_reuseport_selector_action(&g);
	int err;

	l->waits |= does == GROUP_WAITS;
	if (does == GROUP_LEAVE || does == GROUP_WAITS)
		return;
	err = does == GROUP_TOO_BIG ? -E2BIG : register_group(l, s, n, app, does == GROUP_REBUILD);
	/*
	 * Unregistered sockets would receive nothing, so fall back to the kernel's selection until all are
	 * known.
	 */
	if (err && s->sock.chooser == REUSEPORT_OURS)
		reuseport_set(dip_bpf_get_reuseport_selector(l->c->bpf), &s->sock.key,
			      &(struct reuseport_group){0});
	if (err && err != -ENOENT) /* -ENOENT: a socket just closed, and its event triggers a retry */
		log_warn("%s: clients of UDP port %u may reach a different one of its %zu sockets after a "
			 "migration: %s",
			 app, s->sock.key.port, n, strerror(-err));
}

static bool is_listed(void *arg, const struct reuseport_key *k)
{
	const struct list *l = arg;

	for (size_t i = 0; i < l->n; i++)
		if (!memcmp(&l->all[i].sock.key, k, sizeof(*k)))
			return true;
	return false;
}

/* Returns true if several application sockets use this port. */
static bool is_shared(const struct port_claims_subsystem *c, const struct claims_listening_socket *s)
{
	const struct claims_listening_socket *other = c->by_port[s->port % CLAIMS_CHAINS];

	while (other && (other == s || other->port != s->port || other->proto != s->proto))
		other = other->next_port;
	return other;
}

void claims_reuseport_on_socket_changed(struct port_claims_subsystem *c,
					const struct claims_listening_socket *s)
{
	if (s->proto == IPPROTO_UDP && is_shared(c, s))
		claims_reuseport_note_change(&c->shared, uv_now(c->netd->loop));
}

/* Updates all groups. Returns true if a group must be checked again after the grace period. */
static bool update_groups(struct port_claims_subsystem *c, const struct reuseport *r, const char *came,
			  bool settled)
{
	struct list l = {.c = c, .came = came, .settled = settled};
	size_t first = 0;

	if (reuseport_each(r, IPPROTO_UDP, list_fn, &l)) {
		log_warn("cannot list the SO_REUSEPORT groups");
		free(l.all);
		return false;
	}
	if (l.n)
		qsort(l.all, l.n, sizeof(*l.all), by_group);
	for (size_t i = 1; i <= l.n; i++) {
		if (i < l.n && l.all[i].sock.group == l.all[first].sock.group)
			continue;
		update_group(&l, &l.all[first], i - first);
		first = i;
	}
	attach(&l, r);
	reuseport_prune(r, is_listed, &l);
	for (size_t i = 0; i < l.n; i++)
		if (l.all[i].fd >= 0)
			close(l.all[i].fd);
	free(l.all);
	return l.waits;
}

void claims_reuseport_sync_to_bpf(struct port_claims_subsystem *c)
{
	const struct reuseport *r = c->bpf ? dip_bpf_get_reuseport_selector(c->bpf) : nullptr;
	uint64_t now = uv_now(c->netd->loop);

	if (!r)
		return;
	if (claims_reuseport_check_is_due(&c->shared, now))
		claims_reuseport_note_check_done(&c->shared,
						 update_groups(c, r, nullptr, now >= c->shared.settled_ms));
	if (c->shared.state == SHARED_SETTLES)
		claims_schedule_reconcile(c, (unsigned int)(c->shared.settled_ms - now));
}

void claims_rebuild_app_reuseport_groups(struct port_claims_subsystem *c, const char *app)
{
	const struct reuseport *r = c && c->bpf ? dip_bpf_get_reuseport_selector(c->bpf) : nullptr;
	const struct claims_listening_socket *s;
	bool any = false;
	int i;

	if (!r)
		return;
	claims_for_each(c, i, s) any |= s->proto == IPPROTO_UDP && !strcmp(s->app, app) && is_shared(c, s);
	if (any)
		update_groups(c, r, app, true);
}

struct own_choice {
	struct port_claims_subsystem *c;
	const char *app;
	uint16_t port;
};

static void find_own_program(void *arg, const struct reuseport_sock *s)
{
	struct own_choice *o = arg;
	const struct claims_listening_socket *known =
		s->chooser == REUSEPORT_OWN ? claims_socket_table_find_by_cookie(o->c, s->cookie) : nullptr;

	if (known && !strcmp(known->app, o->app))
		o->port = known->port;
}

bool claims_app_has_reuseport_bpf_prog(struct port_claims_subsystem *c, const char *app, char *why,
				       size_t size)
{
	const struct reuseport *r = c->bpf ? dip_bpf_get_reuseport_selector(c->bpf) : nullptr;
	struct own_choice o = {.c = c, .app = app};
	bool udp;

	if (r)
		reuseport_each(r, IPPROTO_UDP, find_own_program, &o);
	udp = o.port;
	if (r && !o.port)
		reuseport_each(r, IPPROTO_TCP, find_own_program, &o);
	if (o.port)
		snprintf(why, size,
			 "the application selects among its sockets on %s port %u with its own BPF program "
			 "(SO_ATTACH_REUSEPORT_EBPF), which would be lost",
			 udp ? "UDP" : "TCP", o.port);
	return o.port;
}
