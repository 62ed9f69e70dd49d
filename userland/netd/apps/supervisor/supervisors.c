// SPDX-License-Identifier: GPL-2.0
/*
 * Connections to supervisors. Each has a poll handle and a list of pending requests. A socket file without
 * a listener was left by a killed supervisor and is removed.
 */
#include "supervisors.h"

#include <errno.h>
#include <fcntl.h>
#include <search.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>
#include <uv.h>

#include "userland/lib/proto/options/service.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/netd.h"

struct supervisor_request {
	struct supervisor_request *next;
	struct supervisor *supervisor;
	json_int_t id;
	message_fields_fn *reply;
	uv_timer_t timer;
	supervisor_done_fn *done;
	void *arg;
};

struct supervisor {
	char name[APP_NAME_MAX]; /* comes first, as the key of `names` */
	LIST_ENTRY(supervisor) link;
	struct supervisors *all;
	struct jsonline line;
	uv_poll_t poll;
	json_t *hello; /* NULL until the hello arrives */
	struct supervisor_status status;
	json_t *data_identities; /* of the last restore_reply */
	struct supervisor_request *requests;
	json_int_t last_id;
};

struct supervisors {
	struct netd *netd;
	const struct supervisor_event_callbacks *events;
	void *arg;
	LIST_HEAD(, supervisor) list;
	void *names; /* a search tree, because each waiting job has a supervisor */
	bool stopping;
	uv_fs_event_t dir;
};

const char *supervisor_get_app_name(const struct supervisor *k)
{
	return k->name;
}

uint64_t supervisor_get_restored_dir_identity(const struct supervisor *k, const char *dir)
{
	return k ? (uint64_t)field_int(k->data_identities, dir) : 0;
}

json_t *supervisor_get_status_json(const struct supervisor *k)
{
	return k ? k->hello : nullptr;
}

const struct supervisor_status *supervisor_get_status(const struct supervisor *k)
{
	static const struct supervisor_status nothing = {.origin = "", .data_node = "", .health_why = ""};

	return k && k->hello ? &k->status : &nothing;
}

enum supervisor_state supervisor_get_lifecycle_state(const struct supervisor *k)
{
	return supervisor_get_status(k)->state;
}

#define X(state, name) [state] = name,
static const char *const state_names[] = {[SUPERVISOR_UNKNOWN] = "unknown", SUPERVISOR_STATES(X)};
static const char *const event_names[] = {[SUPERVISOR_EVENT_UNKNOWN] = "", SUPERVISOR_EVENTS(X)};
#undef X

const char *supervisor_state_name(enum supervisor_state state)
{
	return state_names[state];
}

/* Returns the index in `names` of the string o[key], or 0 if it is not listed. */
static unsigned int lookup_name(json_t *o, const char *key, const char *const *names, size_t n)
{
	const char *name = field_string(o, key);

	for (unsigned int i = 1; name && i < n; i++)
		if (strcmp(name, names[i]) == 0)
			return i;
	return 0;
}

static enum supervisor_health read_health(json_t *hello)
{
	const char *state = field_text(json_object_get(hello, "health"), "state");

	return !strcmp(state, "ok")	   ? SUPERVISOR_SERVES
	       : !strcmp(state, "failing") ? SUPERVISOR_FAILS
					   : SUPERVISOR_UNASKED;
}

/* COMPAT(0.6): its supervisors store no default host name, and their applications have that of this node. */
static void add_host_name(json_t *hello)
{
	json_t *settings = json_object_get(hello, "settings");
	char name[HOST_NAME_MAX + 1];

	if (json_object_get(hello, "hostname") || json_object_get(settings, DEFAULT_HOSTNAME) ||
	    gethostname(name, sizeof(name)) < 0)
		return;
	if (!settings)
		json_object_set_new(hello, "settings", settings = json_object());
	json_object_set_new(settings, DEFAULT_HOSTNAME, json_string(name));
}

static void parse_status(struct supervisor *k)
{
	json_t *h = k->hello, *health = json_object_get(h, "health");
	const struct supervisor_hello hello = DECODE(supervisor_hello, h);

	add_host_name(h);
	k->status = (struct supervisor_status){
		.state = lookup_name(h, "state", state_names, ARRAY_SIZE(state_names)),
		.health = read_health(h),
		.health_why = field_text(health, "why"),
		.uncertain = field_true(health, "uncertain"),
		.weight = (int)field_int(h, "weight"),
		.pid = (uint32_t)hello.pid,
		.cgroup_id = hello.cgroup_id,
		.origin = hello.origin ?: "",
		.data_node = field_text(h, "data_node"),
		.data = json_array_size(json_object_get(h, "data")) > 0,
		.source_node = field_contains(h, "flags", "source-node"),
		.source_vip = field_string(json_object_get(h, "settings"), "source"),
		.undecided = hello.undecided,
		.shadow = DECODE(shadow_status, hello.shadow),
		.can = hello.can,
	};
}

struct supervisor *supervisors_find_by_app_name(struct supervisors *ks, const char *name)
{
	struct supervisor **k = tfind(name, &ks->names, compare_texts);

	return k && (*k)->hello ? *k : nullptr;
}

bool supervisors_any_is_busy(const struct supervisors *ks)
{
	for (const struct supervisor *k = LIST_FIRST(&ks->list); k; k = LIST_NEXT(k, link))
		if (k->requests || supervisor_get_lifecycle_state(k) != SUPERVISOR_MOVED)
			return true;
	return false;
}

void supervisors_for_each_app_name(struct supervisors *ks, struct netd *n,
				   void (*fn)(struct netd *n, const char *name))
{
	for (struct supervisor *k = LIST_FIRST(&ks->list), *next; k; k = next) {
		next = LIST_NEXT(k, link);
		if (k->hello)
			fn(n, k->name);
	}
}

/* ---- requests ----------------------------------------------------------- */

static void free_handle(uv_handle_t *h)
{
	free(h->data);
}

/* Unlink the request without calling its callback. The memory is freed in a later loop iteration. */
static void request_drop(struct supervisor_request *r)
{
	struct supervisor_request **p = &r->supervisor->requests;

	while (*p != r)
		p = &(*p)->next;
	*p = r->next;
	uv_close((uv_handle_t *)&r->timer, free_handle);
}

static void request_end(struct supervisor_request *r, int status, json_t *ok, json_t *error)
{
	request_drop(r);
	r->done(r->arg, status, ok, error);
}

static void request_timeout(uv_timer_t *t)
{
	request_end(t->data, -ETIMEDOUT, nullptr, nullptr);
}

/*
 * Send a request that is too long for one non-blocking write. The JSON goes into a memfd, which is passed
 * together with the request's own fd, if any.
 */
static int send_long(struct supervisor *k, json_t *request, int fd)
{
	_close_ int text = memfd_create("request", MFD_CLOEXEC);
	const int fds[] = {text, fd};
	json_t *head = json_pack("{sO sO sb sb sb}", "op", json_object_get(request, "op"), "id",
				 json_object_get(request, "id"), "fd", 1, "rest", 1, "both", fd >= 0);
	int err = text < 0 ? -errno : 0;

	if (!err && (json_dumpfd(request, text, JSON_COMPACT) < 0 || lseek(text, 0, SEEK_SET) < 0))
		err = -EIO;
	err = err ?: jsonline_send_now(&k->line, head, fds, fd < 0 ? 1 : 2);
	json_decref(head);
	return err;
}

void supervisor_send_request(struct supervisor *k, json_t *request, int fd, unsigned int timeout_ms,
			     supervisor_done_fn *done, void *arg)
{
	struct supervisor_request *r = k ? must(calloc(1, sizeof(*r))) : nullptr;
	int err = -ENOTCONN;

	if (r) {
		r->supervisor = k;
		r->id = ++k->last_id;
		r->reply = message_find_call(MESSAGE_TO_SUPERVISOR, field_string(request, "op"))->reply;
		r->done = done;
		r->arg = arg;
		json_object_set_new(request, "id", json_integer(r->id));
		if (fd >= 0)
			json_object_set_new(request, "fd", json_true());
		err = jsonline_send_now(&k->line, request, &fd, fd >= 0);
		if (err == -EMSGSIZE)
			err = send_long(k, request, fd);
	}
	json_decref(request);
	if (err < 0) {
		free(r);
		/*
		 * A stopped supervisor does not read its socket but is not gone. Report a timeout, because
		 * netd must not block on it.
		 */
		done(arg, err == -EAGAIN ? -ETIMEDOUT : -ENOTCONN, nullptr, nullptr);
		return;
	}
	r->next = k->requests;
	k->requests = r;
	uv_timer_init(k->all->netd->loop, &r->timer);
	r->timer.data = r;
	uv_timer_start(&r->timer, request_timeout, timeout_ms, 0);
}

pid_t supervisor_get_pid(const struct supervisor *k)
{
	struct ucred peer;
	socklen_t len = sizeof(peer);

	return k && getsockopt(k->line.fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) == 0 ? peer.pid : 0;
}

void supervisor_send_signal(struct supervisor *k, int sig)
{
	const pid_t pid = supervisor_get_pid(k);

	if (pid > 1)
		kill(pid, sig);
}

void supervisor_ignore_reply(void *arg, int status, json_t *ok, json_t *error)
{
}

static void supervisor_answer(struct supervisor *k, json_t *line)
{
	json_int_t id = field_int(line, "id");
	static const char *const kept[] = {"state",	"pid",	     "origin", "home",
					   "data_node", "cgroup_id", "flags",  "weight"};
	json_t *ok = json_object_get(line, "ok");

	for (size_t i = 0; i < ARRAY_SIZE(kept); i++)
		if (json_object_get(ok, kept[i]))
			json_object_set(k->hello, kept[i], json_object_get(ok, kept[i]));
	if (json_object_get(ok, "updated")) { /* see update_reply */
		json_object_del(k->hello, "health");
		json_object_update(k->hello, json_object_get(ok, "updated"));
	}
	if (json_object_get(ok, "data_identities")) {
		json_decref(k->data_identities);
		k->data_identities = json_incref(json_object_get(ok, "data_identities"));
	}
	if (json_object_get(ok, DEFAULT_HOSTNAME)) /* the name of a volume replaces that of the hello */
		json_object_set(json_object_get(k->hello, "settings"), DEFAULT_HOSTNAME,
				json_object_get(ok, DEFAULT_HOSTNAME));
	parse_status(k);
	json_object_del(ok, "data_node"); /* internal; not to be passed on to the client */
	json_object_del(ok, DEFAULT_HOSTNAME);
	for (struct supervisor_request *r = k->requests; r; r = r->next) {
		if (r->id == id) {
			json_auto_t *malformed = message_error(r->reply, ok);

			request_end(r, 0, malformed ? nullptr : ok, ok ? malformed : line);
			return;
		}
	}
}

/* ---- connection --------------------------------------------------------- */

static void supervisor_close(struct supervisor *k)
{
	bool spoke = k->hello;
	int err;

	LIST_REMOVE(k, link);
	tdelete(k, &k->all->names, compare_texts);
	while (k->requests)
		request_end(k->requests, -ENOTCONN, nullptr, nullptr);
	if (spoke)
		k->all->events->gone(k->all->arg, k);
	uv_poll_stop(&k->poll);
	json_decref(k->hello);
	json_decref(k->data_identities);
	jsonline_close(&k->line);
	uv_close((uv_handle_t *)&k->poll, free_handle);
	if (k->all->stopping)
		return;
	/*
	 * Reconnect in case a new supervisor already uses the name. Otherwise this removes the stale
	 * socket.
	 */
	err = supervisors_connect_by_app_name(k->all, k->name);
	if (!spoke && (err == -ENOENT || err == -ECONNREFUSED))
		k->all->events->unheard(k->all->arg, k->name);
}

static bool is_malformed(const struct supervisor *k, message_fields_fn *fields, json_t *message)
{
	json_auto_t *error = message_error(fields, message);

	if (error)
		log_err("application %s: its supervisor has sent a %s", k->name, field_text(error, "error"));
	return error;
}

static int supervisor_hello_line(struct supervisor *k, json_t *hello)
{
	const char *name = field_string(hello, "name");

	if (k->hello || !name || strcmp(name, k->name) != 0 ||
	    is_malformed(k, supervisor_hello_fields, hello))
		return -EPROTO;
	k->hello = json_incref(hello);
	parse_status(k);
	k->all->events->hello(k->all->arg, k);
	return 0;
}

static int supervisor_line(struct supervisor *k, json_t *line)
{
	json_t *o;

	o = json_object_get(line, "hello");
	if (o)
		return supervisor_hello_line(k, o);
	if (!k->hello)
		return -EPROTO;
	o = json_object_get(line, "event");
	if (o) {
		static const char *const kept[] = {"state", "health", "starting", "written"};
		const char *kind = field_string(o, "kind");

		if (is_malformed(k, message_find_call(MESSAGE_FROM_SUPERVISOR, kind)->request, o))
			return -EPROTO;
		for (size_t i = 0; i < ARRAY_SIZE(kept); i++)
			if (json_object_get(o, kept[i]))
				json_object_set(k->hello, kept[i], json_object_get(o, kept[i]));
		if (field_equals(o, "kind", event_names[SUPERVISOR_EVENT_SHADOW]))
			json_object_set(k->hello, "shadow", o);
		parse_status(k);
		k->all->events->event(k->all->arg, k,
				      lookup_name(o, "kind", event_names, ARRAY_SIZE(event_names)), o);
		return 0;
	}
	supervisor_answer(k, line);
	return 0;
}

static void supervisor_readable(uv_poll_t *poll, int status, int events)
{
	struct supervisor *k = poll->data;
	ssize_t n = status < 0 ? status : jsonline_fill(&k->line);
	json_t *line;
	int r = 0;

	while (n > 0 && (r = jsonline_next(&k->line, &line)) > 0) {
		r = supervisor_line(k, line);
		json_decref(line);
		if (r < 0)
			break;
	}
	if (r < 0)
		log_err("application %s: protocol error on the connection to its supervisor", k->name);
	if (r < 0 || n == 0 || (n < 0 && n != -EAGAIN))
		supervisor_close(k);
}

static int supervisor_socket(const char *name)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	_close_ int fd = -1;
	int err;

	if (snprintf(sa.sun_path, sizeof(sa.sun_path), SUPERVISOR_DIR "/%s", name) >=
	    (int)sizeof(sa.sun_path))
		return -ENAMETOOLONG;
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return -errno;
	if (connect(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0) {
		err = -errno;
		if (err == -ECONNREFUSED)
			unlink(sa.sun_path);
		return err;
	}
	return take_fd(fd);
}

/* Takes ownership of `fd`. */
static void supervisor_add(struct supervisors *ks, const char *name, int fd)
{
	struct supervisor *k = must(calloc(1, sizeof(*k)));

	snprintf(k->name, sizeof(k->name), "%s", name);
	must(tsearch(k, &ks->names, compare_texts));
	k->all = ks;
	jsonline_init(&k->line, fd);
	uv_poll_init(ks->netd->loop, &k->poll, fd);
	k->poll.data = k;
	uv_poll_start(&k->poll, UV_READABLE, supervisor_readable);
	LIST_INSERT_HEAD(&ks->list, k, link);
}

int supervisors_connect_by_app_name(struct supervisors *ks, const char *name)
{
	int fd;

	if (tfind(name, &ks->names, compare_texts))
		return 0;
	fd = supervisor_socket(name);
	if (fd < 0)
		return fd;
	supervisor_add(ks, name, fd);
	return 0;
}

/* A supervisor renames its socket into place after listen(), so a new entry is ready for connections. */
static void dir_changed(uv_fs_event_t *h, const char *file, int events, int status)
{
	struct supervisors *ks = h->data;

	if (status == 0 && file && *file != '.' && strlen(file) < APP_NAME_MAX)
		supervisors_connect_by_app_name(ks, file);
}

static void dir_scan(struct supervisors *ks)
{
	dir_each(e, opendir(SUPERVISOR_DIR))
		if (*e.name != '.' && strlen(e.name) < APP_NAME_MAX)
			supervisors_connect_by_app_name(ks, e.name);
}

int supervisors_start_discovery(struct netd *n, const struct supervisor_event_callbacks *events, void *arg,
				struct supervisors **out)
{
	struct supervisors *ks;
	int err;

	if (mkdir(SUPERVISOR_DIR, 0700) < 0 && errno != EEXIST)
		return -errno;
	ks = must(calloc(1, sizeof(*ks)));
	ks->netd = n;
	ks->events = events;
	ks->arg = arg;
	uv_fs_event_init(n->loop, &ks->dir);
	ks->dir.data = ks;
	err = uv_fs_event_start(&ks->dir, dir_changed, SUPERVISOR_DIR, 0);
	if (err < 0)
		log_warn("cannot watch %s: %s", SUPERVISOR_DIR, uv_strerror(err));
	*out = ks;
	dir_scan(ks);
	return 0;
}

void supervisors_close_all_connections(struct supervisors *ks)
{
	if (!ks)
		return;
	ks->stopping = true;
	for (struct supervisor *k; (k = LIST_FIRST(&ks->list));) {
		/*
		 * Run no callbacks. The applications keep running, and the supervisors finish their pending
		 * requests.
		 */
		while (k->requests)
			request_drop(k->requests);
		json_decref(k->hello);
		k->hello = nullptr;
		supervisor_close(k);
	}
	uv_close((uv_handle_t *)&ks->dir, free_handle);
}

/* ---- spawning a supervisor on the migration target ---- */

struct supervisor_spawn {
	struct netd *netd;
	supervisor_start_failed_fn *failed; /* NULL once a later operation has spawned its own supervisor */
	char app[APP_NAME_MAX + 1];
	LIST_ENTRY(supervisor_spawn) link;
};

static LIST_HEAD(, supervisor_spawn) spawns;

/* The child exits when the supervisor is ready in the background, or has failed. */
static void spawn_exited(void *arg, const struct spawn_result *result)
{
	_free_ struct supervisor_spawn *spawn = arg;

	LIST_REMOVE(spawn, link);
	if (!result->failure)
		return;
	log_err("the new supervisor of %s %s", spawn->app, result->failure);
	if (spawn->failed && spawn->netd->apps) /* `apps` is NULL during the shutdown */
		spawn->failed(spawn->netd, spawn->app);
}

int supervisors_spawn_for_restore(struct netd *n, const char *app, json_t *desc,
				  supervisor_start_failed_fn *failed)
{
	char *argv[] = {"ssi-run", "--keeper", nullptr};
	_free_ char *text = must(json_dumps(desc, JSON_COMPACT));
	struct supervisor_spawn *spawn = must(malloc(sizeof(*spawn))), *earlier;
	const struct spawn_options options = {argv, .input = text, .done = spawn_exited, .arg = spawn};
	int err;

	*spawn = (struct supervisor_spawn){n, failed};
	snprintf(spawn->app, sizeof(spawn->app), "%s", app);
	err = spawn_child_process(n->loop, &options, nullptr);
	if (err < 0) {
		free(spawn);
		return err;
	}
	LIST_FOREACH(earlier, &spawns, link)
		if (strcmp(earlier->app, app) == 0)
			earlier->failed = nullptr;
	LIST_INSERT_HEAD(&spawns, spawn, link);
	return 0;
}
