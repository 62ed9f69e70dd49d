// SPDX-License-Identifier: GPL-2.0
#include "userland/run/shadow/inbox.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#include "ckpt/criu/oom_score.h"
#include "ckpt/shadow/link.h"
#include "userland/lib/appfiles/shadow_copy.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/run/migrate/migrate_int.h"
#include "userland/lib/kernel/free_memory.h"
#include "userland/run/shadow/held.h"
#include "userland/run/system/cgroup.h"

#define SPARE_MEMORY	(192 << 20) /* more than the amount at which netd discards a shadow */
#define RECEIVER_BUFFER (1 << 20)

enum inbox_state { INBOX_NONE, INBOX_KEEPS, INBOX_COMPLETES, INBOX_TAKEN, INBOX_LOST };

/* A migration that continues the shadow. The last round is intact until its dump is accepted. */
enum inbox_dump { DUMP_UNWANTED, DUMP_AWAITED, DUMP_ACCEPTED };

static struct {
	enum inbox_state state;
	enum inbox_dump dump;
	struct worker worker;
	json_t *order, *epoch; /* the last shadow-recv, and the recv_request of the receivers */
	int images;	       /* the stream for the final recv */
	struct supervisor_request take;
	uint64_t frozen_boot_ms; /* 0 without a complete round */
	char problem[CKPT_ERROR_MAX];
} inbox = {.images = -1};

/* ---- In the worker ---- */

static void tell_epoch(const char *text, int streams[CHANNELS])
{
	json_auto_t *epoch = json_loads(text, 0, nullptr), *report = ENCODE(link_report, .epoch = epoch);
	const struct migration_plan plan = DECODE(recv_request, epoch).plan;
	const bool is_used[CHANNELS] = {plan.memory_stream, plan.data_stream, true};
	int passed[CHANNELS], ends[2], n = 0;

	for (int i = 0; i < CHANNELS; i++) {
		if (!is_used[i])
			continue;
		if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
			_exit(1);
		setsockopt(ends[0], SOL_SOCKET, SO_SNDBUFFORCE, &(int){RECEIVER_BUFFER}, sizeof(int));
		streams[i] = ends[0];
		passed[n++] = ends[1];
	}
	jsonline_send(&worker_line, report, passed, n);
	while (n)
		close(passed[--n]);
}

static void tell_committed(int64_t frozen_boot_ms)
{
	worker_reply(ENCODE(link_report, .confirmed = true, .frozen_boot_ms = (uint64_t)frozen_boot_ms));
}

static void tell_complete(void)
{
	REPORT(.complete = true);
}

static void tell_offered(void)
{
	worker_reply(ENCODE(link_report, .offered = true));
}

static bool has_memory(void)
{
	return free_memory_of_node("/proc").ram > SPARE_MEMORY &&
	       free_memory_of_cgroup(cgroup_mount(), 0) > SPARE_MEMORY;
}

/* The directory above the data may not exist yet. */
static int open_journal(void)
{
	_free_ char *path = run.opts.n_data ? must(strdup(*run.opts.data)) : nullptr;
	int fd = -1;

	while (path && fd < 0 && *path == '/' && path[1])
		fd = open(dirname(path), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	return fd;
}

static int work(json_t *unused, int stream)
{
	static const struct link_inbox_hooks hooks = {tell_epoch, tell_committed, tell_complete, has_memory,
						      tell_offered};
	struct link_inbox *in = link_inbox_new(open_journal(), &hooks);
	char error[CKPT_ERROR_MAX] = "";
	json_t *line;
	int err = 0;

	prctl(PR_SET_NAME, "ssi-inbox");
	oom_score_volunteer();
	link_inbox_connect(in, stream);
	while (!err && (worker_line.start < worker_line.len || !link_inbox_run(in, worker_line.fd, error)) &&
	       jsonline_recv(&worker_line, &line) > 0) {
		if (!strcmp(DECODE(worker_command, line).what, "connect"))
			link_inbox_connect(in, jsonline_take_fd(&worker_line));
		else if (!strcmp(DECODE(worker_command, line).what, "accept"))
			err = link_inbox_accept(in, error);
		else
			err = link_inbox_take(in, error);
		json_decref(line);
	}
	return migrate_report(-EIO, 0, error);
}

/* ---- In the supervisor ---- */

static struct shadow_status status(void)
{
	if (inbox.dump == DUMP_ACCEPTED)
		return (struct shadow_status){0};
	return (struct shadow_status){.id = DECODE(shadow_request, inbox.order).id,
				      .keeps = true,
				      .usable = inbox.frozen_boot_ms && inbox.state != INBOX_LOST,
				      .frozen_boot_ms = inbox.frozen_boot_ms,
				      .problem = inbox.state == INBOX_LOST ? inbox.problem : nullptr};
}

json_t *inbox_status(void)
{
	const struct shadow_status now = status();

	return inbox.state == INBOX_NONE ? nullptr : message_encode(shadow_status_fields, &now);
}

static void publish(struct shadow_status now)
{
	supervisor_event(message_encode_call(&shadow_event_call, &now));
}

static void refuse_dump(const char *why)
{
	if (inbox.dump != DUMP_AWAITED)
		return;
	inbox.dump = DUMP_UNWANTED;
	migrate_worker_rt_priority(&inbox.worker, false);
	supervisor_error(inbox.take, REMEDY_BY_CALLER, "%s", why);
}

static void spare_data(void)
{
	const int64_t age_ms = clock_read_ns(CLOCK_BOOTTIME) / 1000000 - (int64_t)inbox.frozen_boot_ms;

	if (run.opts.n_data && inbox.frozen_boot_ms)
		shadow_copies_spare(run.opts.name, (uint64_t)(realtime_ms() - age_ms));
}

static void stop(enum inbox_state state, const char *why)
{
	refuse_dump(why);
	if (inbox.state == INBOX_COMPLETES)
		supervisor_error(inbox.take, REMEDY_BY_CALLER, "%s", why);
	if (inbox.state == INBOX_KEEPS)
		spare_data();
	snprintf(inbox.problem, sizeof(inbox.problem), "%s", why);
	worker_dismiss(&inbox.worker);
	close(take_fd(inbox.images));
	held_release_all();
	inbox.state = state;
	if (state == INBOX_NONE)
		publish((struct shadow_status){0});
	else
		publish(status());
}

void inbox_end(void)
{
	if (inbox.state != INBOX_NONE)
		stop(INBOX_NONE, "the operation was aborted");
}

/* The primary node describes the application, and this node's netd knows the paths. The result borrows from *json. */
static struct recv_request receivers_request(json_t **json)
{
	const struct shadow_request order = DECODE(shadow_request, inbox.order);
	struct recv_request request = DECODE(recv_request, inbox.epoch);

	request.plan.dir = order.plan.dir;
	request.plan.criu = order.plan.criu;
	if (inbox.dump == DUMP_ACCEPTED)
		request.plan.shadow = request.plan.closed = false;
	request.program = order.program;
	*json = message_encode(recv_request_fields, &request);
	return DECODE(recv_request, *json);
}

/* A receiver that cannot start closes its stream, which the worker reports. */
static void start_receivers(void)
{
	const struct supervisor_request nobody = {0};
	struct jsonline *line = &inbox.worker.line;
	json_auto_t *json = nullptr;
	const struct recv_request request = receivers_request(&json);

	if (migrate_is_target(migration.phase) || migration.dirs != DIRS_NONE)
		migrate_restore_undone();
	if (request.plan.memory_stream)
		op_memory_recv(nobody, &request, jsonline_take_fd(line));
	if (request.plan.data_stream)
		op_data_recv(nobody, &DECODE(plan_request, json), jsonline_take_fd(line));
	close_fd(&inbox.images);
	inbox.images = jsonline_take_fd(line);
}

static void receive_images(void)
{
	json_auto_t *json = nullptr;
	const struct recv_request request = receivers_request(&json);

	if (inbox.state != INBOX_COMPLETES)
		return;
	inbox.state = INBOX_TAKEN;
	op_recv(inbox.take, &request, take_fd(inbox.images));
}

static void accept_dump(void)
{
	if (inbox.dump != DUMP_AWAITED)
		return;
	inbox.dump = DUMP_ACCEPTED;
	inbox.state = INBOX_COMPLETES;
	migrate_rt_priority(true);
	migrate_data_hurry();
	worker_tell(&inbox.worker, "accept");
	publish(status());
}

static void on_message(const struct worker_report *report)
{
	const struct link_report link = DECODE(link_report, report->json);

	if (report->error.text) {
		stop(INBOX_LOST, report->error.text);
	} else if (report->complete) {
		migrate_data_then(receive_images);
	} else if (link.offered) {
		accept_dump();
	} else if (link.confirmed) {
		inbox.frozen_boot_ms = link.frozen_boot_ms;
		held_add(DECODE(shadow_request, inbox.order).program);
		held_count_round();
		spare_data();
		publish(status());
	} else {
		json_decref(inbox.epoch);
		inbox.epoch = json_incref(link.epoch);
		start_receivers();
	}
}

static void on_killed(void)
{
	stop(INBOX_LOST, "the process that receives the rounds was killed");
}

void op_shadow_recv(struct supervisor_request rq, const struct shadow_request *args, int fd)
{
	const bool is_free = inbox.state == INBOX_NONE && migration.phase == MIGRATE_NONE &&
			     run_is_receptive();
	_close_ int stream = fd;
	int err = 0;

	inbox.worker.on_message = on_message;
	inbox.worker.ended = on_killed;
	if (fd >= 0 && inbox.state == INBOX_KEEPS && args->id == status().id)
		worker_pass(&inbox.worker, "connect", take_fd(stream));
	else
		err = fd >= 0 && is_free ? worker_fork(&inbox.worker, work, nullptr, take_fd(stream))
					 : -EBUSY;
	if (err) {
		supervisor_refuse(rq, KIND_BUSY, "try again", "cannot keep the shadow: %s", strerror(-err));
		return;
	}
	held_add(args->program);
	json_decref(inbox.order);
	inbox.order = json_incref(args->json);
	inbox.frozen_boot_ms = is_free ? 0 : inbox.frozen_boot_ms;
	refuse_dump("the shadow has another stream");
	inbox.dump = DUMP_UNWANTED;
	inbox.state = INBOX_KEEPS;
	publish(status());
	supervisor_ok(rq, nullptr);
}

void op_shadow_hold(struct supervisor_request rq, const struct held_files *args, int fd)
{
	close_fd(&fd);
	if (inbox.state == INBOX_KEEPS)
		held_add(args->paths);
	supervisor_ok(rq, nullptr);
}

void op_shadow_take(struct supervisor_request rq, const struct empty *args, int fd)
{
	close_fd(&fd);
	refuse_dump("the shadow takes over");
	if (inbox.dump == DUMP_ACCEPTED) {
		supervisor_error(rq, REMEDY_BY_CALLER, "an unfinished migration has used the shadow");
		return;
	}
	if (inbox.state == INBOX_COMPLETES) { /* repeated by a restarted netd */
		inbox.take = rq;
		return;
	}
	/* The same repetition can arrive while the images of the last round are being unpacked. */
	if (inbox.state == INBOX_TAKEN && migration.busy && migration.rq.conn == inbox.take.conn &&
	    migration.rq.id == inbox.take.id) {
		migration.rq = inbox.take = rq;
		return;
	}
	if (inbox.state == INBOX_TAKEN && !migration.busy) {
		supervisor_ok(rq, nullptr);
		return;
	}
	if (inbox.state == INBOX_NONE && migrate_rejoin_restore(rq))
		return;
	if (inbox.state != INBOX_KEEPS) {
		supervisor_error(rq, REMEDY_BY_CALLER, "%s",
				 status().problem ?: "the shadow is gone, or has failed while netd was down");
		return;
	}
	spare_data();
	inbox.state = INBOX_COMPLETES;
	inbox.take = rq;
	worker_tell(&inbox.worker, "take");
}

void op_shadow_await(struct supervisor_request rq, const struct shadow_id *args, int fd)
{
	_close_ int stream = fd;

	refuse_dump("superseded by another migration");
	if (stream < 0 || inbox.state != INBOX_KEEPS || args->id != status().id) {
		supervisor_error(rq, REMEDY_BY_CALLER, "the shadow is gone");
		return;
	}
	inbox.dump = DUMP_AWAITED;
	inbox.take = rq;
	migrate_worker_rt_priority(&inbox.worker, true);
	worker_pass(&inbox.worker, "connect", take_fd(stream));
}

void op_shadow_keep(struct supervisor_request rq, const struct empty *args, int fd)
{
	close_fd(&fd);
	refuse_dump("the operation was aborted");
	if (status().keeps && inbox.state != INBOX_NONE)
		supervisor_ok(rq, nullptr);
	else
		supervisor_error(rq, REMEDY_BY_CALLER, "the shadow is gone");
}

void inbox_requester_gone(unsigned int conn)
{
	if (inbox.take.conn == conn)
		refuse_dump("netd has disconnected");
}
