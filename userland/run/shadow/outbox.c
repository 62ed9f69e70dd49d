// SPDX-License-Identifier: GPL-2.0
#include "userland/run/shadow/outbox.h"

#include <errno.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#include "ckpt/criu/oom_score.h"
#include "ckpt/images/images.h"
#include "ckpt/shadow/link.h"
#include "userland/lib/util/cleanup.h"
#include "userland/run/migrate/migrate_int.h"
#include "userland/run/app/setup/limits.h"

/* In most rounds, the last changes fit into the socket, and the freeze does not depend on the worker's scheduling. */
#define SENDER_BUFFER (8 << 20)

static struct {
	struct worker worker;
	const struct outbox_hooks *hooks;
	unsigned int streams; /* counted by the supervisor and by the worker */
	char dir[PATH_MAX], committed_dir[PATH_MAX + 8];
} outbox;

/* ---- In the worker ---- */

static void tell_confirmed(uint64_t bytes)
{
	worker_reply(ENCODE(link_report, .confirmed = true, .bytes = bytes));
}

static void tell_broken(const char *why)
{
	worker_reply(ENCODE(link_report, .broken = why, .stream = outbox.streams));
}

static int obey(struct link_outbox *o, struct worker_command command, char error[CKPT_ERROR_MAX])
{
	int err = 0;

	if (!strcmp(command.what, "connect")) {
		outbox.streams++;
		link_outbox_connect(o, jsonline_take_fd(&worker_line));
	} else if (!strcmp(command.what, "hand-over")) {
		err = link_outbox_hand_over(o, outbox.dir, error);
	} else if (!strcmp(command.what, "absorb")) {
		link_outbox_absorb(o);
	} else if (!strcmp(command.what, "abort")) {
		err = link_outbox_abort(o, error);
	} else {
		err = link_outbox_commit(o, outbox.committed_dir, (int64_t)command.frozen_boot_ms, error);
		ckpt_image_dir_remove(outbox.committed_dir);
		REPORT(.done = true);
	}
	return err;
}

/* The first command passes the stream of the data directories. */
static int work(json_t *epoch, int memory)
{
	static const struct link_outbox_hooks hooks = {tell_confirmed, tell_broken};
	_free_ char *text = must(json_dumps(epoch, JSON_COMPACT));
	char error[CKPT_ERROR_MAX] = "";
	struct link_outbox *o = nullptr;
	json_t *line;
	int err = 0;

	prctl(PR_SET_NAME, "ssi-outbox");
	migrate_rt_priority(false);
	oom_score_volunteer();
	while (!err && jsonline_recv(&worker_line, &line) > 0) {
		if (o)
			err = obey(o, DECODE(worker_command, line), error);
		else
			o = link_outbox_new(text, memory, jsonline_take_fd(&worker_line), &hooks);
		json_decref(line);
		if (!err && worker_line.start == worker_line.len)
			err = link_outbox_run(o, worker_line.fd, error);
	}
	return migrate_report(-EIO, 0, error);
}

/* ---- In the supervisor ---- */

void outbox_stop(void)
{
	worker_dismiss(&outbox.worker);
	if (*outbox.committed_dir)
		ckpt_image_dir_remove(outbox.committed_dir);
	limits_cover_round(false);
}

static void end(const char *why)
{
	outbox_stop();
	outbox.hooks->ended(why);
}

static void on_message(const struct worker_report *report)
{
	const struct link_report link = DECODE(link_report, report->json);

	if (report->error.text)
		end(report->error.text);
	else if (report->done)
		limits_cover_round(false);
	else if (link.confirmed)
		outbox.hooks->confirmed(link.bytes);
	else if (link.stream == outbox.streams) /* the inbox ends a stream as soon as it has the next one */
		outbox.hooks->broken(link.broken);
}

static void on_killed(void)
{
	end("the process that sends the rounds was killed");
}

/* Sets the sender's end, and returns the other end or -1. */
static int open_channel(int *sender)
{
	int ends[2] = {-1, -1};

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0)
		setsockopt(ends[0], SOL_SOCKET, SO_SNDBUFFORCE, &(int){SENDER_BUFFER}, sizeof(int));
	*sender = ends[0];
	return ends[1];
}

int outbox_start(const struct recv_request *epoch, const struct outbox_hooks *hooks, int *memory, int *data)
{
	_close_ int to_memory = -1, to_data = -1;
	_close_ int from_memory = open_channel(&to_memory), from_data = open_channel(&to_data);
	int err;

	outbox_stop();
	if (from_memory < 0 || from_data < 0)
		return -EMFILE;
	snprintf(outbox.dir, sizeof(outbox.dir), "%s", epoch->plan.dir);
	snprintf(outbox.committed_dir, sizeof(outbox.committed_dir), "%s+round", outbox.dir);
	outbox.hooks = hooks;
	outbox.worker.on_message = on_message;
	outbox.worker.ended = on_killed;
	err = worker_fork(&outbox.worker, work, message_encode(recv_request_fields, epoch),
			  take_fd(from_memory));
	if (err)
		return err;
	worker_pass(&outbox.worker, "data", take_fd(from_data));
	*memory = take_fd(to_memory);
	*data = take_fd(to_data);
	return 0;
}

void outbox_connect(int fd)
{
	outbox.streams++;
	worker_pass(&outbox.worker, "connect", fd);
}

void outbox_absorb(void)
{
	worker_tell(&outbox.worker, "absorb");
}

int outbox_commit(int64_t frozen_boot_ms)
{
	ckpt_image_dir_remove(outbox.committed_dir); /* a killed supervisor may have left it */
	if (rename(outbox.dir, outbox.committed_dir) < 0)
		return -errno;
	limits_cover_round(true);
	return worker_tell(&outbox.worker, "commit", .frozen_boot_ms = (uint64_t)frozen_boot_ms);
}

int outbox_hand_over(void)
{
	return worker_tell(&outbox.worker, "hand-over");
}

void outbox_hurry(void)
{
	migrate_worker_rt_priority(&outbox.worker, true);
}

bool outbox_has_images(void)
{
	return access(outbox.committed_dir, F_OK) == 0;
}

void outbox_abort(void)
{
	worker_tell(&outbox.worker, "abort");
}
