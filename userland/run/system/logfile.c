// SPDX-License-Identifier: GPL-2.0
/* Writes and rotates the output log of a detached application; see logfile.h. */
#include "userland/run/system/logfile.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "userland/lib/proto/formats/job_output.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/output_line.h"
#include "userland/lib/util/system/dirs.h"

static constexpr size_t LOG_MAX = 1 << 20;
static constexpr size_t LOG_MIGRATED = 64 << 10;
static constexpr size_t LINE_SHOWN = 4096;
static constexpr uint64_t RESERVE = 64 << 20;
static constexpr time_t SWEEP_S = 3600;
static constexpr time_t KEEP_S = 30 * 86400;

static char path[PATH_MAX], old_path[PATH_MAX], status_path[PATH_MAX];
static bool is_job;
static int log_fd = -1;
static size_t size, old_size;

static int reopen(int flags)
{
	struct stat st;

	if (log_fd >= 0)
		close(log_fd);
	log_fd = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW | flags, 0600);
	if (log_fd < 0)
		return -errno;
	if (is_job)
		flock(log_fd, LOCK_SH | LOCK_NB);
	size = fstat(log_fd, &st) < 0 ? 0 : (size_t)st.st_size;
	old_size = stat(old_path, &st) < 0 ? 0 : (size_t)st.st_size;
	return 0;
}

void logfile_set_job(bool of_job)
{
	is_job = of_job;
}

bool logfile_is_of_job(void)
{
	return is_job;
}

const char *logfile_directory(void)
{
	return is_job ? JOB_OUTPUT_DIR : LOGFILE_DIR;
}

/* The directory can be large, so only one start in an hour reads it. A running job has locked its log. */
static void remove_old_results(void)
{
	_close_ int stamp = open(JOB_OUTPUT_DIR "/.swept", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	const time_t now = time(nullptr);
	struct stat st;

	if (fstat(stamp, &st) < 0 || labs(now - st.st_mtime) < SWEEP_S || futimens(stamp, nullptr) < 0)
		return;
	dir_each(e, opendir(JOB_OUTPUT_DIR)) {
		_close_ int fd = openat(e.dir, e.name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);

		if (fstat(fd, &st) == 0 && now - st.st_mtime > KEEP_S && flock(fd, LOCK_EX | LOCK_NB) == 0)
			unlinkat(e.dir, e.name, 0);
	}
}

int logfile_open(const char *name, int fresh)
{
	mkdir(logfile_directory(), 0755);
	snprintf(path, sizeof(path), "%s/%s.log", logfile_directory(), name);
	snprintf(old_path, sizeof(old_path), "%s/%s.log.1", logfile_directory(), name);
	snprintf(status_path, sizeof(status_path), JOB_OUTPUT_DIR "/%s.status", name);
	if (fresh)
		unlink(old_path);
	if (is_job) {
		unlink(status_path);
		remove_old_results();
	}
	return reopen(fresh ? O_TRUNC : 0);
}

const char *logfile_path(void)
{
	return path;
}

size_t logfile_size(void)
{
	return old_size + size;
}

/* The cluster's state is on the same file system. */
static bool has_space(void)
{
	struct statvfs fs;

	return fstatvfs(log_fd, &fs) < 0 || !fs.f_blocks || (uint64_t)fs.f_bfree * fs.f_frsize > RESERVE;
}

bool logfile_write(const char *data, size_t len)
{
	const size_t max = is_job ? JOB_OUTPUT_FILE_MAX : LOG_MAX;
	const bool fits = old_size + size + len <= 2 * max;

	while (len > 0 && log_fd >= 0 && (!is_job || has_space())) {
		ssize_t n;

		if (size >= max && rename(path, old_path) == 0)
			reopen(O_TRUNC);
		n = write(log_fd, data, MIN(len, max - size));
		if (n <= 0)
			break; /* a full disk must not stop the application */
		size += (size_t)n;
		data += n;
		len -= (size_t)n;
	}
	return !is_job || (fits && !len);
}

void logfile_finish(int code)
{
	_close_ int fd = is_job && log_fd >= 0
				 ? open(status_path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600)
				 : -1;

	if (fd < 0)
		return;
	futimens(log_fd, nullptr); /* netd takes the newest log among the nodes */
	dprintf(fd, "%d\n", code < 0 ? 128 - code : code);
}

/* Appends the last `max` bytes of a file to `buf`. */
static void append_tail(const char *file, size_t max, char *buf, size_t *len)
{
	_close_ int fd = open(file, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	struct stat st;
	off_t from;
	ssize_t n;

	if (fd < 0 || fstat(fd, &st) < 0)
		return;
	from = st.st_size > (off_t)max ? st.st_size - (off_t)max : 0;
	while (*len < max && (n = pread(fd, buf + *len, max - *len, from)) > 0) {
		*len += (size_t)n;
		from += n;
	}
}

/* Returns up to `max` of the last bytes, and their number in *len. The caller frees the buffer. */
static char *read_tail(size_t max, size_t *len)
{
	char *buf = must(malloc(max + 1));

	*len = 0;
	if (log_fd < 0)
		return buf;
	if (size < max)
		append_tail(old_path, max - size, buf, len);
	if (*len + size > max)
		*len = 0;
	append_tail(path, max, buf, len);
	return buf;
}

json_t *logfile_lines(size_t max)
{
	json_t *lines = json_array();
	_free_ char *buf = nullptr;
	size_t len, end, count = 0;

	buf = read_tail(LOG_MAX / 2, &len);
	if (len > 0 && buf[len - 1] == '\n')
		len--;
	for (end = len; end > 0 && count < max; count++) {
		char *nl = memrchr(buf, '\n', end);
		size_t start = nl ? (size_t)(nl - buf) + 1 : 0, n = end - start;

		json_array_insert_new(lines, 0,
				      output_line_to_json(buf + start, n < LINE_SHOWN ? n : LINE_SHOWN));
		end = nl ? (size_t)(nl - buf) : 0;
	}
	return output_lines_fit(lines);
}

int logfile_export(int fd)
{
	size_t len;
	_free_ char *tail = read_tail(is_job ? 2 * JOB_OUTPUT_FILE_MAX : LOG_MIGRATED, &len);

	return write(fd, tail, len) == (ssize_t)len ? 0 : -EIO;
}

int logfile_import(int fd)
{
	static char buf[LOG_MIGRATED];
	ssize_t n;

	while ((n = read(fd, buf, sizeof(buf))) > 0)
		if (!logfile_write(buf, (size_t)n))
			return -ENOSPC;
	return n < 0 ? -errno : 0;
}
