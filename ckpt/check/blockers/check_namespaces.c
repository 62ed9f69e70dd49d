// SPDX-License-Identifier: GPL-2.0
/*
 * Checks for namespaces that a program created for itself or for some of its processes. CRIU dumps the
 * namespaces of the root process of the images, but not those that only its descendants are in.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/check/check.h"
#include "userland/lib/util/array.h"

/* Following the link would create and destroy an inode each time. */
static ino_t namespace_inode(pid_t pid, const char *name)
{
	char path[64], link[64] = "";
	const char *number;

	snprintf(path, sizeof(path), "/proc/%d/ns/%s", pid, name);
	number = readlink(path, link, sizeof(link) - 1) < 0 ? nullptr : strchr(link, '[');
	return number ? strtoull(number + 1, nullptr, 10) : 0;
}

/* A process that has exited in the meantime counts as not differing. */
static bool differs(pid_t pid, const char *name, pid_t of, const char *name_of)
{
	ino_t own = namespace_inode(pid, name), other = own ? namespace_inode(of, name_of) : 0;

	return other && own != other;
}

static const struct space {
	const char *name, *words;
	bool first; /* allowed if the root process and all others share it */
} spaces[] = {{"mnt", "a mount", false},	  {"net", "a network", false}, {"pid", "a PID", false},
	      {"user", "a user", false},	  {"time", "a time", true},    {"ipc", "an IPC", true},
	      {"uts", "a UTS (host name)", true}, {"cgroup", "a cgroup", true}};

/* Without --calls all, a program can create only mount namespaces (spaces[0]). See run/app/setup/seccomp.c. */
static void refuse(struct migration_check *c, pid_t pid, const struct space *s)
{
	char reason[96];

	snprintf(reason, sizeof(reason), "this process has %s namespace of its own", s->words);
	migration_check_add(
		c, KIND_NAMESPACE, pid, -1, s->name, reason,
		s == spaces
			? "disable the program's sandboxing (PrivateTmp or similar)"
			: "restart the application without --calls all; it then runs without namespaces or "
			  "reports what to disable");
}

/* Returns true if the process has created a namespace that only its future children will enter. */
static bool differs_for_children(pid_t pid, const char *name)
{
	char below[32];

	snprintf(below, sizeof(below), "%s_for_children", name);
	return differs(pid, below, pid, name);
}

void check_namespaces_migratable(struct migration_check *c, pid_t pid)
{
	for (size_t i = 0; i < ARRAY_SIZE(spaces); i++) {
		const struct space *s = &spaces[i];

		if ((pid != c->pids[0] && differs(pid, s->name, s->first ? c->root : c->pids[0], s->name)) ||
		    differs_for_children(pid, s->name))
			refuse(c, pid, s);
	}
}

/* CRIU opens a namespace again through a process that is in it. The link has the form "net:[INODE]". */
void check_namespace_fd_migratable(struct migration_check *c, const struct ckpt_process_fd *f)
{
	char name[16];
	ino_t own = sscanf(f->link, "%15[a-z]:[", name) == 1 ? namespace_inode(f->pid, name) : 0;

	if (own && own != f->st.st_ino)
		migration_check_add_fd(c, KIND_NAMESPACE, f,
				       "a file descriptor for another namespace cannot be migrated",
				       "make the program close it");
}
