// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/pipes.h"

#include <errno.h>
#include <string.h>

#include "ckpt/files/runfiles.h"
#include "userland/lib/bpf/inspect/unix_events.h"
#include "userland/lib/proto/relay/socket_names.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/cpu_budget.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/system/write_all.h"
#include "userland/lib/util/text/format.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/names.h"
#include "userland/streams/names/covers.h"
#include "userland/streams/names/pipe_files.h"
#include "userland/streams/names/pipe_readers.h"
#include "userland/streams/names/view.h"
#include "userland/streams/names/visitors.h"
#include "userland/streams/requests.h"
#include "userland/streams/supervisor.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/listen/mount_points.h"
#include "userland/streams/unix/pipe/named_pipe.h"
#include "userland/streams/unix/pipe/session.h"

constexpr int64_t SCAN_MS = 250;
constexpr int64_t UNLISTED_MS = 5000; /* no list has the pipe of a reader that has just left its home */
constexpr int64_t BROUGHT_MS = 2000;
constexpr int64_t FIRST_SCAN_NS = 100'000'000;
constexpr int64_t SEARCH_MS = 1000; /* no event reports a renamed directory, and some kernels have none */
constexpr int64_t EVENT_MS = 4;
constexpr int64_t EVENT_AGAIN_MS = 64;
constexpr int64_t WRITER_MS = 5000; /* a writer that is older has been found by a scan */

static json_t *brought;		   /* {APP: {PATH: description}} from STREAMS_GIVE_HOME_PIPES */
static int64_t brought_ms;	   /* when a migration was last in progress */
static int64_t scan_ms, search_ms; /* when the readers and the files are next searched for */

/* ---- this node's lists ---- */

static bool is_listed(const struct named_pipe *p)
{
	return p->id && p->is_offered && !p->is_inlet && (!p->is_gone || p->is_removed);
}

static int rank(json_t *description)
{
	return !description			    ? 0
	       : field_true(description, "removed") ? 1
						    : 2 + field_true(description, "read");
}

static void want(json_t *wanted, const char *path, json_t *description)
{
	if (rank(description) > rank(json_object_get(wanted, path)))
		json_object_set(wanted, path, description);
}

static void want_own(json_t *wanted, const struct named_pipe *p)
{
	json_auto_t *description = named_pipe_describe(p);

	want(wanted, p->path, description);
}

/* Return an upper bound for the length of the pipe's entry in a list. */
static size_t listed_size(const struct named_pipe *p)
{
	constexpr size_t FIXED = 112;
	constexpr size_t MODE = 30;

	return FIXED + strlen(p->path) + strlen(p->reader) + strlen(p->node) +
	       MODE * json_array_size(p->modes);
}

/* A list that is too long is omitted with all its sockets. The pipes that have a reader come first. */
json_t *pipes_add_to_list(json_t *list, const char *app)
{
	json_auto_t *pipes = json_object();
	json_t *copy = json_copy(list);
	const struct named_pipe *p;
	size_t size = 0;

	for (int pass = 0; pass < 2; pass++)
		LIST_FOREACH(p, &named_pipes, entry)
			if (p->is_read == !pass && is_listed(p) &&
			    !strcmp(app ? p->reader : p->home, app ?: requests_node) &&
			    (size += listed_size(p)) <= SOCKET_NAMES_MAX * 2 / 3)
				want_own(pipes, p);
	if (json_object_size(pipes))
		json_object_set(copy, "pipes", pipes);
	return copy;
}

/* ---- the pipes of each home ---- */

/* The view may still place a reader that runs here on its last node. */
static void want_all(json_t *wanted, json_t *list)
{
	json_t *description;
	const char *path;

	json_object_foreach(json_object_get(list, "pipes"), path, description)
	{
		const struct app *reader = app_find(field_text(description, "app"));

		if (!field_equals(description, "node", requests_node) && !(reader && reader->here))
			want(wanted, path, description);
	}
}

static bool has_programs_here(const char *home)
{
	const struct visitor *v = LIST_FIRST(&visitors);

	while (v && strcmp(v->home, home))
		v = LIST_NEXT(v, entry);
	return v || !strcmp(home, requests_node);
}

/* Is an application of the home other than `besides` being migrated to this node? */
static bool expects_app(const char *home, const char *besides)
{
	json_t *is_arriving;
	const char *app;

	json_object_foreach(json_object_get(view_of(home), "local"), app, is_arriving)
	{
		if (json_is_true(is_arriving) && strcmp(app, besides) && !visitor_find(app))
			return true;
	}
	return false;
}

static bool visitor_may_open(const struct visitor *v, const char *home, const char *path, const char *reader)
{
	return !strcmp(v->home, home) && strcmp(v->app, reader) && !per_node_has_path(v->per_node, path);
}

static void want_brought(json_t *all)
{
	const char *app, *path;
	json_t *list, *description;

	if (supervisors_any())
		brought_ms = loop_now();
	else if (loop_now() > brought_ms + BROUGHT_MS)
		json_object_clear(brought);
	json_object_foreach(brought, app, list)
	{
		const char *home = away_app_home_of(app);
		json_auto_t *others = json_object();

		if (!app_find(app) || !app_find(app)->here)
			continue;
		if (!json_object_get(all, home))
			json_object_set_new(all, home, json_object());
		want_all(others, list);
		json_object_foreach(others, path,
				    description) if (!json_object_get(json_object_get(all, home), path))
			json_object_set(json_object_get(all, home), path, description);
	}
}

/* Return {HOME: {PATH: description}}. */
static json_t *list_wanted(void)
{
	json_t *all = json_object(), *view, *of_app;
	const struct named_pipe *p;
	const char *home, *app;

	json_object_foreach(view_all(), home, view)
	{
		if (has_programs_here(home) || expects_app(home, ""))
			json_object_set_new(all, home, json_object());
	}
	LIST_FOREACH(p, &named_pipes, entry)
		if (is_listed(p))
			want_own(json_object_get(all, p->home), p);
	json_object_foreach(view_all(), home, view)
	{
		want_all(json_object_get(all, home), json_object_get(view, "names"));
		json_object_foreach(json_object_get(view, "apps"), app, of_app)
			want_all(json_object_get(all, home), json_object_get(of_app, "names"));
	}
	want_brought(all);
	return all;
}

/* ---- the existing files ---- */

/* An endpoint that waits for a reader has no open end that could show the loss of the pipe. */
static void refuse_waiting(const struct named_pipe *p)
{
	named_pipe_each_endpoint(h, p) if (h->pipe == PIPE_READ && h->is_shut && endpoint_flows(h->state))
	{
		flow_in_close(&h->in);
		endpoint_due(h);
	}
}

static void forget(struct named_pipe *p)
{
	struct streams_name name;

	if (p->owns_file && streams_name(&name, p->path, strlen(p->path))) {
		pipe_path_remove(named_pipe_viewer(p), p->path, p->file);
		mount_points_vacate(&name);
	}
	named_pipe_free(p);
}

/* A program has removed the pipe and created another, which the writers of the first must not reach. */
static void replace(struct named_pipe *p, json_t *description)
{
	struct named_pipe *next = named_pipe_replace(p, description, p->view, named_pipe_viewer(p));

	p->is_read = false;
	if (next)
		inlet_update(next);
}

/* A writer that only waits in open() would wait for ever if the file were replaced. */
static bool may_have_write_end(const struct named_pipe *p)
{
	return p->fd >= 0 || named_pipe_next(p, nullptr) ||
	       loop_now() < MAX(p->written_ms, p->refuses_ms) + WRITER_MS;
}

/* A file that was this node's before it became an inlet stays, unless this node is the home. */
static void follow_removal(struct named_pipe *p, json_t *description)
{
	if (!p->is_inlet || p->is_gone || p->move != NAMED_SETTLED ||
	    p->id != (uint64_t)field_int(description, "id") ||
	    (!p->owns_file && strcmp(p->home, requests_node)))
		return;
	pipe_path_remove(named_pipe_viewer(p), p->path, p->file);
	p->is_gone = true;
}

/* Return true if no file must be created for the description. */
static bool follow(struct named_pipe *p, json_t *description)
{
	const bool is_same = p->id == (uint64_t)field_int(description, "id"),
		   is_read = field_true(description, "read");

	if (p->has_lost_cover)
		return false;
	if (p->is_gone) { /* as on one machine, a removed path stays removed */
		if (is_same && named_pipe_viewer(p) >= 0)
			p->needed_ms = loop_now();
		return is_same;
	}
	if (p->move != NAMED_SETTLED || (!p->is_inlet && (p->is_read || !is_read)))
		return true;
	if (!is_same && !pipe_path_same_owner(p->modes, json_object_get(description, "modes")))
		return true;
	if (!is_same && p->id && may_have_write_end(p) && runtime_file_strip_tmp_dir_prefix(p->path)) {
		replace(p, description);
		return true;
	}
	refuse_waiting(p);
	retained_end(p);
	p->is_inlet = true;
	named_pipe_follow(p, description);
	return true;
}

/* Other nodes keep their inlets while the pipe of an absent reader is listed. */
static bool is_needed(const struct named_pipe *p)
{
	return p->move != NAMED_SETTLED || named_pipe_next(p, nullptr) || p->retained.fd >= 0 ||
	       p->enlarged_size ||
	       (!p->is_inlet && !p->is_gone && (p->is_read || p->id) && has_programs_here(p->home) &&
		(view_of(p->home) || p->owns_file));
}

static char *key_of(const char *view, const char *path)
{
	return must_format("%s %s", view, path);
}

/* The application may have the path in its option --per-node, which is unknown until it arrives. */
static bool is_early_in_vain(struct named_pipe *p)
{
	const struct visitor *v;

	if (!p->is_early || expects_app(p->home, ""))
		return false;
	p->is_early = false;
	LIST_FOREACH(v, &visitors, entry)
		if (visitor_may_open(v, p->home, p->path, ""))
			return false;
	return p->is_inlet && has_programs_here(p->home) && !is_needed(p);
}

/* `taken` receives the keys of the paths that need no new file. */
static void update(struct named_pipe *p, json_t *wanted, json_t *taken)
{
	json_t *description = json_object_get(json_object_get(wanted, p->home), p->path);
	_free_ char *key = key_of(p->view, p->path);

	if (field_true(description, "removed"))
		follow_removal(p, take_ptr(description));
	if (description ? follow(p, description) : !p->is_gone)
		json_object_set_new(taken, key, json_true());
	if (p->move == NAMED_SETTLED && p->is_inlet)
		inlet_update(p);
	else if (!p->is_read && (p->is_gone || (p->move == NAMED_SETTLED && !p->reopens)))
		refuse_waiting(p);
}

/* ---- new inlets ---- */

/* A pipe without a reader takes over no file, because any pipe makes a writer wait. */
static bool exists(pid_t pid, const char *path)
{
	_close_ int file = pipe_path_open(pid, path);

	return file >= 0;
}

/* Return a process of `view` if a cover hides the path from it, or 0. `taken` remembers the directories without a cover. */
static pid_t covered_viewer(const char *view, const char *path, json_t *taken)
{
	_free_ char *key = must_format("%s %.*s", view, (int)(basename(path) - path), path);
	const pid_t pid = json_object_get(taken, key) ? 0 : call_process(view);

	if (pid && pipe_path_is_covered(pid, path))
		return pid;
	json_object_set_new(taken, key, json_true());
	return 0;
}

static void place(const char *home, const char *path, json_t *description, const char *view, json_t *taken)
{
	_free_ char *key = key_of(view, path);
	const pid_t pid = *view && !json_object_get(taken, key) ? covered_viewer(view, path, taken) : 0;
	struct named_pipe *p;

	if (json_object_get(taken, key) || (*view && !pid) ||
	    !pipe_path_can_be_offered(path, field_text(description, "app")))
		return;
	json_object_set_new(taken, key, json_true());
	if (!field_true(description, "read") && exists(pid, path))
		return;
	p = named_pipe_provide(path, home, description, view, pid);
	if (!p || p->id)
		return;
	p->is_inlet = true;
	p->is_early = !has_programs_here(home);
	named_pipe_follow(p, description);
	inlet_update(p);
}

/* A home may have hundreds of pipes without a reader, so their inlets are created before an arriving application is frozen. */
static void place_all(const char *home, json_t *wanted, json_t *taken)
{
	const struct visitor *v;
	json_t *description;
	const char *path;

	json_object_foreach(wanted, path, description)
	{
		const char *reader = field_text(description, "app");
		bool is_used = !strcmp(home, requests_node) ||
			       (!field_true(description, "read") && !has_programs_here(home) &&
				expects_app(home, reader));

		if (field_true(description, "removed"))
			continue;
		LIST_FOREACH(v, &visitors, entry) {
			if (!visitor_may_open(v, home, path, reader))
				continue;
			is_used = true;
			place(home, path, description, v->app, taken);
		}
		if (is_used)
			place(home, path, description, "", taken);
	}
}

void pipes_follow(void)
{
	json_auto_t *wanted = list_wanted(), *taken = json_object();
	const char *home;
	json_t *of_home;

	for (struct named_pipe *p = LIST_FIRST(&named_pipes), *next; p; p = next) {
		const bool is_in_vain = is_early_in_vain(p);

		update(p, wanted, taken); /* it may free another pipe */
		next = LIST_NEXT(p, entry);
		if (is_needed(p))
			p->needed_ms = loop_now();
		else if (is_in_vain || loop_now() > p->needed_ms + UNLISTED_MS)
			forget(p);
	}
	json_object_foreach(wanted, home, of_home) place_all(home, of_home, taken);
}

/* ---- migrations ---- */

void pipes_prepare(const char *app)
{
	struct named_pipe *p;

	pipe_readers_scan_app(app);
	if (!strcmp(away_app_home_of(app), requests_node))
		pipe_files_search(true);
	named_pipes_check_paths();
	LIST_FOREACH(p, &named_pipes, entry) {
		p->needed_ms = p->is_inlet || p->is_gone ? p->needed_ms : loop_now();
		p->is_taken &= strcmp(p->reader, app) != 0;
	}
}

int pipes_save_home(const char *app, int file)
{
	json_auto_t *pipes = json_object(), *wanted = nullptr;
	const char *home = away_app_home_of(app);
	const struct named_pipe *p;

	LIST_FOREACH(p, &named_pipes, entry)
		if (is_listed(p) && !p->is_gone && !strcmp(p->home, home))
			want_own(pipes, p);
	LIST_FOREACH(p, &named_pipes, entry) {
		if (!p->is_inlet || p->is_gone || strcmp(p->home, home))
			continue;
		wanted = wanted ?: list_wanted();
		if (json_object_get(json_object_get(wanted, home), p->path))
			want_own(pipes, p);
	}
	/* The application is frozen, and json_dumpfd() would write each token separately. */
	_free_ char *text = json_object_size(pipes) ? must(json_dumps(pipes, JSON_COMPACT)) : nullptr;

	return text ? write_all(file, text, strlen(text)) : 0;
}

int pipes_restore_home(const char *app, int file)
{
	json_t *pipes = json_load_file(fd_path(file).text, 0, nullptr);

	brought = brought ?: json_object();
	brought_ms = loop_now();
	return json_object_set_new(brought, app, json_pack("{so}", "pipes", pipes)) < 0 ? -EPROTO : 0;
}

void pipes_left(void)
{
	struct named_pipe *p;
	dev_t device = 0;
	bool is_lost = false;

	LIST_FOREACH(p, &named_pipes, entry) {
		if (!*p->view || !p->is_offered)
			continue;
		if (device != p->file.device)
			is_lost = !covers_viewer(device = p->file.device);
		if (is_lost && p->move == NAMED_SETTLED)
			p->has_lost_cover = p->is_gone = true;
	}
}

void pipes_ended(const char *app)
{
	struct named_pipe *p;

	LIST_FOREACH(p, &named_pipes, entry) {
		if (!app && p->owns_file && p->is_inlet)
			pipe_path_remove(named_pipe_viewer(p), p->path, p->file);
		if (!app || strcmp(p->reader, app) || p->move != NAMED_SETTLED)
			continue;
		refuse_waiting(p);
		retained_end(p);
		if (p->is_inlet) /* its read end would keep a checkpoint from being restored here */
			inlet_refuse(p);
		p->is_read = false;
		p->id = 0; /* its next run may continue with the same file on any node */
		names_changed();
	}
}

/* ---- scanning ---- */

/* Return true if a list has changed. */
static bool finish_scan(void)
{
	static json_t *known;
	json_auto_t *old = known;
	struct named_pipe *p;

	if (json_object_size(view_all()) && loop_now() >= search_ms) {
		pipe_files_search(view_of(requests_node));
		search_ms = loop_now() + SEARCH_MS;
	}
	known = json_array();
	named_pipes_check_paths();
	LIST_FOREACH(p, &named_pipes, entry) {
		named_pipe_shrink(p);
		if (is_listed(p))
			json_array_append_new(known, named_pipe_describe(p));
	}
	pipes_follow();
	return !json_equal(known, old);
}

/* Before a migration, pipes_prepare() has done this. A scan that takes too long continues in pipes_turn(). */
void pipes_note_view(void)
{
	static bool was_home;
	const bool is_first = !was_home && view_of(requests_node);
	const int64_t until = clock_read_ns(CLOCK_THREAD_CPUTIME_ID) + FIRST_SCAN_NS;

	was_home = view_of(requests_node);
	if (!is_first || supervisors_any())
		return;
	pipe_readers_cancel();
	while (!pipe_readers_step() && clock_read_ns(CLOCK_THREAD_CPUTIME_ID) < until)
		;
	pipe_files_search(true);
}

/* An event precedes its change, so the files are searched twice. Return the time of the next call. */
static int64_t follow_events(int64_t now_ms)
{
	static int64_t earliest_ms, due_ms = INT64_MAX;
	static uint64_t searched; /* the number of events before the last search */
	const uint64_t events = unix_events_count_pipes();

	if (events != searched)
		due_ms = MIN(due_ms, now_ms + EVENT_MS);
	if (now_ms >= MAX(due_ms, earliest_ms)) {
		const int64_t began = cpu_budget_begin();

		search_ms = 0;
		if (finish_scan())
			names_changed();
		due_ms = events != searched ? now_ms + EVENT_AGAIN_MS : INT64_MAX;
		searched = events;
		earliest_ms = cpu_budget_charge(earliest_ms, now_ms, began);
	}
	return MAX(due_ms, earliest_ms);
}

/* Return the time of the next call. */
static int64_t scan_if_due(int64_t now_ms)
{
	static int64_t earliest_ms;
	int64_t began;

	if (now_ms < scan_ms)
		return scan_ms;
	began = cpu_budget_begin();
	if (!json_object_size(view_all()) || pipe_readers_step()) {
		if (finish_scan())
			names_changed();
		scan_ms = now_ms + SCAN_MS;
	}
	earliest_ms = cpu_budget_charge(earliest_ms, now_ms, began);
	if (scan_ms > now_ms)
		scan_ms = MAX(scan_ms, earliest_ms);
	return MAX(scan_ms, now_ms);
}

/* A migration changes who has the pipes open, and its freeze must not wait for a scan. */
int64_t pipes_turn(int64_t now_ms)
{
	int64_t next_ms;

	if (supervisors_any() || (!json_object_size(view_all()) && LIST_EMPTY(&named_pipes))) {
		pipe_readers_cancel();
		scan_ms = 0;
		return INT64_MAX;
	}
	next_ms = scan_if_due(now_ms);
	const int64_t event_ms = follow_events(now_ms);

	return MIN(next_ms, event_ms);
}
