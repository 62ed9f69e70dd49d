// SPDX-License-Identifier: GPL-2.0
/* Lists the processes in the application's namespaces. */
#include "userland/run/system/namespaces_int.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/nsfs.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include "ckpt/proc/fds.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/appfiles/enter_session.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"

static ino_t pid_ns_of(pid_t pid)
{
	char path[64];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/ns/pid", pid);
	return stat(path, &st) < 0 ? 0 : st.st_ino;
}

struct pids {
	pid_t *list; /* zero-terminated */
	size_t n, room;
};

static void pids_add(struct pids *p, pid_t pid)
{
	if (p->n + 2 > p->room) {
		p->room = p->room * 2 + 64;
		p->list = must(reallocarray(p->list, p->room, sizeof(*p->list)));
	}
	p->list[p->n++] = pid;
	p->list[p->n] = 0;
}

/* Adds the children of one thread from /proc. Returns -ENOENT if the kernel lacks the children file. */
static int children_of(struct pids *p, pid_t pid, const char *tid)
{
	char path[96];
	_free_ char *line = nullptr;
	size_t size = 0;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/task/%.16s/children", pid, tid);
	f = fopen(path, "re");
	if (!f)
		return -errno;
	if (getline(&line, &size, f) > 0) {
		char *word, *rest = line;

		while ((word = strsep(&rest, " ")))
			if (*word)
				pids_add(p, (pid_t)strtol(word, nullptr, 10));
	}
	fclose(f);
	return 0;
}

enum branches { BRANCHES_ALL, BRANCHES_OF_SESSIONS, BRANCHES_WITHOUT_SESSIONS };

static void select_branches(struct pids *p, size_t from, pid_t init, enum branches wanted)
{
	size_t kept = from;

	for (size_t i = from; i < p->n; i++)
		if (process_is_in_session(p->list[i], init) == (wanted == BRANCHES_OF_SESSIONS))
			p->list[kept++] = p->list[i];
	p->n = kept;
	if (p->list)
		p->list[kept] = 0;
}

/* Every process in the namespace descends from its PID 1, during a restore through CRIU. */
static int walk_children(struct pids *p, pid_t init, enum branches wanted)
{
	size_t at = p->n;
	pid_t pid = init;

	for (;;) {
		int err;

		proc_each_thread(e, pid)
			if ((err = children_of(p, pid, e.name)) < 0 && pid == init)
				return err;
		if (pid == init && wanted != BRANCHES_ALL)
			select_branches(p, at, init, wanted);
		if (at >= p->n)
			return 0;
		pid = p->list[at++];
	}
}

/* Fallback for kernels without /proc/PID/task/TID/children: scans all processes. */
static void scan_all(struct pids *p, pid_t init)
{
	ino_t ns = pid_ns_of(init);

	proc_each_process(e)
		if (ns && e.number != init && pid_ns_of(e.number) == ns)
			pids_add(p, e.number);
}

/* Returns the ID in the status line `key` of a process, as PID 1 sees it. */
static pid_t id_in_space(const struct app_namespaces *s, pid_t pid, const char *key)
{
	int depth = 0;

	while (procfs_status(s->init, "NSpid", depth + 1, 0))
		depth++;
	return (pid_t)procfs_status(pid, key, depth, 0);
}

int app_ns_kill_from_outside(const struct app_namespaces *s, pid_t pid, int sig)
{
	struct pids p = {0};
	int err = -ESRCH;

	if (walk_children(&p, s->init, BRANCHES_ALL) < 0)
		scan_all(&p, s->init);
	pids_add(&p, s->init);
	for (size_t i = 0; i < p.n; i++)
		if (id_in_space(s, p.list[i], pid < 0 ? "NSpgid" : "NSpid") == abs(pid) &&
		    kill(p.list[i], sig) == 0)
			err = 0;
	free(p.list);
	return err;
}

/* CRIU and its helpers share the session or process group of the worker that runs them. */
static bool belongs_to_worker(const struct app_namespaces *s, pid_t inner, pid_t group, pid_t session)
{
	for (int i = 0; i < APP_NS_WORKERS; i++)
		if (s->workers[i] &&
		    (s->workers[i] == session || s->workers[i] == group || s->workers[i] == inner))
			return true;
	return false;
}

/* Replaces the list with the nested PID 1 and its descendants. No worker is among them. */
static void keep_nested(struct pids *p)
{
	pid_t first = app_ns_host_pid(p->list, 1);

	p->n = 0;
	if (!first)
		return;
	pids_add(p, first);
	walk_children(p, first, BRANCHES_ALL);
}

static bool has_workers(const struct app_namespaces *s)
{
	for (int i = 0; i < APP_NS_WORKERS; i++)
		if (s->workers[i])
			return true;
	return false;
}

/* The status is read only if necessary, because a migration lists the processes many times. */
static bool belongs_to_application(const struct app_namespaces *s, pid_t pid)
{
	pid_t group, session, inner;

	if (!s->nested && has_workers(s)) {
		inner = process_ns_pid_pgid_sid(pid, &group, &session);
		if (inner <= 0 || belongs_to_worker(s, inner, group, session))
			return false;
	}
	/* This comes last, because the status of a process that is being reaped can have a PID but no group. */
	return getpgid(pid) >= 0;
}

pid_t *app_ns_list_pids(const struct app_namespaces *s)
{
	struct pids p = {0};
	size_t kept = 0;

	if (s->init > 0 && walk_children(&p, s->init, BRANCHES_WITHOUT_SESSIONS) < 0)
		scan_all(&p, s->init);
	if (s->nested)
		keep_nested(&p);
	for (size_t i = 0; i < p.n; i++)
		if (belongs_to_application(s, p.list[i]))
			p.list[kept++] = p.list[i];
	if (!p.list)
		return must(calloc(1, sizeof(*p.list)));
	p.list[kept] = 0;
	return p.list;
}

pid_t *app_ns_list_session_pids(const struct app_namespaces *s)
{
	struct pids p = {0};

	if (s->init > 0)
		walk_children(&p, s->init, BRANCHES_OF_SESSIONS);
	return p.list ?: must(calloc(1, sizeof(*p.list)));
}

void app_ns_set_first(struct app_namespaces *s, pid_t pid)
{
	s->first = id_in_space(s, pid, "NSpid") ?: s->first;
}

pid_t app_ns_host_pid(const pid_t *pids, pid_t pid)
{
	while (pids && *pids && process_pid_in_own_namespace(*pids) != pid)
		pids++;
	return pids ? *pids : 0;
}

static ino_t parent_pid_ns_of(pid_t pid)
{
	_close_ int ns = -1, parent = -1;
	char path[64];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/ns/pid", pid);
	ns = open(path, O_RDONLY | O_CLOEXEC);
	parent = ioctl(ns, NS_GET_PARENT);
	return fstat(parent, &st) < 0 ? 0 : st.st_ino;
}

bool app_ns_contains_pid(const struct app_namespaces *s, pid_t pid)
{
	ino_t ns = s->init > 0 ? pid_ns_of(s->init) : 0;

	return ns && pid != s->init && (pid_ns_of(pid) == ns || parent_pid_ns_of(pid) == ns);
}
