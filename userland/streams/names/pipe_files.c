// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/pipe_files.h"

#include <inttypes.h>
#include <sys/stat.h>

#include "ckpt/files/created.h"
#include "ckpt/proc/fds.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/text/format.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/visitors.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/pipe/named_pipe.h"
#include "userland/streams/unix/pipe/pipe_io.h"

constexpr int DEPTH = 3;
constexpr int ENTRIES = 2048; /* for each of the three directories */
constexpr int PIPES = 256;

struct search {
	int entries, pipes; /* what remains of the two limits */
	bool is_home;
	json_t *seen, *seen_before; /* sets of files */
};

struct question {
	char app[STREAMS_APP_MAX];
	int file;
};

/* ---- the creator of a pipe ---- */

/* The application's PID 1 may be slow to answer, so this runs in a helper thread. `flags` is one of its processes. */
static ssize_t is_created_by(struct pipe_call *c)
{
	_cleanup_(created_files_free_list) struct created_tmp_file_list created =
		created_files_query_list((const pid_t[]){c->flags, 0});
	_free_ char *path = pipe_name(c->fd);

	return path && created_file_is_listed(created.paths, path, c->fd) &&
	       !created_file_is_listed(created.found, path, c->fd);
}

static void on_answer(void *question, struct pipe_call *c)
{
	_free_ struct question *q = question;
	_close_ int file = q->file;
	struct named_pipe *p = named_pipe_find(pipe_file_of(file));

	if (c->result <= 0 || !visitor_find(q->app))
		return;
	if (p && !strcmp(p->home, requests_node) && !p->is_inlet && !p->is_read && p->move == NAMED_SETTLED &&
	    !named_pipe_next(p, nullptr))
		named_pipe_free(p);
	named_pipe_note_unread(file, q->app);
}

/* Return a process below the application's PID 1, or 0. */
static pid_t inner_process(const char *app)
{
	_cleanup_(close_file) FILE *pids = app_open_processes(app);

	for (int pid; pids && fscanf(pids, "%d", &pid) == 1;) {
		const pid_t inner = process_pid_in_own_namespace(pid);

		if (inner > 1 && inner != pid)
			return pid;
	}
	return 0;
}

static void ask_visitors(int file)
{
	const struct visitor *v;

	LIST_FOREACH(v, &visitors, entry) {
		struct question *q = must(malloc(sizeof(*q)));

		memcpy(q->app, v->app, sizeof(q->app));
		q->file = fcntl(file, F_DUPFD_CLOEXEC, 0);
		pipe_job_start(file, (struct pipe_call){.run = is_created_by, .flags = inner_process(v->app)},
			       on_answer, q);
	}
}

/* ---- the search ---- */

/* A migration leaves copies of a data directory under these names. systemd gives the last kind to a single service. */
static bool is_private(const char *name)
{
	return strstr(name, ".netssi") || strstr(name, ".moved") || strstr(name, ".before") ||
	       strstr(name, "systemd-private-");
}

static bool is_mount(const struct dir_entry *e)
{
	struct statx st;

	return statx(e->dir, e->name, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC, 0, &st) <
		       0 ||
	       st.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

static void note(const struct dir_entry *e, struct search *s)
{
	_close_ int file = openat(e->dir, e->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	const struct pipe_file is = pipe_file_of(file);
	_free_ char *key = must_format("%" PRIu64 " %" PRIu64 " %" PRIu64, is.device, is.inode, is.born);

	json_object_set_new(s->seen, key, json_true());
	if (!json_object_get(s->seen_before, key) && !named_pipe_find(is))
		ask_visitors(file);
	if (s->is_home)
		named_pipe_note_unread(file, "");
}

/* `path` ends with a slash. A large subdirectory must not use up the budget of the levels above it. */
static void search(DIR *dir, const char *path, int level, struct search *s)
{
	dir_each(e, dir) {
		if (--s->entries < 0)
			return;
		if (!level && e.type == DT_FIFO && s->pipes-- > 0)
			note(&e, s);
		if (!level || e.type != DT_DIR || is_private(e.name))
			continue;
		_free_ char *below = must_format("%s%s/", path, e.name);

		if (!node_names_has(below) && !path_is_remote(below) && !is_mount(&e))
			search(dir_open_at(e.dir, e.name), below, level - 1, s);
	}
}

void pipe_files_search(bool is_home)
{
	static const char *const tops[] = {"/run/", "/tmp/", "/var/tmp/"};
	static json_t *seen;
	json_auto_t *seen_before = seen;

	seen = json_object();
	for (size_t i = 0; i < ARRAY_SIZE(tops); i++) {
		struct search s = {ENTRIES, PIPES, is_home, seen, seen_before};

		for (int level = 0; level < DEPTH && s.entries > 0 && !path_is_remote(tops[i]); level++)
			search(opendir(tops[i]), tops[i], level, &s);
	}
}
