// SPDX-License-Identifier: GPL-2.0
/* The supervisor's part in the pre-copy of connections (ckpt/fastpath/precopy.h), and the fences on both nodes. */
#include <errno.h>
#include <string.h>

#include "ckpt/fastpath/fastpath.h"
#include "userland/lib/bpf/network/socket_fence.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fault_point.h"
#include "userland/run/app/loss.h"
#include "userland/run/migrate/migrate_int.h"
#include "userland/run/system/cgroup.h"

static enum { FENCE_NONE, FENCE_LOADED_ON_SOURCE, FENCE_ON_SOURCE, FENCE_ON_TARGET } fence;

static void lift_fence(void)
{
	const int err = socket_fence_detach();

	if (err)
		run_loss(KIND_CONNECTIONS, "the packets of TCP connections are still blocked", err,
			 "restart the application");
	fence = FENCE_NONE;
}

void migrate_sockets_end(void)
{
	socket_fence_close();
	fence = FENCE_NONE;
}

/* ---- source ---- */

static int send_worker(json_t *order, int stream)
{
	_free_ pid_t *pids = migrate_pids();
	uint64_t bytes;

	migrate_rt_priority(false);
	bytes = fastpath_precopy_send(pids, stream);
	fault_trace("sockets-copied");
	return migrate_report(0, bytes, "");
}

void op_sockets_send(struct supervisor_request rq, const struct empty *args, int fd)
{
	_close_ int stream = fd;

	if (!migrate_begin(rq))
		return;
	if (stream < 0 || migration.phase != SOURCE_READY) {
		migrate_answer_ok(nullptr);
		return;
	}
	migrate_mover(send_worker, json_object(), take_fd(stream), nullptr);
	if (migrate_tcp() == CKPT_TCP_IMAGES && socket_fence_load(cgroup_mount(), run.ns.cgroup) == 0)
		fence = FENCE_LOADED_ON_SOURCE;
}

void migrate_sockets_frozen(void)
{
	if (fence == FENCE_LOADED_ON_SOURCE)
		supervisor_event(EVENT_OF(seized));
}

static void enter_repair_mode(const pid_t *pids)
{
	const struct ckpt_supervisor_context o = migrate_outside();

	ckpt_dump_suppress_fin_and_rst(&o, pids);
}

void migrate_sockets_dumped(const pid_t *pids)
{
	if (fence == FENCE_LOADED_ON_SOURCE && socket_fence_attach(SOCKET_FENCE_CLOSED) == 0)
		fence = FENCE_ON_SOURCE;
	else
		enter_repair_mode(pids);
	fault_trace("sockets-dumped");
}

/* A socket in repair mode vanishes when it is closed, whereas a fenced one keeps trying to send its FIN. */
void migrate_sockets_sent(void)
{
	_free_ pid_t *pids = nullptr;

	if (migration.phase == SOURCE_SENDS)
		fault_trace("sockets-sent");
	if (fence != FENCE_ON_SOURCE)
		return;
	migrate_rt_priority(false); /* the freeze does not wait for this */
	pids = migrate_pids();
	enter_repair_mode(pids);
	migrate_rt_priority(true);
}

void migrate_sockets_stay(void)
{
	if (fence == FENCE_LOADED_ON_SOURCE || fence == FENCE_ON_SOURCE)
		lift_fence();
}

/* ---- target ---- */

static int start_receiver(int stream)
{
	json_auto_t *command = ENCODE(worker_command, "sockets");
	const int err = socket_fence_load(cgroup_mount(), run.ns.cgroup);

	if (err)
		return err;
	fence = FENCE_ON_TARGET;
	return socket_fence_attach(SOCKET_FENCE_ADDED)
		       ?: jsonline_send(&migration.holder.line, command, (int[]){stream, socket_fence_fd()},
					2);
}

/* The request `recv` is pending meanwhile. */
void op_sockets_recv(struct supervisor_request rq, const struct empty *args, int fd)
{
	_close_ int stream = fd;
	int err;

	if (stream < 0 || migration.phase != TARGET_STARTED || fence != FENCE_NONE) {
		supervisor_error(rq, nullptr,
				 "this step requires a stream, and a CRIU that is waiting for images");
		return;
	}
	err = start_receiver(stream);
	if (err)
		supervisor_error(rq, nullptr, "cannot block the packets of the sockets: %s", strerror(-err));
	else
		supervisor_ok(rq, ENCODE(sockets_reply, .cgroup_id = run.ns.cgroup_id));
}

void migrate_sockets_arrive(void)
{
	if (fence == FENCE_ON_TARGET)
		lift_fence();
}

bool migrate_sockets_are_precopied(void)
{
	return fence == FENCE_ON_TARGET;
}
