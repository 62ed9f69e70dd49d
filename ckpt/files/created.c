// SPDX-License-Identifier: GPL-2.0
/* Queries the list of names that the application has created; see created.h. */
#include "ckpt/files/created.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/mman.h>
#include <unistd.h>

#include "ckpt/files/created_int.h"
#include "ckpt/proc/fds.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fdpass.h"
#include "userland/lib/util/json/json_fields.h"

#define ANSWER_MS 25000 /* PID 1 may have to wait for ssi-tmpwatch */

struct created_files_shared_state *created_shared;

bool created_file_is_listed(json_t *paths, const char *path, int fd)
{
	const char *listed = field_string(paths, path);
	char key[CREATED_KEY_SIZE];

	return listed && created_file_key_from_fd(key, fd) && strcmp(key, listed) == 0;
}

/* The first process is skipped, because it can be PID 1 of a nested namespace. */
static pid_t find_init(const pid_t *pids)
{
	pid_t pid = pids && *pids ? procfs_stat(*pids).parent : 0;

	while (pid > 0 && process_pid_in_own_namespace(pid) != 1)
		pid = procfs_stat(pid).parent;
	return pid;
}

static bool send_request(int sock, const int *fds, int n)
{
	return fdpass_send(sock, "", 1, fds, n, MSG_DONTWAIT) == 1;
}

/* json_loadfd() would read one byte per system call. */
json_t *created_files_read_json_memfd(int fd)
{
	off_t size = lseek(fd, 0, SEEK_END);
	_free_ char *text = size > 0 ? must(malloc((size_t)size)) : nullptr;

	return text && pread(fd, text, (size_t)size, 0) == size ? json_loadb(text, (size_t)size, 0, nullptr)
								: nullptr;
}

bool created_files_write_json_memfd(int fd, json_t *value)
{
	_free_ char *text = json_dumps(value, JSON_COMPACT);

	return text && write(fd, text, strlen(text)) == (ssize_t)strlen(text);
}

static json_t *ask(int sock)
{
	_close_ int answer = memfd_create("created", MFD_CLOEXEC), done = -1;
	int ends[2], n;
	bool sent;

	if (answer < 0 || pipe2(ends, O_CLOEXEC) < 0)
		return nullptr;
	done = ends[0];
	sent = send_request(sock, (int[]){answer, ends[1]}, 2);
	close(ends[1]);
	do
		n = sent ? poll(&(struct pollfd){.fd = done}, 1, ANSWER_MS) : 0;
	while (n < 0 && errno == EINTR);
	return n > 0 ? created_files_read_json_memfd(answer) : nullptr;
}

/*
 * An event passes through the group, ssi-tmpwatch, the connection and PID 1. Each stage shows the event before
 * the previous one stops showing it, so the stages are tested in that order.
 */
static bool is_known_empty(const struct created_files_shared_state *s)
{
	struct pollfd stages[] = {{s->fanotify, POLLIN, 0}, {s->busy, POLLIN, 0}, {s->events, POLLIN, 0}};

	return poll(stages, ARRAY_SIZE(stages), 0) == 0 && s->empty && !s->lacks_mark;
}

struct created_tmp_file_list created_files_query_list(const pid_t *pids)
{
	struct created_tmp_file_list c = {.since_ns = INT64_MAX, .incomplete = true};
	_close_ int sock = -1;
	json_t *answer;

	if (created_shared && is_known_empty(created_shared))
		return (struct created_tmp_file_list){.since_ns = created_shared->since_ns};
	if (!created_shared)
		sock = fds_dup_from_process(
			&(struct ckpt_process_fd){.pid = find_init(pids), .fd = CREATED_REQUEST_FD});
	answer = ask(created_shared ? CREATED_REQUEST_FD : sock);
	if (answer)
		c = (struct created_tmp_file_list){field_int(answer, "since"),
						   json_incref(json_object_get(answer, "paths")),
						   field_true(answer, "incomplete"),
						   field_int(answer, "set_back"),
						   json_incref(json_object_get(answer, "earlier")),
						   json_incref(json_object_get(answer, "found")),
						   json_incref(json_object_get(answer, "of_unit"))};
	json_decref(answer);
	return c;
}

void created_files_free_list(struct created_tmp_file_list *c)
{
	json_decref(c->paths);
	json_decref(c->earlier);
	json_decref(c->found);
	json_decref(c->of_unit);
}

bool created_file_is_of_unit(const struct created_tmp_file_list *c, const char *path)
{
	json_t *place;
	size_t i;

	json_array_foreach(c->of_unit, i, place)
	{
		const size_t len = json_string_length(place);

		if (len && !strncmp(path, json_string_value(place), len) && (!path[len] || path[len] == '/'))
			return true;
	}
	return false;
}

static bool send_paths(int sock, json_t *paths)
{
	_close_ int list = memfd_create("created", MFD_CLOEXEC);

	return list >= 0 && created_files_write_json_memfd(list, paths) && send_request(sock, &list, 1);
}

void created_files_add_paths(json_t *paths)
{
	if (created_shared && json_array_size(paths))
		send_paths(CREATED_REQUEST_FD, paths);
}

bool created_files_add_paths_through(pid_t init, json_t *paths)
{
	_close_ int sock =
		fds_dup_from_process(&(struct ckpt_process_fd){.pid = init, .fd = CREATED_REQUEST_FD});

	return send_paths(sock, paths);
}

void created_files_watch_cover(const char *path)
{
	if (created_shared && fanotify_mark(created_shared->fanotify, FAN_MARK_ADD | FAN_MARK_FILESYSTEM,
					    CREATED_EVENTS, AT_FDCWD, path) < 0)
		created_shared->lacks_mark = true;
}

const char *created_files_get_app_name(void)
{
	return created_shared ? created_shared->app : "";
}
