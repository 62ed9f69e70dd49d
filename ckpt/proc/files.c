// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the files of processes through the links in /proc. Other fds, mostly sockets, cost only one system
 * call each.
 */
#include "ckpt/proc/files.h"

#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/proc/fds.h"
#include "ckpt/proc/mqueue_fd.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/image/root.h"

#define LOGS "/var/log"

struct walk {
	void (*fn)(void *arg, const struct ckpt_used_file *f);
	void *arg;
	pid_t pid;
	uid_t user;
	json_t *mapped; /* the set of mapped files that have been reported */
};

static int open_in_proc(pid_t pid, const char *name)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/%s", pid, name);
	return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static bool is_file(const struct stat *st)
{
	return S_ISREG(st->st_mode) || S_ISDIR(st->st_mode) || S_ISFIFO(st->st_mode);
}

static void visit_link(const struct walk *w, int dir, const char *link, int fd)
{
	char name[PATH_MAX];
	struct ckpt_used_file f = {.pid = w->pid, .fd = fd, .name = name, .user = w->user};
	ssize_t n = readlinkat(dir, link, name, sizeof(name) - 1);

	if (n <= 0 || name[0] != '/' || fstatat(dir, link, &f.st, 0) < 0)
		return;
	name[n] = '\0';
	if (is_file(&f.st) && !is_mqueue(f.pid, fd, &f.st))
		w->fn(w->arg, &f);
}

static void visit_fd(void *walk, int dir, const char *name)
{
	visit_link(walk, dir, name, atoi(name));
}

/* Returns true the first time that a process of this user maps the file under this name. */
static bool is_new_mapping(const struct walk *w, const struct procfs_map *map)
{
	char key[PATH_MAX + 64];

	snprintf(key, sizeof(key), "%u %x %llu %s", w->user, map->device, (unsigned long long)map->inode,
		 map->path);
	if (json_object_get(w->mapped, key))
		return false;
	json_object_set_new_nocheck(w->mapped, key, json_null());
	return true;
}

/* Forked workers map the same libraries, so each is reported for the first process only. */
static void visit_maps(const struct walk *w)
{
	_close_ int dir = open_in_proc(w->pid, "map_files");
	_procfs_ struct procfs maps = fds_open_maps(w->pid);
	struct procfs_map map;
	char link[64];

	while (procfs_next_map(&maps, &map)) {
		if (map.path[0] != '/' || !is_new_mapping(w, &map))
			continue;
		snprintf(link, sizeof(link), "%lx-%lx", map.start, map.end);
		visit_link(w, dir, link, -1);
	}
}

static void visit_known_fd(void *arg, const struct ckpt_process_fd *fd)
{
	struct walk *w = arg;
	struct ckpt_used_file f = {.pid = fd->pid, .fd = fd->fd, .name = fd->link, .st = fd->st};

	if (*f.name != '/' || !is_file(&f.st) || is_mqueue(f.pid, f.fd, &f.st))
		return;
	if (w->pid != f.pid)
		w->user = process_effective_uid(f.pid);
	w->pid = f.pid;
	f.user = w->user;
	w->fn(w->arg, &f);
}

static void visit_process(struct walk *w, bool with_fds)
{
	_close_ int dir = open_in_proc(w->pid, "");

	visit_link(w, dir, "cwd", -1);
	visit_link(w, dir, "root", -1);
	if (with_fds)
		fds_for_each_proc_fd_dir_entry(w->pid, visit_fd, w);
	visit_maps(w);
}

void files_for_each_used_by_pids(const pid_t *pids, void (*fn)(void *arg, const struct ckpt_used_file *f),
				 void *arg)
{
	bool known = fds_has_snapshot_of_pids(pids);
	json_t *mapped = json_object();

	if (known)
		fds_for_each(pids, visit_known_fd, &(struct walk){.fn = fn, .arg = arg});
	for (; pids && *pids; pids++)
		if (!known || !fds_process_is_redundant(*pids))
			visit_process(&(struct walk){fn, arg, *pids, process_effective_uid(*pids), mapped},
				      !known);
	json_decref(mapped);
}

int files_open_in_app_root(pid_t pid, const char *path, int flags)
{
	const char *inner = image_inner(path);
	char inside[PATH_MAX + 32];
	_close_ int root = -1;

	snprintf(inside, sizeof(inside), "/proc/%d/root%s", pid, image_root.file ? "" : path);
	if (!image_root.file)
		return open(inside, flags | O_CLOEXEC);
	/* ssi-init and its files are outside the image's root. */
	root = open(inner ? inside : "/", O_PATH | O_CLOEXEC);
	return image_open(root, inner ?: path, flags);
}

bool files_path_is_under_var_log(const char *path)
{
	char real[PATH_MAX];
	size_t len;

	if (strncmp(path, LOGS "/", strlen(LOGS "/")) == 0)
		return true;
	len = realpath(LOGS, real) ? strlen(real) : 0;
	return len > 1 && strncmp(path, real, len) == 0 && path[len] == '/';
}

bool files_path_is_provided_on_every_node(const char *path)
{
	static const char *const roots[] = {"/proc", "/sys", "/dev"};

	if (image_in_overlay(path))
		return false;
	if (sandbox_is_private(path))
		return true;
	path = image_inner(path) ?: path;
	for (size_t i = 0; i < ARRAY_SIZE(roots); i++)
		if (strncmp(path, roots[i], strlen(roots[i])) == 0 && strchr("/", path[strlen(roots[i])]))
			return true;
	return false;
}

bool files_strip_deleted_suffix(char *path)
{
	size_t len = strlen(path), word = strlen(DELETED);

	if (path[0] != '/' || len <= word || strcmp(path + len - word, DELETED) != 0)
		return false;
	path[len - word] = '\0';
	return true;
}

bool files_path_is_in_data_dirs(char *const *dirs, const char *path)
{
	if (image_inner(path))
		return image_migrates(path);
	for (; dirs && *dirs; dirs++) {
		size_t len = strlen(*dirs);

		if (strncmp(path, *dirs, len) == 0 && (path[len] == '/' || !path[len]))
			return true;
	}
	return false;
}
