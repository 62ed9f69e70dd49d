// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/pipe/named_pipe.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "ckpt/images/images.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fnv.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/names/covers.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/pipe/pipe_io.h"
#include "userland/streams/unix/pipe/session.h"

constexpr size_t PIPES_PER_USER = 2048; /* each one adds to the work of all migrations of its home */

struct named_pipes named_pipes = LIST_HEAD_INITIALIZER(named_pipes);
static struct map by_inode;

uint64_t named_pipe_new_id(const struct named_pipe *p)
{
	return fnv1a_bytes(FNV1A_START ^ requests_instance, &p->file, sizeof(p->file)) >> 1 | 1;
}

static uid_t owner_of(int file)
{
	struct statx st = {};

	statx(file, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_UID, &st);
	return st.stx_uid;
}

size_t named_pipes_count(uid_t owner, bool only_unread)
{
	const struct named_pipe *p;
	size_t n = 0;

	LIST_FOREACH(p, &named_pipes, entry)
		n += p->owner == owner && !p->is_inlet && !p->is_gone && !(only_unread && p->is_read);
	return n;
}

struct named_pipe *named_pipe_new(int file, const char *path, const char *home, const char *app, pid_t pid)
{
	struct named_pipe *p = must(malloc(sizeof(*p)));

	*p = (struct named_pipe){.by_inode.of = p,
				 .file = pipe_file_of(file),
				 .owner = owner_of(file),
				 .needed_ms = loop_now(),
				 .retained.fd = -1,
				 .fd = -1,
				 .watch = -1};
	snprintf(p->path, sizeof(p->path), "%s", path);
	snprintf(p->home, sizeof(p->home), "%s", home);
	memcpy(p->node, requests_node, sizeof(p->node));
	if (pipe_path_leads_to(0, path, p->file))
		pid = 0;
	else
		snprintf(p->view, sizeof(p->view), "%s", app);
	p->is_gone = !pipe_path_leads_to(pid, path, p->file);
	p->is_offered = !p->is_gone && (!pid || pipe_path_is_covered(pid, path)) &&
			pipe_path_can_be_offered(path, app);
	p->modes = pipe_path_modes(pid, path);
	map_add(&by_inode, &p->by_inode, p->file.inode);
	LIST_INSERT_HEAD(&named_pipes, p, entry);
	return p;
}

/* CRIU waits on a named pipe for its first image. In a namespace of its own, the program could make up any path. */
struct named_pipe *named_pipe_discover(int file, const char *app)
{
	const struct pipe_file is = pipe_file_of(file);
	struct named_pipe *p = named_pipe_find(is);
	_free_ char *path = p || !is.inode ? nullptr : pipe_name(file);
	json_auto_t *utf8 = path ? json_string(path) : nullptr;

	if (!utf8 || !strcmp(basename(path), CKPT_FIRST) || !pipe_path_can_be_offered(path, app) ||
	    named_pipes_count(owner_of(file), false) >= PIPES_PER_USER)
		return p;
	p = named_pipe_new(file, path, away_app_home_of(app), app, *app ? call_process(app) : 0);
	if (!p->is_offered)
		named_pipe_free(take_ptr(p));
	return p;
}

/* A pipe in a data directory migrates with that. */
struct named_pipe *named_pipe_note_unread(int file, const char *app)
{
	struct named_pipe *p = named_pipe_discover(file, app);

	if (!p || p->id || p->is_inlet || strcmp(p->home, away_app_home_of(app)) ||
	    data_dirs_are_here(p->path))
		return p;
	p->id = named_pipe_new_id(p);
	p->needed_ms = loop_now();
	snprintf(p->reader, sizeof(p->reader), "%s", strcmp(p->home, requests_node) ? app : "");
	memcpy(p->node, requests_node, sizeof(p->node));
	return p;
}

void named_pipe_free(struct named_pipe *p)
{
	retained_end(p);
	inlet_close(p);
	map_remove(&by_inode, &p->by_inode);
	LIST_REMOVE(p, entry);
	json_decref(p->modes);
	bytes_free(&p->unread);
	free(p);
}

struct named_pipe *named_pipe_find(struct pipe_file file)
{
	const struct map_entry *e = map_find(&by_inode, file.inode);

	while (e && !pipe_file_equals(((struct named_pipe *)e->of)->file, file))
		e = map_next(e);
	return e ? e->of : nullptr;
}

struct endpoint *named_pipe_next(const struct named_pipe *p, const struct endpoint *after)
{
	struct endpoint *h = endpoint_next_with_inode((uint32_t)p->file.inode, after);

	while (h && h->named != p)
		h = endpoint_next_with_inode((uint32_t)p->file.inode, h);
	return h;
}

pid_t named_pipe_viewer(const struct named_pipe *p)
{
	return *p->view ? call_process(p->view) ?: covers_viewer(p->file.device) ?: -1 : 0;
}

/* No descriptor is kept for this purpose, because it would keep the file system busy. */
int named_pipe_open(const struct named_pipe *p)
{
	const struct endpoint *h = named_pipe_next(p, nullptr);
	_close_ int file = p->fd >= 0 ? pipe_path(p->fd)
			   : h	      ? pipe_path(h->watch.fd)
				      : pipe_path_open(named_pipe_viewer(p), p->path);

	return pipe_file_equals(pipe_file_of(file), p->file) ? take_fd(file) : -ENOENT;
}

static void check_path(struct named_pipe *p, struct pipe_dir *dir)
{
	const pid_t pid = named_pipe_viewer(p);
	const bool was_gone = p->is_gone;
	json_auto_t *modes = nullptr;

	if (p->has_lost_cover || path_is_remote(p->path))
		return;
	modes = pipe_path_examine(dir, pid, p->path, p->file);
	p->is_gone = !modes;
	p->is_removed = p->is_gone &&
			(p->is_removed || (!was_gone && !p->is_inlet && !pid && p->move == NAMED_SETTLED));
	if (p->is_gone || p->is_inlet)
		return;
	json_decref(p->modes);
	p->modes = json_incref(modes);
}

void named_pipe_check_path(struct named_pipe *p)
{
	_cleanup_(pipe_dir_close) struct pipe_dir dir = {};

	check_path(p, &dir);
}

void named_pipes_check_paths(void)
{
	_cleanup_(pipe_dir_close) struct pipe_dir dir = {};
	struct named_pipe *p;

	LIST_FOREACH(p, &named_pipes, entry)
		check_path(p, &dir);
}

void named_pipe_run(const struct named_pipe *p, ssize_t (*run)(struct pipe_call *c), struct pipe_call call)
{
	const int end = MAX(p->fd, p->retained.fd);
	_close_ int file = end < 0 ? named_pipe_open(p) : fcntl(end, F_DUPFD_CLOEXEC, 0);

	call.run = run;
	pipe_job_run(file, &call);
	bytes_free(&call.data);
}

void named_pipe_add_data(struct named_pipe *p, ssize_t (*run)(struct pipe_call *c), struct bytes data)
{
	_close_ int file = named_pipe_open(p);
	const size_t before = pipe_size(file);
	size_t after;

	named_pipe_run(p, run, (struct pipe_call){.data = data});
	after = pipe_size(file);
	if (!before || after <= before)
		return;
	p->own_size = p->enlarged_size == before ? p->own_size : before;
	p->enlarged_size = after;
}

/* Without a reader, opening the pipe would admit a waiting writer. The size ends with the last descriptor anyway. */
void named_pipe_shrink(struct named_pipe *p)
{
	_close_ int file = p->enlarged_size ? named_pipe_open(p) : -1;

	if (file < 0 || !pipe_has_reader(file) || pipe_shrink(file, p->enlarged_size, p->own_size))
		p->own_size = p->enlarged_size = 0;
}

/* ---- descriptions ---- */

json_t *named_pipe_describe(const struct named_pipe *p)
{
	return json_pack("{sI sb sb sb ss ss sO*}", "id", (json_int_t)p->id, "read", p->is_read, "reopens",
			 p->reopens, "removed", p->is_removed, "app", p->reader, "node", p->node, "modes",
			 p->modes);
}

void named_pipe_follow(struct named_pipe *p, json_t *description)
{
	json_t *modes = json_object_get(description, "modes");
	_close_ int file = json_equal(modes, p->modes) ? -1 : named_pipe_open(p);

	if (file >= 0)
		pipe_path_set_mode(file, modes);
	json_decref(p->modes);
	p->modes = json_incref(modes);
	p->id = (uint64_t)field_int(description, "id");
	p->is_read = field_true(description, "read");
	p->reopens = field_true(description, "reopens");
	p->needed_ms = loop_now();
	snprintf(p->reader, sizeof(p->reader), "%s", field_text(description, "app"));
	snprintf(p->node, sizeof(p->node), "%s", field_text(description, "node"));
}

struct named_pipe *named_pipe_provide(const char *path, const char *home, json_t *description,
				      const char *app, pid_t pid)
{
	bool is_new = false;
	_close_ int file = strlen(path) > STREAMS_NAME_MAX
				   ? -1
				   : pipe_path_make(pid && !pipe_path_is_nodes(pid, path) ? pid : 0, path,
						    json_object_get(description, "modes"),
						    field_text(description, "app"), &is_new);
	struct named_pipe *p = named_pipe_find(pipe_file_of(file));

	if (p && p->has_lost_cover) /* an arriving application has kept the cover in existence */
		p->has_lost_cover = p->is_gone = false;
	if (p && !strcmp(p->home, home))
		return p;
	if (file < 0 ||
	    (p && (p->fd >= 0 || p->is_read || p->move != NAMED_SETTLED || named_pipe_next(p, nullptr))) ||
	    (!is_new && pipe_has_reader(file)))
		return nullptr;
	if (p)
		named_pipe_free(p);
	p = named_pipe_new(file, path, home, app, pid);
	p->owns_file = is_new;
	return p;
}

struct named_pipe *named_pipe_replace(struct named_pipe *p, json_t *description, const char *app, pid_t pid)
{
	struct named_pipe *next;

	pipe_path_remove(*p->view ? pid : 0, p->path, p->file);
	next = named_pipe_provide(p->path, p->home, description, app, pid);
	if (!next || next->id)
		return nullptr;
	p->is_gone = true;
	next->owns_file = p->owns_file;
	next->is_inlet = true;
	named_pipe_follow(next, description);
	return next;
}

bool named_pipe_is_nodes_own(pid_t pid, const char *path, const char *home)
{
	_close_ int file = strcmp(home, requests_node) ? pipe_path_open(pid, path) : -1;
	const struct named_pipe *p = named_pipe_find(pipe_file_of(file));

	return p && p->id && !strcmp(p->home, requests_node);
}

bool named_pipe_belongs_to(const char *home, const struct streams_name *name)
{
	_free_ char *path = name_as_text(name);
	_close_ int file = pipe_path_open(0, path);
	const struct named_pipe *p = named_pipe_find(pipe_file_of(file));

	return p && !strcmp(p->home, home);
}
