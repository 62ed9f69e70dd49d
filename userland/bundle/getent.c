// SPDX-License-Identifier: GPL-2.0
#include "userland/bundle/getent.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/fnv.h"

#define GETENT	 "/usr/bin/getent"
#define CACHE_MS 1000
#define SLOTS	 256

/* netd looks up a user for each row of a list, and glibc repeats a lookup whenever it enlarges its buffer. */
static struct slot {
	uint64_t hash;
	int64_t expires_ms;
	char *output;
} cache[SLOTS];
/* Nobody waits for this lock, because a fork may have copied it while another thread held it. */
static pthread_mutex_t cache_lock = PTHREAD_MUTEX_INITIALIZER;

static char *cache_find(uint64_t hash)
{
	const struct slot *s = &cache[hash % SLOTS];
	char *output = nullptr;

	if (pthread_mutex_trylock(&cache_lock))
		return nullptr;
	if (s->output && s->hash == hash && monotonic_ms() < s->expires_ms)
		output = strdup(s->output);
	pthread_mutex_unlock(&cache_lock);
	return output;
}

static void cache_store(uint64_t hash, const char *output)
{
	struct slot *s = &cache[hash % SLOTS];

	if (pthread_mutex_trylock(&cache_lock))
		return;
	free(s->output);
	*s = (struct slot){hash, monotonic_ms() + CACHE_MS, strdup(output)};
	pthread_mutex_unlock(&cache_lock);
}

/* Returns the PID or -1. */
static pid_t start_getent(const char *database, const char *key, int output)
{
	const char *const argv[] = {"getent", "--", database, key, nullptr};
	posix_spawn_file_actions_t actions;
	pid_t pid;

	if (posix_spawn_file_actions_init(&actions))
		return -1;
	if (posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO) ||
	    posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1) ||
	    posix_spawn(&pid, GETENT, &actions, nullptr, (char *const *)argv, environ))
		pid = -1;
	posix_spawn_file_actions_destroy(&actions);
	return pid;
}

static char *read_output(int fd)
{
	char chunk[4096], *text = nullptr;
	size_t size;
	FILE *f = open_memstream(&text, &size);
	ssize_t n;

	if (!f)
		return nullptr;
	while ((n = TEMP_FAILURE_RETRY(read(fd, chunk, sizeof(chunk)))) > 0)
		fwrite(chunk, 1, (size_t)n, f);
	fclose(f);
	return text;
}

/* The exit status is not used, because the program may ignore SIGCHLD. */
static char *run_getent(const char *database, const char *key)
{
	char *output;
	int ends[2];
	pid_t pid;

	if (pipe2(ends, O_CLOEXEC) < 0)
		return nullptr;
	pid = start_getent(database, key, ends[1]);
	close(ends[1]);
	output = pid < 0 ? nullptr : read_output(ends[0]);
	close(ends[0]);
	if (pid > 0)
		TEMP_FAILURE_RETRY(waitpid(pid, nullptr, 0));
	return output;
}

char *getent_query(const char *database, const char *key)
{
	const uint64_t hash = fnv1a(fnv1a_bytes(FNV1A_START, database, strlen(database) + 1), key);
	char *output = *key ? cache_find(hash) : strdup("");

	if (!output && (output = run_getent(database, key)))
		cache_store(hash, output);
	return output;
}
