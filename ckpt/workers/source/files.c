// SPDX-License-Identifier: GPL-2.0
/* The table of the files that the target opens for the workers. Each is examined once for all of them. See draft.h. */
#include <limits.h>
#include <pthread.h>
#include <search.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "ckpt/files/runfiles.h"
#include "ckpt/files/used.h"
#include "ckpt/proc/files.h"
#include "ckpt/workers/source/draft.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/cleanup.h"

#define SHM "/dev/shm/"

struct known_file {
	struct worker_name name; /* the key */
	pid_t pid;
	char link[48];
	uint32_t index;
	bool is_mapped;
	struct worker_file_record *file; /* NULL if the target cannot open it */
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* for additions */
static void *by_name;
static VECTOR(struct known_file *) table;

static int compare_names(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct worker_name));
}

/* These are null, zero, full, random and urandom. */
static bool is_stateless_device(const struct stat *st)
{
	return S_ISCHR(st->st_mode) && major(st->st_rdev) == 1 && minor(st->st_rdev) < 10 &&
	       0x3a8 >> minor(st->st_rdev) & 1;
}

/* Only the dump of a process that CRIU migrates carries the contents of a runtime file. */
static bool can_be_opened_again(const char *path, const struct stat *st, char *const *data)
{
	if (runtime_file_strip_tmp_dir_prefix(path) && !files_path_is_in_data_dirs(data, path))
		return false;
	if (files_path_is_provided_on_every_node(path) && strncmp(path, SHM, strlen(SHM)) != 0 &&
	    !sandbox_is_private(path))
		return is_stateless_device(st);
	return S_ISREG(st->st_mode) || S_ISDIR(st->st_mode);
}

/* `used` is NULL before the freeze. */
static struct worker_file_record *examine_file(const struct known_file *k, char *const *data, FILE *used)
{
	char link[80], inside[PATH_MAX + 32], *path = inside + sprintf(inside, "/proc/%d/root", k->pid);
	struct worker_file_record *file;
	struct stat st, named;
	ssize_t len;

	snprintf(link, sizeof(link), "/proc/%d/%s", k->pid, k->link);
	len = readlink(link, path, PATH_MAX);
	if (len <= 0 || len == PATH_MAX || *path != '/')
		return nullptr;
	path[len] = '\0';
	if (stat(link, &st) < 0 || !can_be_opened_again(path, &st, data) || stat(inside, &named) < 0 ||
	    named.st_dev != st.st_dev || named.st_ino != st.st_ino)
		return nullptr;
	file = must(calloc(1, sizeof(*file) + (size_t)len + 8));
	*file = (struct worker_file_record){S_ISCHR(st.st_mode) ? st.st_rdev : (uint64_t)st.st_size,
					    st.st_mode,
					    st.st_uid,
					    st.st_gid,
					    files_path_is_provided_on_every_node(path) ? FILE_IS_VIRTUAL
					    : files_path_is_under_var_log(path)	       ? FILE_IS_LOG
										       : FILE_KEEPS_OWNER,
					    .path_size = ((uint32_t)len + 8) & ~7U};
	if (k->is_mapped && S_ISREG(st.st_mode)) {
		_close_ int fd = open(link, O_RDONLY | O_NONBLOCK | O_NOATIME | O_CLOEXEC);

		file->build = worker_checksum_elf_first_page(fd);
	}
	if (used && file->rule == FILE_KEEPS_OWNER)
		used_files_write_record(used, path, &st, data);
	memcpy(file->path, path, (size_t)len);
	return file;
}

const struct worker_file_record *worker_file_table_add(const struct worker_name *name, pid_t pid,
						       const char *link, char *const *data, uint32_t *index)
{
	struct known_file **found, *k;

	pthread_mutex_lock(&lock);
	found = tfind(name, &by_name, compare_names);
	k = found ? *found : nullptr;
	if (!k) {
		k = must(malloc(sizeof(*k)));
		*k = (struct known_file){*name, pid, .index = (uint32_t)table.n};
		snprintf(k->link, sizeof(k->link), "%s", link);
		k->file = examine_file(k, data, nullptr);
		must(tsearch(k, &by_name, compare_names));
		if (k->file)
			vector_push(table, k);
	}
	k->is_mapped |= strncmp(link, "map_files/", strlen("map_files/")) == 0;
	pthread_mutex_unlock(&lock);
	*index = k->index;
	return k->file;
}

static void free_known(void *known)
{
	free(((struct known_file *)known)->file);
	free(known);
}

void worker_file_table_clear(void)
{
	tdestroy(take_ptr(by_name), free_known);
	table.n = 0;
}

uint32_t worker_file_table_count(void)
{
	return (uint32_t)table.n;
}

/* A process that was still running may have renamed or extended a file since its first examination. */
bool worker_file_table_write(FILE *to, FILE *used, char *const *data)
{
	vector_each(k, table) {
		_free_ struct worker_file_record *file = examine_file(*k, data, used);

		if (!file)
			return false;
		fwrite(file, sizeof(*file) + file->path_size, 1, to);
	}
	return true;
}
