/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The control socket: listener, command table and access control. ctl_conn.c handles individual
 * connections. Runs on the event loop thread.
 */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "ctl_internal.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"

#define GROUP "netssi"

/* ---- commands ---- */

static struct ctl_command *find(struct ctl_server *c, const char *name)
{
	size_t i;

	for (i = 0; i < c->n_commands; i++)
		if (!strcmp(c->commands[i].name, name))
			return &c->commands[i];
	return nullptr;
}

void ctl_register_command(struct ctl_server *c, const char *cmd, unsigned int flags, ctl_fn *fn, void *arg)
{
	struct ctl_command *slot = find(c, cmd);

	if (!slot) {
		c->commands = reallocarray(c->commands, c->n_commands + 1, sizeof(*c->commands));
		if (!c->commands)
			abort(); /* a small allocation at startup */
		slot = &c->commands[c->n_commands++];
	}
	*slot = (struct ctl_command){.name = cmd, .flags = flags, .fn = fn, .arg = arg};
}

void ctl_set_precondition_callbacks(struct ctl_server *c, const struct ctl_precondition_callbacks *gate,
				    void *arg)
{
	c->gate = *gate;
	c->gate_arg = arg;
}

static bool has_quorum(const struct ctl_server *c)
{
	return c->gate.quorum && c->gate.quorum(c->gate_arg);
}

static void wait_for(struct ctl_request *r, uint64_t ms)
{
	r->held = false;
	r->state = CTL_WAITING;
	r->deadline = uv_now(r->ctl->loop) + ms;
}

/* Elections are short, but tell an interactive user what the command is waiting for. */
static void wait_for_quorum(struct ctl_request *r)
{
	r->patient = true;
	ctl_send_event_to_client(r, json_pack("{s:s}", "waiting", "quorum"));
	if (r->ctl)
		wait_for(r, CTL_QUORUM_MS);
	else
		ctl_conn_close_after_flush(r); /* the client has just disconnected */
}

bool ctl_refuse_if_unloaded(struct ctl_request *r)
{
	const struct ctl_server *c = r->ctl;

	if (!c || !c->gate.unloaded || !c->gate.unloaded(c->gate_arg))
		return false;
	ctl_fail(r, CTL_NO_QUORUM, "start the other nodes, or use one of them; see `netctl status`",
		 "this node has not loaded the cluster's state, because it has no quorum or is catching up");
	return true;
}

/* Check the requirements of the command. Returns false if the request was failed or has to wait. */
static bool check_gates(struct ctl_request *r)
{
	struct ctl_server *c = r->ctl;
	unsigned int flags = r->cmd.flags;

	if (flags & (CTL_MEMBER | CTL_QUORUM) && !(c->gate.member && c->gate.member(c->gate_arg))) {
		ctl_fail(r, CTL_NO_NETD,
			 "create a cluster with `netctl init` or join one with `netctl join ADDR`",
			 "this node is not a member of a cluster");
		return false;
	}
	if (flags & CTL_QUORUM && !has_quorum(c) && !r->patient) {
		wait_for_quorum(r);
		return false;
	}
	if (!(flags & CTL_EARLY) && ctl_refuse_if_unloaded(r))
		return false;
	if (flags & CTL_QUORUM && !has_quorum(c)) {
		ctl_fail(r, CTL_NO_QUORUM, "bring back enough voters: `netctl nodes` shows which are missing",
			 "the cluster has no quorum, so no changes can be made");
		return false;
	}
	return true;
}

void ctl_set_auditor(struct ctl_server *c, const struct ctl_auditor *auditor)
{
	c->auditor = auditor;
}

json_t *ctl_request_note(const struct ctl_request *r)
{
	return r ? r->note : nullptr;
}

const char *ctl_request_actor(const struct ctl_request *r)
{
	return field_text(ctl_request_note(r), "actor");
}

bool ctl_any_running_note(const struct ctl_server *c, bool (*matches)(json_t *note))
{
	const struct ctl_request *r;

	LIST_FOREACH(r, &c->requests, link)
		if (r->held && r->note && matches(r->note))
			return true;
	return false;
}

static void audit(struct ctl_request *r)
{
	const char *object, *actor;

	r->auditor = r->ctl->auditor;
	r->note = r->auditor ? r->auditor->begin(r->cmd.name, r->args, r->peer.pid) : nullptr;
	object = field_text(r->note, "object");
	actor = ctl_request_actor(r);
	if (!(r->cmd.flags & CTL_OFTEN))
		log_info("uid %u, pid %d: %s%s%.64s%s%s", (unsigned int)r->peer.uid, (int)r->peer.pid,
			 r->cmd.name, *object ? " " : "", object, *actor ? ", by " : "", actor);
}

/* Fails the request if an argument contradicts the command's declaration. */
static bool arguments_are_valid(struct ctl_request *r)
{
	json_auto_t *problem =
		message_problem(message_find_call(MESSAGE_TO_NETD, r->cmd.name)->request, r->args);

	if (problem)
		ctl_fail(r, CTL_USAGE, "correct that argument; `netctl help` describes the commands",
			 "%s: the argument %s", r->cmd.name, json_string_value(problem));
	return !problem;
}

void ctl_run_request_handler(struct ctl_request *r)
{
	r->state = CTL_RUNNING;
	r->deadline = 0;
	r->held = true;
	if (!check_gates(r))
		return;
	if (r->cmd.flags & CTL_ROOT)
		audit(r);
	if (arguments_are_valid(r))
		r->cmd.fn(r->cmd.arg, r, r->args);
}

void ctl_dispatch_request(struct ctl_request *r, json_t *request)
{
	const char *name = field_string(request, "cmd");
	json_t *args = json_object_get(request, "args");
	struct ctl_command *cmd;

	r->held = true;
	r->state = CTL_RUNNING;
	if (!name || (args && !json_is_object(args))) {
		ctl_fail(r, CTL_USAGE, "send {\"cmd\":\"NAME\",\"args\":{...}}",
			 "the message is not a valid request");
		return;
	}
	cmd = find(r->ctl, name);
	if (!cmd) {
		ctl_fail(r, KIND_UNKNOWN_REQUEST,
			 "compare the versions of netctl and netd with `netctl version`",
			 "this netd does not support the command '%.32s'", name);
		return;
	}
	r->cmd = *cmd;
	r->args = args ? json_incref(args) : json_object();
	if (!r->args) {
		ctl_fail(r, CTL_FAILED, "free some memory", "out of memory");
	} else if (cmd->flags & CTL_ROOT && r->peer.uid != 0) {
		ctl_fail(r, CTL_FAILED, "run it as root", "only root may change the cluster (%s)", cmd->name);
	} else if (!r->ctl->ready) {
		wait_for(r, CTL_READY_MS);
	} else {
		ctl_run_request_handler(r);
	}
}

static void run_waiting(struct ctl_server *c)
{
	struct ctl_request *r, *next;

	for (r = LIST_FIRST(&c->requests); r; r = next) {
		next = LIST_NEXT(r, link);
		if (r->state == CTL_WAITING)
			ctl_run_request_handler(r);
	}
}

void ctl_server_set_ready(struct ctl_server *c)
{
	c->ready = true;
	run_waiting(c);
}

void ctl_on_quorum_regained(struct ctl_server *c)
{
	if (c->ready)
		run_waiting(c);
}

/* ---- listening ---- */

/* Reply to a rejected client. The message fits into any socket buffer, so the send cannot block. */
static void reject_client(int fd)
{
	static const char line[] =
		"{\"error\":\"netd has too many clients\",\"code\":1,\"remedy\":\"stop some netctl "
		"commands, or try again\",\"kind\":\"busy\",\"transient\":true,\"busy\":true}\n";

	if (send(fd, line, sizeof(line) - 1, MSG_NOSIGNAL | MSG_DONTWAIT) < 0)
		log_debug("ctl: a client disconnected: %s", strerror(errno));
}

static void admit(struct ctl_server *c, int fd)
{
	_close_ int owned = fd;
	struct ucred peer;
	socklen_t len = sizeof(peer);

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0)
		return;
	if (c->n_requests >= CTL_CLIENTS || (peer.uid && c->n_unprivileged >= CTL_CLIENTS_UNPRIVILEGED)) {
		reject_client(fd);
		return;
	}
	if (ctl_conn_create_from_accepted_fd(c, fd, &peer) == 0)
		take_fd(owned);
}

static void on_tick(uv_timer_t *tick);

static void on_client(uv_poll_t *poll, int status, int events)
{
	struct ctl_server *c = poll->data;

	if (!uv_is_active((uv_handle_t *)&c->tick))
		uv_timer_start(&c->tick, on_tick, 1000, 1000);
	for (;;) {
		int fd = accept4(c->fd, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);

		if (fd >= 0) {
			admit(c, fd);
		} else if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS) {
			/* back off; the next timer tick resumes accepting */
			log_warn("ctl: cannot accept a client: %s", strerror(errno));
			uv_poll_stop(&c->listener);
			break;
		} else if (errno != EINTR && errno != ECONNABORTED) {
			break;
		}
	}
}

static void on_tick(uv_timer_t *tick)
{
	struct ctl_server *c = tick->data;
	struct ctl_request *r, *next;

	for (r = LIST_FIRST(&c->requests); r; r = next) {
		next = LIST_NEXT(r, link);
		ctl_conn_handle_timeout_if_due(r);
	}
	if (!uv_is_active((uv_handle_t *)&c->listener))
		uv_poll_start(&c->listener, UV_READABLE, on_client);
	if (LIST_EMPTY(&c->requests))
		uv_timer_stop(tick);
}

/* Give the netssi group access to the socket. If the group does not exist, only root has access. */
static void grant_group_access(const char *path)
{
	struct group *g = getgrnam(GROUP);

	if (!g)
		log_notice("ctl: there is no group '" GROUP "': only root can use %s", path);
	else if (chown(path, -1, g->gr_gid) < 0 || chmod(path, 0660) < 0)
		log_warn("ctl: cannot change the group of %s to " GROUP ": %s", path, strerror(errno));
}

static int make_directory(const char *path)
{
	_free_ char *dir = strdup(path);
	char *slash = dir ? strrchr(dir, '/') : nullptr;

	if (!dir)
		return -ENOMEM;
	if (!slash || slash == dir)
		return 0;
	*slash = '\0';
	return mkdir(dir, 0755) < 0 && errno != EEXIST ? -errno : 0;
}

/* Ensure that only one netd uses the socket. The lock is released however the process exits. */
static int take_lock(const char *path)
{
	char name[128];
	_close_ int fd = -1;

	snprintf(name, sizeof(name), "%s.lock", path);
	fd = open(name, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0)
		return -errno;
	if (flock(fd, LOCK_EX | LOCK_NB) < 0)
		return errno == EWOULDBLOCK ? -EADDRINUSE : -errno;
	return take_fd(fd);
}

static int listen_at(const char *path)
{
	struct sockaddr_un addr = {.sun_family = AF_UNIX};
	_close_ int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	mode_t old;
	int r;

	if (fd < 0)
		return -errno;
	if (strlen(path) >= sizeof(addr.sun_path))
		return -ENAMETOOLONG;
	strcpy(addr.sun_path, path);
	if (unlink(path) < 0 && errno != ENOENT)
		return -errno;
	old = umask(0177); /* root only until the group has been set */
	r = bind(fd, (struct sockaddr *)&addr, sizeof(addr)) < 0 ? -errno : 0;
	umask(old);
	if (r < 0)
		return r;
	grant_group_access(path);
	if (listen(fd, CTL_CLIENTS) < 0)
		return -errno;
	return take_fd(fd);
}

static int start(struct ctl_server *c, const char *path)
{
	int r = make_directory(path);

	if (r < 0) {
		log_err("ctl: cannot create the directory of %s: %s", path, strerror(-r));
		return r;
	}
	c->lock = take_lock(path);
	if (c->lock == -EADDRINUSE)
		log_err("ctl: another netd is already running; stop it first: `systemctl stop netd`");
	else if (c->lock < 0)
		log_err("ctl: cannot lock %s.lock: %s; run netd as root", path, strerror(-c->lock));
	if (c->lock < 0)
		return c->lock;
	c->fd = listen_at(path);
	if (c->fd < 0) {
		log_err("ctl: cannot listen on %s: %s", path, strerror(-c->fd));
		return c->fd;
	}
	strcpy(c->path, path);
	return 0;
}

int ctl_server_start(uv_loop_t *loop, const char *path, struct ctl_server **out)
{
	struct ctl_server *c = calloc(1, sizeof(*c));
	int r;

	if (!c)
		return -ENOMEM;
	c->loop = loop;
	LIST_INIT(&c->requests);
	c->fd = c->lock = -1;
	r = start(c, path);
	if (r == 0)
		r = uv_poll_init(c->loop, &c->listener, c->fd);
	if (r < 0) {
		if (c->fd >= 0)
			close(c->fd);
		if (c->lock >= 0)
			close(c->lock);
		free(c);
		return r;
	}
	uv_timer_init(c->loop, &c->tick);
	c->listener.data = c->tick.data = c;
	c->handles = 2;
	uv_poll_start(&c->listener, UV_READABLE, on_client);
	ctl_watch_init(c);
	*out = c;
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	struct ctl_server *c = handle->data;

	if (--c->handles > 0)
		return;
	close(c->fd);
	close(c->lock);
	ctl_watch_cleanup(c);
	free(c->commands);
	free(c);
}

void ctl_server_stop(struct ctl_server *c)
{
	if (!c)
		return;
	unlink(c->path);
	while (!LIST_EMPTY(&c->requests)) {
		struct ctl_request *r = LIST_FIRST(&c->requests);

		r->closed = nullptr;
		ctl_conn_close_now(r);
	}
	uv_close((uv_handle_t *)&c->listener, on_closed);
	uv_close((uv_handle_t *)&c->tick, on_closed);
}
