// SPDX-License-Identifier: GPL-2.0
/*
 * Collects program files from the mappings and open files of processes. A process that exits during the
 * scan is skipped.
 */
#include "program_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

#include "file_store.h"
#include "userland/lib/kernel/open_fds.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/system/safe_path.h"

#define DELETED	    " (deleted)"
#define TOGETHER_MS 20
#define YOUNG_MS    1000
#define DEPTH_MAX   8 /* maximum nesting below the application's cgroup */

struct written {
	dev_t dev;
	ino_t ino;
};

struct reader {
	struct program_files *out;
	const char *store;
	struct written *written;    /* files that some process can write to */
	size_t n_written, room;	    /* `room` is in bytes */
	int pid, previous;	    /* the process being scanned, and the one before it or 0 */
	uint64_t first_ms, last_ms; /* start times of the oldest and the newest process */
};

/* ---- classifying files ---- */

static bool is_packaged(const char *path)
{
	static const char *const places[] = {"/usr/", "/lib/", "/lib64/", "/lib32/", "/opt/"};

	for (size_t i = 0; i < ARRAY_SIZE(places); i++)
		if (strncmp(path, places[i], strlen(places[i])) == 0)
			return true;
	return strncmp(path, PROGRAM_LOADER_CACHE, strlen(PROGRAM_LOADER_CACHE)) == 0;
}

/* Returns true if only root can change the file's content or replace it. */
static bool is_root_controlled(const char *path, const struct stat *st, bool unlinked)
{
	char at[PATH_MAX], above[PATH_MAX];

	if (!S_ISREG(st->st_mode) || st->st_uid != 0 || st->st_mode & (S_IWGRP | S_IWOTH))
		return false;
	snprintf(above, sizeof(above), "%.*s", (int)(strrchr(path, '/') - path) ?: 1, path);
	return safe_path(unlinked ? above : path, at) == 0;
}

/* Returns true if some user cannot read the file or search a directory above it. */
static bool is_restricted(const char *path, mode_t mode)
{
	char above[PATH_MAX];
	struct stat st;

	if (!(mode & S_IROTH))
		return true;
	snprintf(above, sizeof(above), "%s", path);
	for (char *slash = strrchr(above, '/'); slash && slash != above; slash = strrchr(above, '/')) {
		*slash = '\0';
		if (stat(above, &st) < 0 || !(st.st_mode & S_IXOTH))
			return true;
	}
	return false;
}

/* ---- one file ---- */

/* Returns the key that identifies the file for CRIU's --external option. */
static char *unlinked_image(int fd, ino_t ino)
{
	const int mount = value_read("mnt_id:", -1, "/proc/self/fdinfo/%d", fd);
	char *key = nullptr;

	if (mount < 0 || asprintf(&key, "file[%x:%llx]", (unsigned int)mount, (unsigned long long)ino) < 0)
		return nullptr;
	return key;
}

static bool is_known(const struct program_files *files, const char *image)
{
	for (const struct program_file *f = files->list; f < files->list + files->n; f++)
		if (strcmp(f->image, image) == 0)
			return true;
	return false;
}

/*
 * Keeps an unlinked file open. It would otherwise vanish with its process, such as a database worker that
 * exits with its client.
 */
static void pin_unlinked(struct program_file *f)
{
	f->held = open(f->link, O_PATH | O_CLOEXEC);
	if (f->held < 0)
		return;
	snprintf(f->link, sizeof(f->link), "/proc/self/fd/%d", f->held);
	f->image = unlinked_image(f->held, f->ino);
}

static void free_file(struct program_file *f)
{
	free(f->path);
	free(f->image);
	close_fd(&f->held);
}

/* Strips the " (deleted)" suffix that /proc appends to the name of an unlinked file. */
static bool cut_deleted(char *name)
{
	size_t len = strlen(name), word = strlen(DELETED);

	if (len <= word || strcmp(name + len - word, DELETED) != 0 || access(name, F_OK) == 0)
		return false;
	name[len - word] = '\0';
	return true;
}

/* Adds the file behind `link` if it is a program file. `name` is its path as shown in /proc. */
static void consider_file(const struct reader *r, const char *link, char *name)
{
	struct program_file f = {.held = -1};
	const char *path = name;
	struct stat st, there;
	bool stored;

	if (is_known(r->out, name) || stat(link, &st) < 0)
		return;
	f.unlinked = cut_deleted(name);
	if (!f.unlinked && (stat(name, &there) < 0 || there.st_ino != st.st_ino || there.st_dev != st.st_dev))
		return; /* in another mount namespace, so not from this node's packages */
	stored = file_store_origin(r->store, name, f.digest, &path);
	if ((!stored && !is_packaged(name)) || !is_root_controlled(name, &st, f.unlinked))
		return;
	snprintf(f.link, sizeof(f.link), "%s", link);
	f.dev = st.st_dev;
	f.ino = st.st_ino;
	f.path = must(strdup(path));
	if (f.unlinked)
		pin_unlinked(&f);
	else
		f.image = must(strdup(name));
	if (!f.image || is_known(r->out, f.image)) {
		free_file(&f);
		return;
	}
	f.size = (uint64_t)st.st_size;
	f.mode = st.st_mode & ALLPERMS;
	f.closed = is_restricted(stored ? "/" : name, st.st_mode);
	r->out->list = grow(r->out->list, &r->out->room, r->out->n * sizeof(f), sizeof(f));
	r->out->list[r->out->n++] = f;
}

/* ---- one process ---- */

static bool is_candidate(const struct reader *r, const char *name)
{
	return is_packaged(name) || strncmp(name, r->store, strlen(r->store)) == 0;
}

static void note_written(struct reader *r, const char *link, const char *name)
{
	struct stat st;

	if (!is_candidate(r, name) || stat(link, &st) < 0)
		return;
	r->written = grow(r->written, &r->room, r->n_written * sizeof(*r->written), sizeof(*r->written));
	r->written[r->n_written++] = (struct written){st.st_dev, st.st_ino};
}

/* A shared writable mapping needs the same file, not a copy, so it counts as written. */
static void scan_maps(struct reader *r)
{
	_procfs_ struct procfs maps = procfs_open(r->pid, "maps");
	struct procfs_map map;
	char link[64], last[PATH_MAX] = "";

	while (procfs_next_map(&maps, &map)) {
		char *name = map.path;

		if (!is_candidate(r, name) || (!procfs_map_writes_file(&map) && strcmp(name, last) == 0))
			continue;
		snprintf(link, sizeof(link), "/proc/%d/map_files/%lx-%lx", r->pid, map.start, map.end);
		if (procfs_map_writes_file(&map)) {
			note_written(r, link, name);
		} else {
			snprintf(last, sizeof(last), "%s", name);
			consider_file(r, link, name);
		}
	}
}

/* A leased file counts as written, because computing its digest would break the lease. */
static bool reads_only(int pid, int fd)
{
	_procfs_ struct procfs info = {};
	unsigned int flags = O_RDWR;
	char name[32];

	snprintf(name, sizeof(name), "fdinfo/%d", fd);
	info = procfs_open(pid, name);
	while (procfs_next_line(&info))
		if (sscanf(info.line, "flags: %o", &flags) != 1 && strstr(info.line, " LEASE "))
			return false;
	return (flags & O_ACCMODE) == O_RDONLY;
}

static void scan_fd(void *arg, int fd, bool shared)
{
	struct reader *r = arg;
	char link[64], name[PATH_MAX];
	ssize_t n;

	if (shared)
		return;
	snprintf(link, sizeof(link), "/proc/%d/fd/%d", r->pid, fd);
	n = readlink(link, name, sizeof(name) - 1);
	name[n > 0 ? n : 0] = '\0';
	if (!is_candidate(r, name))
		return;
	if (reads_only(r->pid, fd))
		consider_file(r, link, name);
	else
		note_written(r, link, name);
}

static void scan_listed(void *arg, const struct open_socket *s)
{
	struct reader *r = arg;

	if (!s->family)
		scan_fd(r, s->fd, r->previous && open_fds_same(r->previous, r->pid, s->fd));
}

/*
 * Returns false for PID 1 of the application's PID namespace, which belongs to the supervisor and is not
 * migrated.
 */
static bool is_program(int pid)
{
	return procfs_status(pid, "NSpid", 1, 0) > 1;
}

/* Returns the process's start time in ms since boot, or 0 if it has exited. */
static uint64_t start_time_ms(int pid)
{
	return procfs_stat(pid).start_ticks * 1000 / (uint64_t)sysconf(_SC_CLK_TCK);
}

static void note_start_time(struct reader *r)
{
	uint64_t began = start_time_ms(r->pid);

	if (began && (!r->first_ms || began < r->first_ms))
		r->first_ms = began;
	if (began > r->last_ms)
		r->last_ms = began;
}

/*
 * Returns true if a process was started recently and later than the rest. Initial or restored processes all
 * start at about the same time.
 */
static bool has_new_process(const struct reader *r)
{
	return r->last_ms > r->first_ms + TOGETHER_MS && r->last_ms + YOUNG_MS > (uint64_t)boottime_ms();
}

/* ---- all processes ---- */

static bool is_skipped(const struct program_files *files, int pid)
{
	return files->n_skipped && bsearch(&pid, files->skipped, files->n_skipped, sizeof(pid), compare_ints);
}

static void read_group(struct reader *r, const char *cgroup, int depth)
{
	char path[PATH_MAX];
	FILE *f;

	if (snprintf(path, sizeof(path), "%s/cgroup.procs", cgroup) >= (int)sizeof(path))
		return;
	f = fopen(path, "re");
	while (f && fscanf(f, "%d", &r->pid) == 1) {
		if (r->pid <= 0 || is_skipped(r->out, r->pid) || !is_program(r->pid))
			continue;
		note_start_time(r);
		scan_maps(r);
		if (open_sockets_and_files(r->pid, scan_listed, r) < 0)
			open_fds_each(r->pid, r->previous, scan_fd, r);
		r->previous = r->pid;
	}
	if (f)
		fclose(f);
	dir_each(e, depth < DEPTH_MAX ? opendir(cgroup) : nullptr)
		if (e.type == DT_DIR && *e.name != '.' &&
		    snprintf(path, sizeof(path), "%s/%s", cgroup, e.name) < (int)sizeof(path))
			read_group(r, path, depth + 1);
}

static bool is_written(const struct reader *r, const struct program_file *f)
{
	for (size_t i = 0; i < r->n_written; i++)
		if (r->written[i].ino == f->ino && r->written[i].dev == f->dev)
			return true;
	return false;
}

static void drop(struct program_files *files, size_t i)
{
	free_file(&files->list[i]);
	files->list[i] = files->list[--files->n];
}

bool program_files_rescan(const char *cgroup, const char *store, struct program_files *out)
{
	struct reader r = {.out = out, .store = store};

	read_group(&r, cgroup, 0);
	/*
	 * Drop written files, since a copy would be stale. CRIU uses one name for a file, so this applies
	 * to its readers too.
	 */
	for (size_t i = out->n; i-- > 0;)
		if (is_written(&r, &out->list[i]))
			drop(out, i);
	free(r.written);
	return has_new_process(&r);
}

void program_files_read(const char *cgroup, const char *store, struct program_files *out)
{
	*out = (struct program_files){0};
	program_files_rescan(cgroup, store, out);
}

void program_files_exclude(struct program_files *files, const char *dir)
{
	for (size_t i = files->n; i-- > 0;)
		if (data_dirs_overlap(dir, files->list[i].path))
			drop(files, i);
}

static int open_same(const struct program_file *f, const char *name)
{
	int fd = open(name, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	struct stat st;

	if (fd < 0)
		return -errno;
	if (fstat(fd, &st) == 0 && st.st_ino == f->ino && st.st_dev == f->dev)
		return fd;
	close(fd);
	return -ESTALE;
}

/* If the process has exited, the file may still be reachable by its path. */
int program_file_open(const struct program_file *f)
{
	int fd = open_same(f, f->link);

	return fd < 0 && !f->unlinked ? open_same(f, f->image) : fd;
}

void program_files_add(struct program_files *out, const char *store, const char *name, ino_t ino)
{
	const struct reader r = {.out = out, .store = store};
	char path[PATH_MAX];
	size_t n = out->n;
	struct stat st;

	if (snprintf(path, sizeof(path), "%s", name) >= (int)sizeof(path) || stat(path, &st) < 0 ||
	    st.st_ino != ino)
		return;
	consider_file(&r, name, path);
	if (out->n > n)
		out->list[n].link[0] = '\0';
}

void program_files_add_loader_cache(struct program_files *out, const char *store)
{
	struct stat st;

	if (stat(PROGRAM_LOADER_CACHE, &st) == 0)
		program_files_add(out, store, PROGRAM_LOADER_CACHE, st.st_ino);
}

int program_files_digest(struct program_files *files)
{
	int err = 0;

	for (struct program_file *f = files->list; !err && f < files->list + files->n; f++) {
		_close_ int fd = *f->digest ? -1 : program_file_open(f);

		if (!*f->digest)
			err = fd < 0 ? fd : digest_of(fd, f->digest);
	}
	return err;
}

void program_files_free(struct program_files *files)
{
	for (size_t i = 0; i < files->n; i++)
		free_file(&files->list[i]);
	free(files->list);
	*files = (struct program_files){0};
}
