// SPDX-License-Identifier: GPL-2.0
/* Runs `ssi-run --job` for a job template. */
#include "drmaa_int.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/safe_path.h"

/* The child's fds. ssi-run --queued replaces stderr with FD_ERROR once the job is in the queue. */
enum { FD_INPUT, FD_OUTPUT, FD_REPORT, FD_ERROR, FD_DIRECTORY, FDS };

struct spawn {
	json_t *attributes;
	const char *id;
	int index;
	struct diagnosis d;
	int fds[FDS];
	char *dir; /* the working directory */
};

/* ---- Files ---- */

static const char *after(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) ? nullptr : text + strlen(prefix);
}

/* Replaces the placeholders. Relative paths are later resolved in the working directory. */
static char *expand(const struct spawn *s, const char *path)
{
	const char *rest;
	char *text = nullptr;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	if (!f)
		return nullptr;
	for (; *path; path = rest) {
		if ((rest = after(path, DRMAA_PLACEHOLDER_INCR))) {
			fprintf(f, "%d", s->index);
		} else if ((rest = after(path, DRMAA_PLACEHOLDER_HD))) {
			fprintf(f, "%s/", getenv("HOME") ?: "/root");
		} else if ((rest = after(path, DRMAA_PLACEHOLDER_WD))) {
			fputs("./", f);
		} else {
			fputc(*path, f);
			rest = path + 1;
		}
	}
	fclose(f);
	return text;
}

/* Moves the fd out of the range of the child's fds, so that assigning them cannot overwrite it. */
static int keep_fd(struct spawn *s, int which, int fd, const char *what)
{
	_close_ int owned = fd;

	s->fds[which] = owned < 0 ? -1 : fcntl(owned, F_DUPFD_CLOEXEC, FDS);
	return s->fds[which] < 0 ? fail(s->d, DRMAA_ERRNO_INVALID_ATTRIBUTE_VALUE, "cannot open %s: %m", what)
				 : 0;
}

/*
 * Root opens the files of a job that may run as another user, so no user's symlink is followed. For output, a
 * directory stands for the file ID.SUFFIX in it. Returns like open().
 */
static int open_safely(const struct spawn *s, char *path, const char *suffix)
{
	int flags = O_CLOEXEC | O_NOCTTY | O_NOFOLLOW | (suffix ? O_WRONLY | O_CREAT | O_APPEND : O_RDONLY);
	_close_ int dir = suffix ? safe_path_open(path, false) : -1;
	char *slash = strrchr(path, '/'), name[NAME_MAX + 1];

	if (dir >= 0) {
		snprintf(name, sizeof(name), "%s.%s", s->id, suffix);
		return openat(dir, name, flags, 0666);
	}
	*slash = '\0';
	dir = safe_path_open(*path ? path : "/", false);
	*slash = '/';
	if (dir >= 0)
		return openat(dir, slash + 1, flags, 0666);
	errno = -dir;
	return -1;
}

/* The attribute has the form [HOST]:PATH. */
static int open_file(struct spawn *s, int which, const char *attribute, const char *suffix)
{
	const char *value = field_text(s->attributes, attribute), *colon = value + strcspn(value, ":/");
	_free_ char *path = expand(s, *colon == ':' ? colon + 1 : value);
	_free_ char *full = nullptr;
	int fd;

	if (!path || asprintf(&full, "%s%s%s", *path == '/' ? "" : s->dir, *path == '/' ? "" : "/", path) < 0)
		return fail_memory(s->d);
	if (*path)
		return keep_fd(s, which, open_safely(s, full, suffix), path);
	fd = suffix ? fcntl(which == FD_OUTPUT ? 1 : 2, F_DUPFD_CLOEXEC, 0) : -1;
	return keep_fd(s, which, fd >= 0 ? fd : open("/dev/null", O_RDWR | O_CLOEXEC), "/dev/null");
}

static int open_directory(struct spawn *s)
{
	int fd;

	s->dir = expand(s, field_text(s->attributes, DRMAA_WD));
	if (!s->dir)
		return fail_memory(s->d);
	fd = safe_path_open(s->dir, false);
	errno = fd < 0 ? -fd : 0;
	return keep_fd(s, FD_DIRECTORY, fd, s->dir);
}

static int open_files(struct spawn *s)
{
	int err = open_directory(s);

	err = err ?: open_file(s, FD_INPUT, DRMAA_INPUT_PATH, nullptr);
	err = err ?: open_file(s, FD_OUTPUT, DRMAA_OUTPUT_PATH, "out");
	if (err || strcmp(field_text(s->attributes, DRMAA_JOIN_FILES), "y"))
		return err ?: open_file(s, FD_ERROR, DRMAA_ERROR_PATH, "err");
	return keep_fd(s, FD_ERROR, fcntl(s->fds[FD_OUTPUT], F_DUPFD_CLOEXEC, 0), "the output file");
}

/* ---- Arguments and environment ---- */

static void add_word(json_t *words, const char *word)
{
	json_array_append_new(words, json_string_nocheck(word));
}

/* Joins each value to its option, so that ssi-run cannot mistake a word for the command. */
static int add_native(const struct spawn *s, json_t *words)
{
	_free_ char *copy = strdup(field_text(s->attributes, DRMAA_NATIVE_SPECIFICATION));
	char *rest, *next;

	if (!copy)
		return fail_memory(s->d);
	for (char *word = strtok_r(copy, " \t\n", &rest); word; word = next) {
		if (!after(word, "--") || !word[2])
			return fail(
				s->d, DRMAA_ERRNO_INVALID_ATTRIBUTE_VALUE,
				"the native specification has '%s'; use options of ssi-run, such as --cpus 4",
				word);
		next = strtok_r(nullptr, " \t\n", &rest);
		if (next && *next != '-') {
			char *end = word + strlen(word);

			*end = '=';
			memmove(end + 1, next, strlen(next) + 1);
			next = strtok_r(nullptr, " \t\n", &rest);
		}
		add_word(words, word);
	}
	return 0;
}

static int add_arguments(const struct spawn *s, json_t *words)
{
	int err;

	add_word(words, "ssi-run");
	add_word(words, "--job");
	add_word(words, "--queued");
	err = add_native(s, words);
	json_array_append_new(words, json_sprintf("--name=%s", s->id));
	add_word(words, "--");
	add_word(words, field_text(s->attributes, DRMAA_REMOTE_COMMAND));
	json_array_extend(words, json_object_get(s->attributes, DRMAA_V_ARGV));
	return err;
}

/* The job keeps the last value of each variable (run/app/start/start_record.h). */
static void add_environment(const struct spawn *s, json_t *words)
{
	for (char **variable = environ; variable && *variable; variable++)
		add_word(words, *variable);
	json_array_extend(words, json_object_get(s->attributes, DRMAA_V_ENV));
	if (s->index)
		json_array_append_new(words, json_sprintf("SSI_TASK_ID=%d", s->index));
}

/* The strings are borrowed. */
static char **vector_of(json_t *words)
{
	char **vector = calloc(json_array_size(words) + 1, sizeof(*vector));

	for (size_t i = 0; vector && i < json_array_size(words); i++)
		vector[i] = (char *)json_string_value(json_array_get(words, i));
	return vector;
}

/* ---- The process ---- */

/* The job gets its own session and default signal handling, because it outlives the caller. */
static int start(const struct spawn *s, json_t *arguments, json_t *environment, pid_t *pid)
{
	_free_ char **argv = vector_of(arguments);
	_free_ char **envp = vector_of(environment);
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attr;
	sigset_t all, none;
	int err;

	sigfillset(&all);
	sigemptyset(&none);
	posix_spawnattr_init(&attr);
	posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK);
	posix_spawnattr_setsigdefault(&attr, &all);
	posix_spawnattr_setsigmask(&attr, &none);
	posix_spawn_file_actions_init(&actions);
	err = argv && envp ? posix_spawn_file_actions_addfchdir_np(&actions, s->fds[FD_DIRECTORY]) : ENOMEM;
	for (int i = 0; i < FD_DIRECTORY; i++)
		err = err ?: posix_spawn_file_actions_adddup2(&actions, s->fds[i], i);
	err = err ?: posix_spawn_file_actions_addclosefrom_np(&actions, FD_DIRECTORY);
	err = err ?: posix_spawnp(pid, argv[0], &actions, &attr, argv, envp);
	posix_spawn_file_actions_destroy(&actions);
	posix_spawnattr_destroy(&attr);
	return err ? fail(s->d, DRMAA_ERRNO_INTERNAL_ERROR, "cannot run ssi-run: %s", strerror(err)) : 0;
}

/* ssi-run writes a NUL once the job is in the queue. Anything before that is its error message. */
static int await_queued(const struct spawn *s, int report, pid_t pid)
{
	char text[DRMAA_ERROR_STRING_BUFFER] = "", c;
	size_t len = 0;

	while (TEMP_FAILURE_RETRY(read(report, &c, 1)) == 1) {
		if (!c)
			return 0;
		if (len < sizeof(text) - 1)
			text[len++] = c == '\n' ? ' ' : c;
	}
	TEMP_FAILURE_RETRY(waitpid(pid, nullptr, 0));
	return fail(s->d, DRMAA_ERRNO_DENIED_BY_DRM, "%s", *text ? text : "ssi-run exited without a message");
}

int spawn_job(json_t *attributes, const char *id, int index, pid_t *pid, struct diagnosis d)
{
	struct spawn s = {attributes, id, index, d, {-1, -1, -1, -1, -1}};
	json_t *arguments = json_array(), *environment = json_array();
	int report[2] = {-1, -1};
	int err = keep_fd(&s, FD_REPORT, pipe2(report, O_CLOEXEC) < 0 ? -1 : report[1], "a pipe");

	err = err ?: add_arguments(&s, arguments) ?: open_files(&s);
	add_environment(&s, environment);
	err = err ?: start(&s, arguments, environment, pid);
	for (int i = 0; i < FDS; i++)
		close_fd(&s.fds[i]);
	err = err ?: await_queued(&s, report[0], *pid);
	close_fd(&report[0]);
	free(s.dir);
	json_decref(arguments);
	json_decref(environment);
	return err;
}
