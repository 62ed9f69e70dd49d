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
constexpr size_t UNREAD_PER_USER = 256;

struct search {
	int entries; /* what remains of the limit */
	bool is_home;
	uid_t full_user;	    /* the last one that has been found at its limit */
	json_t *seen, *seen_before; /* sets of files */
	struct bytes new_pipes;	    /* an array of struct new_pipe */
};

struct new_pipe {
	struct pipe_file file;
	uid_t owner;
	bool is_created; /* by the application that has been asked */
	char path[STREAMS_NAME_MAX + 1];
};

#define each_new_pipe(n, array) \
	for (struct new_pipe *n = (void *)(array).data; (char *)n < (array).data + (array).len; n++)

/* ---- the creator of a pipe ---- */

static int open_new(const struct new_pipe *n)
{
	_close_ int file = pipe_path_open(0, n->path);

	return pipe_file_equals(pipe_file_of(file), n->file) ? take_fd(file) : -1;
}

/* The application's PID 1 may be slow to answer, so this runs in a helper thread. `flags` is one of its processes. */
static ssize_t mark_created(struct pipe_call *c)
{
	_cleanup_(created_files_free_list) struct created_tmp_file_list created =
		created_files_query_list((const pid_t[]){c->flags, 0});

	each_new_pipe(n, c->data)
	{
		_close_ int file = json_object_get(created.paths, n->path) ? open_new(n) : -1;

		n->is_created = file >= 0 && created_file_is_listed(created.paths, n->path, file) &&
				!created_file_is_listed(created.found, n->path, file);
	}
	return 0;
}

static void note_creator(const struct new_pipe *n, const char *app)
{
	_close_ int file = open_new(n);
	struct named_pipe *p = named_pipe_find(n->file);

	if (file < 0 || (!p && named_pipes_count(n->owner, true) >= UNREAD_PER_USER))
		return;
	if (p && !strcmp(p->home, requests_node) && !p->is_inlet && !p->is_read && p->move == NAMED_SETTLED &&
	    !named_pipe_next(p, nullptr))
		named_pipe_free(p);
	named_pipe_note_unread(file, app);
}

static void on_answer(void *name, struct pipe_call *c)
{
	_free_ char *app = name;

	each_new_pipe(n, c->data) if (n->is_created && visitor_find(app)) note_creator(n, app);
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

/* Each question takes a thread and delays those of a migration, so a search asks each visitor only once. */
static void ask_visitors(const struct bytes *new_pipes)
{
	const struct visitor *v;

	LIST_FOREACH(v, &visitors, entry) {
		struct pipe_call call = {.run = mark_created, .flags = inner_process(v->app)};

		bytes_add(&call.data, new_pipes->data, new_pipes->len);
		pipe_job_start(-1, call, on_answer, must(strdup(v->app)));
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

static void note_new(int file, struct new_pipe n, struct search *s)
{
	_free_ char *key =
		must_format("%" PRIu64 " %" PRIu64 " %" PRIu64, n.file.device, n.file.inode, n.file.born);
	_free_ char *path = json_object_get(s->seen_before, key) ? nullptr : pipe_name(file);

	json_object_set_new(s->seen, key, json_true());
	if (path && snprintf(n.path, sizeof(n.path), "%s", path) < (int)sizeof(n.path))
		bytes_add(&s->new_pipes, &n, sizeof(n));
}

static void note(const struct dir_entry *e, struct search *s)
{
	_close_ int file = openat(e->dir, e->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	const struct pipe_file is = pipe_file_of(file);
	struct stat st;

	if (!named_pipe_find(is)) {
		if (!is.inode || fstat(file, &st) < 0)
			return;
		if (st.st_uid == s->full_user || named_pipes_count(st.st_uid, true) >= UNREAD_PER_USER) {
			s->full_user = st.st_uid;
			return;
		}
		note_new(file, (struct new_pipe){.file = is, .owner = st.st_uid}, s);
	}
	if (s->is_home)
		named_pipe_note_unread(file, "");
}

/* `path` ends with a slash. A large subdirectory must not use up the budget of the levels above it. */
static void search(DIR *dir, const char *path, int level, struct search *s)
{
	dir_each(e, dir) {
		if (--s->entries < 0)
			return;
		if (!level && e.type == DT_FIFO)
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
	struct search s = {.is_home = is_home, .full_user = (uid_t)-1, .seen_before = seen_before};

	s.seen = seen = json_object();
	for (size_t i = 0; i < ARRAY_SIZE(tops); i++) {
		s.entries = ENTRIES;
		for (int level = 0; level < DEPTH && s.entries > 0 && !path_is_remote(tops[i]); level++)
			search(opendir(tops[i]), tops[i], level, &s);
	}
	if (s.new_pipes.len)
		ask_visitors(&s.new_pipes);
	bytes_free(&s.new_pipes);
}
