// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the receiver of program files from another node. It must always reply, and must store each file
 * under the digest of its content.
 */
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "tests/fuzz/fuzz.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/system/store/file_store.h"
#include "userland/netd/migration/program/program_stream.h"

#define SIZE_MAX_PUT (1 << 20) /* file size limit; the input may claim a huge size */

static char top[] = "/dev/shm/fuzz-XXXXXX";
static char store[sizeof(top) + 8];

/* The receiver examines no process. */
int open_sockets_and_files(pid_t pid, open_sockets_fn *fn, void *arg)
{
	(void)pid;
	(void)fn;
	(void)arg;
	return -ENOENT;
}

static void remove_top(void)
{
	rmdir(top);
}

static void begin(void)
{
	const struct rlimit size = {SIZE_MAX_PUT, SIZE_MAX_PUT};

	fuzz_check(mkdtemp(top) != NULL);
	snprintf(store, sizeof(store), "%s/store", top);
	signal(SIGXFSZ, SIG_IGN);
	setrlimit(RLIMIT_FSIZE, &size);
	atexit(remove_top);
}

static void check_file(const char *path)
{
	char digest[DIGEST_SIZE], is[DIGEST_SIZE];
	_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
	const char *origin;
	struct stat st;

	fuzz_check(file_store_origin(store, path, digest, &origin));
	fuzz_check(fstat(fd, &st) == 0 && !(st.st_mode & (S_ISUID | S_ISGID | S_IWGRP | S_IWOTH)));
	fuzz_check(digest_of(fd, is) == 0 && strcmp(is, digest) == 0);
}

/*
 * Check that nothing was written outside the store and that every file is named after its digest. Then
 * empty the store.
 */
static void check_and_remove(void)
{
	char *const roots[] = {top, NULL};
	FTS *t = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
	FTSENT *e;

	while (t && (e = fts_read(t))) {
		if (e->fts_level == 0 || e->fts_info == FTS_D)
			continue;
		fuzz_check(strncmp(e->fts_path, store, strlen(store)) == 0);
		if (e->fts_info == FTS_DP) {
			rmdir(e->fts_path);
			continue;
		}
		fuzz_check(e->fts_info == FTS_F);
		check_file(e->fts_path);
		unlink(e->fts_path);
	}
	fuzz_check(t && fts_close(t) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct program_answer answer;
	int ends[2], err;

	if (!*store)
		begin();
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
		return 0;
	fuzz_check(!size || write(ends[0], data, size) == (ssize_t)size);
	shutdown(ends[0], SHUT_WR);
	err = program_stream_receive(ends[1], store);
	fuzz_check(read(ends[0], &answer, sizeof(answer)) == sizeof(answer));
	fuzz_check(answer.error == -err && !err == !*answer.text &&
		   memchr(answer.text, 0, sizeof(answer.text)));
	close(ends[0]);
	close(ends[1]);
	check_and_remove();
	return 0;
}
