// SPDX-License-Identifier: GPL-2.0
/*
 * Registers the application's home node with ssi-streams; see home.h. Without ssi-streams, localhost would be the
 * current node's, so the application does not begin to run.
 */
#include "userland/run/app/localhost/home.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "ckpt/external/home_names.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/proto/options/per_node.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fault_point.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/fdpass.h"
#include "userland/lib/util/log.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/run/app/loss.h"
#include "userland/run/system/cgroup.h"
#include "userland/run/system/loop.h"
#include "userland/run/app/run.h"
#include "userland/run/app/localhost/served_sockets.h"
#include "ckpt/datadir/data.h"

#define RETRY_MS   50
#define TRIES	   200	  /* covers the time that netd may need to restart ssi-streams */
#define SLOW_MS	   1000	  /* the interval after TRIES attempts */
#define NAMES_MS   5000	  /* timeout for the list of the home's sockets */
#define LOADING_MS 300000 /* a busy node loads the BPF programs of ssi-streams slowly */

static void on_streams_event(struct watch *w, short revents);
static void retry_register(struct timer *t);

static struct watch line = {.fd = -1,
			    .events = POLLIN,
			    .fn = on_streams_event}; /* connection to ssi-streams; open while registered */
static struct timer again = {.fn = retry_register};
static int tries;
static bool delay_reported;

static void mounts_changed(struct watch *w, short revents);

/* the application's mountinfo */
static struct watch mounts = {.fd = -1, .events = POLLPRI, .fn = mounts_changed};

/* ---- Making the home node's UNIX sockets visible to the application ---- */

/*
 * A app_ns_fn. fds[0] is stderr, and fds[1] stays open until the function is done. fds[2], if present, is a
 * new list of the home node's listeners. `blob` has the rules of the sandbox.
 */
static int update_names(const char *blob, const int *fds, int n)
{
	int err;

	setsid();
	dup2(fds[0], 2);
	fault_trace("update-names");
	sandbox_select(blob);
	err = home_sockets_update_proxies(run.opts.name, n > 2 ? fds[2] : -1,
					  data_dirs_resolve_symlinks(run.opts.data),
					  field_string(run.opts.settings, PER_NODE_OPTION));
	if (err < 0)
		log_err("%s: cannot make the UNIX sockets of home node %s reachable: %s", run.opts.name,
			run.home, strerror(-err));
	return err < 0;
}

static void drop(struct watch *w)
{
	if (w->fd < 0)
		return;
	loop_unwatch(w);
	close(w->fd);
	w->fd = -1;
}

static void worker_ended(struct watch *w, short revents);
static void retry_update(struct timer *t);

/* Updates come in bursts. Only one worker runs at a time, because a migration needs the other worker slots. */
static struct watch worker = {.fd = -1, .events = POLLIN, .fn = worker_ended};
static struct timer deferred = {.fn = retry_update};
static bool is_due;
static int new_list = -1;

static void start_update(void)
{
	int done[2];

	if (!is_due || worker.fd >= 0)
		return;
	/* app_ns_run_function() waits for a process of normal priority, which must not delay the end of the freeze. */
	if (run_is_in_transit() || cgroup_is_fenced(run.ns.cgroup) || pipe2(done, O_CLOEXEC) < 0) {
		loop_timer(&deferred, RETRY_MS);
		return;
	}
	app_ns_run_function(&run.ns, update_names, app_sandbox.text ?: "",
			    (const int[]){2, done[1], new_list}, new_list < 0 ? 2 : 3, APP_NS_APART);
	close(done[1]);
	close_fd(&new_list);
	new_list = -1;
	is_due = false;
	worker.fd = done[0];
	loop_watch(&worker);
}

static void request_update(void)
{
	is_due = true;
	start_update();
}

static void worker_ended(struct watch *w, short revents)
{
	drop(w);
	start_update();
}

static void retry_update(struct timer *t)
{
	start_update();
}

/* Takes ownership of `list`. */
static void apply_list(int list)
{
	close_fd(&new_list);
	new_list = list;
	request_update();
}

/*
 * Receives the listener list from ssi-streams. Returns its fd or -errno: -EPIPE if ssi-streams has exited,
 * -ENODATA if it asks for the current list to be applied again, and -EAGAIN if there is no list.
 */
static int recv_names(void)
{
	char word;
	int file;
	ssize_t n = fdpass_recv(line.fd, &word, sizeof(word), &file, 1, MSG_DONTWAIT);

	if (n == -EAGAIN)
		return -EAGAIN;
	if (n > 0 && word == STREAMS_ASK_SERVES) {
		served_sockets_report();
		return -EAGAIN;
	}
	return file >= 0 ? file : n > 0 ? -ENODATA : -EPIPE;
}

/* Sets up the sockets before the application starts, because it may connect to one immediately. */
static void await_names(void)
{
	struct pollfd p = {.fd = line.fd, .events = POLLIN};
	int64_t until_ms = loop_now_ms() + NAMES_MS, left_ms;
	_close_ int list = -EAGAIN;

	served_sockets_send();
	while (list == -EAGAIN && (left_ms = until_ms - loop_now_ms()) > 0 && poll(&p, 1, (int)left_ms) > 0)
		list = recv_names();
	if (list < 0 || app_prepare() < 0)
		return;
	apply_list(take_fd(list));
	p.fd = worker.fd;
	poll(&p, 1, NAMES_MS);
}

/*
 * A local program may have removed a directory that is a mount point for the home node's sockets, which
 * also removes the mount.
 */
static void mounts_changed(struct watch *w, short revents)
{
	request_update();
}

static void watch_mounts(void)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/mountinfo", run.ns.init);
	mounts.fd = open(path, O_RDONLY | O_CLOEXEC);
	loop_watch(&mounts);
}

int home_open_covers(void)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/root" HOME_NAMES_TMPFS, run.ns.init);
	return open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
}

/* ---- Registration with ssi-streams ---- */

/* Returns 0 or -errno, which is -EINPROGRESS if ssi-streams is still starting. */
static int register_with_streams(void)
{
	const char *per_node = field_string(run.opts.settings, PER_NODE_OPTION);
	const bool was_loading = streams_is_loading();
	char path[PATH_MAX];
	_close_ int cgroup = -1;
	int fd;

	snprintf(path, sizeof(path), "%s/%s", cgroup_mount(), run.ns.cgroup);
	cgroup = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (cgroup < 0 || (per_node && fsetxattr(cgroup, PER_NODE_XATTR, per_node, strlen(per_node), 0) < 0))
		return -errno;
	fd = streams_guest(run.opts.name, run.home, run.opts.follows, cgroup);
	if (fd == -EAGAIN && (was_loading || streams_is_loading()))
		return -EINPROGRESS;
	if (fd < 0)
		return fd == -EALREADY ? 0 : fd; /* -EALREADY: it uses only this node's localhost */
	line.fd = fd;
	loop_watch(&line);
	watch_mounts();
	served_sockets_report();
	return 0;
}

static bool streams_not_running(int err)
{
	return err == -ENOENT || err == -ECONNREFUSED || err == -ECONNRESET;
}

static void report_register_error(int err)
{
	run_loss(KIND_CONNECTIONS,
		 "localhost refers to the application's current node instead of its home node", err,
		 "migrate the application to its home node if it needs the services there");
}

static void report_delay(void)
{
	if (!delay_reported)
		run_loss(
			KIND_CONNECTIONS,
			"the home node's localhost is unreachable until ssi-streams has started",
			0, "restart the application if it has connected to a server of its current node instead");
	delay_reported = true;
}

static void register_later(void)
{
	tries = 0;
	delay_reported = false;
	loop_timer(&again, RETRY_MS);
}

static void first_register_failed(int err)
{
	if (err != -EINPROGRESS && !streams_not_running(err)) {
		report_register_error(err);
		return;
	}
	register_later();
	report_delay();
}

static bool is_away(void)
{
	return *run.home && strcmp(run.home, run.here);
}

int home_await_relay(char *error, size_t size)
{
	const int64_t until_ms = loop_now_ms() + LOADING_MS;
	int absences = 0;

	while (is_away() && (!streams_is_listening() || streams_is_loading())) {
		if ((!streams_is_loading() && ++absences > TRIES) || loop_now_ms() > until_ms) {
			snprintf(error, size,
				 "cannot reach the localhost of %s: ssi-streams has not started on %s",
				 run.home, run.here);
			return -ETIMEDOUT;
		}
		usleep(RETRY_MS * 1000);
	}
	return 0;
}

int home_begin(void)
{
	char error[256];
	int err = home_await_relay(error, sizeof(error));

	if (!err && is_away() && (err = register_with_streams()) < 0)
		snprintf(error, sizeof(error), "cannot reach the localhost of %s: %s", run.home,
			 strerror(-err));
	if (err < 0) {
		run_say("error: %s: %s; see `netctl check` on this node", run.opts.name, error);
		return -ECANCELED;
	}
	if (line.fd >= 0)
		await_names();
	return 0;
}

void home_register(bool streams_expected)
{
	int err;

	home_unregister();
	if (!*run.home) /* checkpoint from an older release: this becomes the home node */
		return;
	err = register_with_streams();
	if (err == 0 || strcmp(run.home, run.here) == 0)
		return;
	if (streams_expected || !streams_not_running(err))
		first_register_failed(err);
}

void home_unregister(void)
{
	loop_timer(&again, -1);
	served_sockets_stop();
	drop(&line);
	drop(&mounts);
	drop(&worker);
	close_fd(&new_list);
	new_list = -1;
	is_due = false;
}

/* ---- Updates from ssi-streams, and its restart ---- */

static void hung_up(void)
{
	home_unregister();
	register_later();
}

/* ssi-streams sends the list of the home node's listeners whenever it changes. */
static void on_streams_event(struct watch *w, short revents)
{
	int list = recv_names();

	if (list >= 0)
		apply_list(list);
	else if (list == -ENODATA)
		request_update();
	else if (list == -EPIPE)
		hung_up();
}

static void retry_register(struct timer *t)
{
	int err;

	if (!*run.ns.cgroup) /* the application has exited */
		return;
	err = streams_is_loading() ? -EINPROGRESS : register_with_streams();
	if (err == 0) {
		request_update(); /* the previous instance's sockets are gone */
	} else if (err != -EINPROGRESS && !streams_not_running(err)) {
		report_register_error(err);
	} else if (tries < TRIES) {
		tries++;
		loop_timer(t, RETRY_MS);
	} else {
		report_delay();
		loop_timer(t, SLOW_MS);
	}
}
