// SPDX-License-Identifier: GPL-2.0
/*
 * Maps sockets to their owners. The application is identified by the cgroup that created the socket
 * (ssi.slice/ssi-NAME.scope or a descendant), and the process by who has the socket open. Fields that
 * events do not provide are looked up for all new sockets in one pass.
 */
#include "claims_int.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>

#include "userland/lib/proto/formats/app_scope.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/util/system/dirs.h"

#define LIST_MS	     2 /* sock_diag lists a listener shortly after its event */
#define DEPTH_MAX    8
#define LISTENER_FDS 64 /* listeners usually have lower numbers, and connections may have thousands more */
#define GROUPS_KNOWN 64
#define FIRST_PID_NS 0xEFFFFFFC /* inode of the initial PID namespace */

/* Returns true if the cgroup `id` (the inode number of its directory) is at or below `path`. */
static bool group_below(const char *path, uint64_t id, int depth)
{
	char sub[PATH_MAX];
	struct stat st;

	if (!stat(path, &st) && st.st_ino == id)
		return true;
	dir_each(e, depth < DEPTH_MAX ? opendir(path) : nullptr) {
		if (e.type != DT_DIR || e.name[0] == '.')
			continue;
		if (snprintf(sub, sizeof(sub), "%s/%s", path, e.name) < (int)sizeof(sub) &&
		    group_below(sub, id, depth + 1))
			return true;
	}
	return false;
}

bool claims_app_of_scope(const char *dir, char app[APP_NAME_MAX])
{
	size_t len = strlen(dir), fix = strlen(APP_SCOPE_PREFIX) + strlen(APP_SCOPE_SUFFIX);

	if (len <= fix || len - fix >= APP_NAME_MAX ||
	    strncmp(dir, APP_SCOPE_PREFIX, strlen(APP_SCOPE_PREFIX)) ||
	    strcmp(dir + len - strlen(APP_SCOPE_SUFFIX), APP_SCOPE_SUFFIX))
		return false;
	snprintf(app, APP_NAME_MAX, "%.*s", (int)(len - fix), dir + strlen(APP_SCOPE_PREFIX));
	app_scope_undo(app);
	return true;
}

static bool app_of_group(uint64_t id, char app[APP_NAME_MAX])
{
	const char *root = cgroup_root();
	char slice[PATH_MAX], path[PATH_MAX];

	if (!root || !id)
		return false;
	snprintf(slice, sizeof(slice), "%.3000s/" NETD_CGROUP, root);
	dir_each(e, opendir(slice)) {
		if (!claims_app_of_scope(e.name, app))
			continue;
		if (snprintf(path, sizeof(path), "%s/%s", slice, e.name) < (int)sizeof(path) &&
		    group_below(path, id, 0))
			return true;
	}
	return false;
}

bool claims_find_app_of_cgroup(uint64_t cgroup, char app[APP_NAME_MAX])
{
	/*
	 * Cache the result: a cgroup never moves and its ID is never reused, and a host may have thousands
	 * of sockets that mostly belong to no application. Negative results expire after a second because
	 * the search may have failed.
	 */
	static struct {
		uint64_t id;
		time_t at;
		char app[APP_NAME_MAX]; /* empty if the cgroup belongs to no application */
	} known[GROUPS_KNOWN], *k;

	k = &known[cgroup % GROUPS_KNOWN];
	if (!cgroup || k->id != cgroup || (!k->app[0] && k->at != time(nullptr))) {
		if (!app_of_group(cgroup, k->app))
			k->app[0] = '\0';
		k->id = cgroup;
		k->at = time(nullptr);
	}
	if (k->app[0])
		strcpy(app, k->app);
	return k->app[0];
}

bool claims_netd_is_in_nested_pid_ns(void)
{
	static int foreign = -1;
	struct stat st;

	if (foreign < 0)
		foreign = !stat("/proc/self/ns/pid", &st) && st.st_ino != FIRST_PID_NS;
	return foreign;
}

/* ---- fields that events do not provide ---- */
static void diag_fn(void *arg, const struct sockdiag_sock *d)
{
	struct port_claims_subsystem *c = arg;
	struct claims_listening_socket *s = claims_socket_table_find_by_cookie(c, d->cookie);

	if (!s || !s->resolve)
		return;
	s->inode = d->inode;
	if (s->only6 == d->only6)
		return;
	s->only6 = d->only6;
	claims_mark_socket_ports_for_reconcile(c, s);
}

/* Sockets whose PID is unknown, sorted by inode. */
struct orphans {
	struct claims_listening_socket **sock;
	size_t n, size;
};

static int by_inode(const void *a, const void *b)
{
	const struct claims_listening_socket *x = *(struct claims_listening_socket *const *)a,
					     *y = *(struct claims_listening_socket *const *)b;

	return x->inode < y->inode ? -1 : x->inode > y->inode;
}

static void holder_fn(void *arg, int pid, uint32_t inode)
{
	struct claims_listening_socket want = {.inode = inode}, *key = &want, **found;
	struct orphans *o = arg;

	found = bsearch(&key, o->sock, o->n, sizeof(*o->sock), by_inode);
	if (found && !(*found)->pid)
		(*found)->pid = pid;
}

static bool orphans_gather(struct port_claims_subsystem *c, struct orphans *o)
{
	struct claims_listening_socket *s;
	int i;

	claims_for_each(c, i, s) o->size += s->resolve && !s->pid;
	if (!o->size)
		return false;
	o->sock = must(calloc(o->size, sizeof(*o->sock)));
	claims_for_each(c, i, s) if (s->resolve && !s->pid) o->sock[o->n++] = s;
	qsort(o->sock, o->n, sizeof(*o->sock), by_inode);
	return true;
}

/* Scans the processes of each application that has sockets with an unknown PID. */
static void find_holders(struct port_claims_subsystem *c, int below)
{
	const char *root = cgroup_root(), *app = "";
	struct orphans o = {};
	char path[PATH_MAX];

	if (!root || !orphans_gather(c, &o))
		return;
	for (size_t i = 0; i < o.n; i++) {
		if (o.sock[i]->pid || !strcmp(o.sock[i]->app, app))
			continue;
		app = o.sock[i]->app;
		snprintf(path, sizeof(path), "%.3000s/" NETD_CGROUP "/%s", root, app_scope(app).name);
		sockdiag_holders_below(path, below, holder_fn, &o);
	}
	free(o.sock);
}

void claims_resolve_socket_owners(struct port_claims_subsystem *c)
{
	struct sockdiag *diag = datapath_get_sock_diag(c->netd->datapath);
	bool any = false, inodes = false;
	struct claims_listening_socket *s;
	int i;

	claims_for_each(c, i, s)
	{
		any |= s->resolve;
		inodes |= s->resolve && (!s->inode || s->only6);
	}
	if (!any)
		return;
	if (inodes) {
		sockdiag_dump(diag, IPPROTO_TCP, SOCKDIAG_LISTEN, diag_fn, c);
		sockdiag_dump(diag, IPPROTO_UDP, SOCKDIAG_UDP, diag_fn, c);
	}
	find_holders(c, LISTENER_FDS);
	find_holders(c, 0);
	any = false;
	claims_for_each(c, i, s)
	{
		/* The event can arrive before sock_diag lists the socket. */
		s->resolve = s->resolve && s->only6 && !s->inode;
		any |= s->resolve;
	}
	if (any)
		claims_schedule_reconcile(c, LIST_MS);
}
