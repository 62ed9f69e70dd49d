// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz both ends of the stream of data directories: the input is first the records and then the replies. The
 * receiver must change nothing outside its staging copy, in particular not the old copy.
 */
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>

#include "ckpt/datastream/stream.h"
#include "tests/fuzz/fuzz.h"
#include "userland/lib/bpf/inspect/file_writes.h"

static char top[64], old[80];

/* One record could reserve all memory. */
int fallocate(int fd, int mode, off_t offset, off_t len)
{
	return 0;
}

struct write_tracer *file_writes_open(const char *cgroup, file_write_fn *fn, void *arg)
{
	return NULL;
}

void file_writes_close(struct write_tracer *w)
{
}

unsigned int file_writes_read(struct write_tracer *w)
{
	return 0;
}

bool file_writes_traces(const struct write_tracer *w, pid_t pid)
{
	return false;
}

__u32 file_writes_truncation(const struct write_tracer *w, __u64 size)
{
	return 0;
}

void file_writes_ignore_dirty_pages(struct write_tracer *w, __u64 inode)
{
}

bool file_writes_report_dirty_pages(struct write_tracer *w, __u64 inode)
{
	return false;
}

bool file_writes_sees_io_destroy(const struct write_tracer *w)
{
	return false;
}

static void complete(void)
{
}

static void progress(const struct data_transfer_stats *stats)
{
}

static pid_t *no_pids(void)
{
	return NULL;
}

static int make_dir(const char *name)
{
	char path[128];

	snprintf(path, sizeof(path), "%s/%s", top, name);
	fuzz_check(mkdir(path, 0700) == 0);
	return open(path, O_RDONLY | O_DIRECTORY);
}

/* Returns a stream that has the whole input and then ends. */
static int feed(struct fuzz_stream *s, const uint8_t *data, size_t size)
{
	fuzz_check(fuzz_open(s, data, size, 1 << 16) == 0);
	s->step = size;
	fuzz_next(s);
	shutdown(s->peer, SHUT_WR);
	return s->fd;
}

static void send_with_replies(const uint8_t *data, size_t size)
{
	char *const dirs[] = {old, NULL}, error[CKPT_ERROR_MAX] = "";
	struct fuzz_stream s;
	struct data_stream_sender *sender = data_sender_new(
		&(struct data_sender_config){dirs, NULL, no_pids, progress}, feed(&s, data, size), error);

	fuzz_check(!sender != !*error);
	if (sender) {
		fuzz_check(!data_sender_run_sync_pass(sender, DATA_PASS_LAST, error) == !*error);
		data_sender_free(sender);
	}
	fuzz_close(&s);
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
	remove(path);
	return 0;
}

static void check_unchanged(int fd, const struct stat *before)
{
	struct stat now;

	fuzz_check(fstat(fd, &now) == 0 && now.st_mode == before->st_mode && now.st_uid == before->st_uid &&
		   now.st_size == before->st_size && now.st_nlink == before->st_nlink &&
		   !memcmp(&now.st_mtim, &before->st_mtim, sizeof(now.st_mtim)));
	close(fd);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct data_receiver_target_dir target = {.name = "/srv/db"};
	char error[CKPT_ERROR_MAX] = "";
	struct fuzz_stream s;
	struct stat before[3];
	int outside[3];

	snprintf(top, sizeof(top), "/dev/shm/fuzz-data.%d", (int)getpid());
	snprintf(old, sizeof(old), "%s/old", top);
	outside[0] = make_dir("");
	target.copy = make_dir("copy");
	target.spare = make_dir("spare");
	outside[1] = target.old = make_dir("old");
	outside[2] = openat(target.old, "file", O_RDWR | O_CREAT, 0600);
	fuzz_check(write(outside[2], "old", 3) == 3);
	for (int i = 0; i < 3; i++)
		fuzz_check(futimens(outside[i], (struct timespec[2]){}) == 0 &&
			   fstat(outside[i], &before[i]) == 0);

	fuzz_check(!data_stream_receive_directories(&target, 1, feed(&s, data, size), complete, error) ==
		   !*error);
	fuzz_close(&s);
	send_with_replies(data, size);

	for (int i = 0; i < 3; i++)
		check_unchanged(outside[i], &before[i]);
	fchmod(target.copy, 0700);
	fchmod(target.spare, 0700);
	close(target.copy);
	close(target.spare);
	nftw(top, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
	return 0;
}
