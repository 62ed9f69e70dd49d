// SPDX-License-Identifier: GPL-2.0
/*
 * The steps of a migration on the source, in order. After the last step, the migration record determines
 * the outcome; see outcome.c.
 */
#include <errno.h>

#include "userland/lib/util/json/remedy.h"
#include "userland/netd/migration/check/files/late_files.h"
#include "userland/netd/migration/check/files/shared_paths.h"
#include "userland/netd/migration/fastpath_agreement.h"
#include "userland/netd/migration/other_release.h"
#include "userland/netd/migration/source/methods/memory_stream.h"
#include "userland/netd/migration/source/methods/socket_precopy.h"
#include "source.h"
#include "userland/lib/util/cleanup.h"

static bool agree_on_fastpath(void *arg)
{
	struct move_source *s = arg;

	return move_tcp_fastpath_negotiate(&s->steps, &s->plan.fastpath, s->dst);
}

static const struct operation_step source_fastpath = {.begin = agree_on_fastpath};

static const struct operation_step *const steps[] = {
	&source_localhost_target, /* does the target relay local connections? (localhost_relay.c) */
	/* before_freeze.c: read-only checks while the application runs. All blockers are reported together. */
	&source_check_here,    /* the supervisor inspects the processes */
	&source_shared_paths,  /* probe which paths the nodes share (shared_paths.h) */
	&source_other_release, /* COMPAT(0.6): see other_release.h */
	&source_volume_check,  /* the target has a copy of the volume, or room for one (volume_copy.c) */
	&source_program,       /* list executables and libraries (program_transfer.h) */
	&source_check_there,   /* the target checks the requirements (prepare.c) */
	/* From here on a record exists, and rolling back requires an abort. */
	&source_record,	   /* write the record with step PREPARED */
	&source_volume,	   /* wait until that copy is current */
	&source_bulk,	   /* select the network for the streams (bulk_network.h) */
	&source_files_way, /* open a stream for program files that the target lacks */
	&source_files,	   /* send those files */
	&source_streams_there,
	&source_streams_here,  /* start ssi-streams */
	&source_prepare,       /* the target provides a supervisor that waits for images */
	&source_fastpath,      /* with many connections: both nodes agree to the fast path */
	&source_shadow_stream, /* to the shadow's node: replaces the streams below (onto_shadow.h) */
	&source_shadow_loan,   /* bring the shadow up to date, and take over its tracking */
	&source_memory_lanes,  /* open the direct connections for the memory */
	&source_memory_stream, /* with large mappings: start CRIU on the target (memory_stream.h) */
	&source_memory_track,  /* start the tracker */
	&source_data_stream,   /* open the stream of the data directories (data_stream.h) */
	&source_data_send,     /* start to track their changes */
	&source_rounds,	       /* pre-copy most of the memory and data (precopy.c) */
	&source_data_follow,   /* keep sending the changes of the data until the freeze */
	&source_limit,	       /* enforce --max-pause with what is known now */
	&source_notice,	       /* notify the processes so that they can prepare */
	&source_ready,	       /* start CRIU on the source */
	&source_stream,	       /* open the image stream, which starts CRIU on the target */
	&source_await,	       /* wait until the target's CRIU is ready */
	/* With many connections: pre-copy them last, so that few change before the freeze. */
	&source_connstate_precopy, /* send their tracking entries */
	&source_sockets,	   /* the target connects their sockets (socket_precopy.h) */
	/* freeze.c: the freeze. */
	&source_freeze_early, /* on a retry only: freeze first, so that no more ports are opened (retry.c) */
	&source_hold,	      /* put the ports on hold in one log entry */
	&source_unpin_flows,  /* remove the flow exceptions of reopened connections */
	&source_held,	      /* the target starts queuing their packets, then this node does */
	&source_dump,	      /* freeze and dump */
	&source_pin_flows,    /* pin recently closed connections to this node */
	&source_late_paths,   /* repeat the probe for what is new since the check (late_files.h) */
	&source_late_digests,
	&source_late_files, /* the target compares the new files */
	&source_connstate,  /* the target has the tracking entries (connstate_transfer.h) */
	&source_send,	    /* the target restores (target.c): IMAGE_COMPLETE, FLIPPED */
	nullptr,
};

/* True if a record update or a cancel ended the migration while a reply was pending. */
static bool migration_is_over(void *arg)
{
	struct move_source *s = arg;

	if (!move_source_must_stop_steps(s))
		return false;
	move_source_roll_back(s);
	return true;
}

static void on_step_failed(void *arg, const char *what, int status, json_t *error)
{
	struct move_source *s = arg;
	/* A node that has just booted can be slow. A caller may retry as long as that costs no downtime. */
	const bool is_slow = (status == -ETIMEDOUT || status == -EHOSTDOWN) && s->t_freeze == s->t_start;

	move_source_fail_as(s, is_slow ? KIND_BUSY : error_cause(error), "%s: %s",
			    what ?: move_source_target_name(s), rpc_reply_describe_failure(status, error));
}

static void release(void *arg)
{
	move_source_unref(arg);
}

void move_steps_run(struct move_source *s)
{
	static const struct operation_step_sequence way = {
		.steps = steps,
		.fail = on_step_failed,
		.over = migration_is_over,
		.release = release,
	};

	s->pending++;
	s->steps = (struct step_runner){.netd = s->netd, .app = s->app, .arg = s};
	step_runner_start_sequence(&s->steps, &way);
}

/* ---- migration-specific step requests ---- */

static void stream_opened(void *arg, int status, int fd)
{
	struct move_source *s = arg;
	_close_ int stream = fd;

	if (status == 0 && !move_source_must_stop_steps(s))
		s->stream = take_fd(stream);
	step_runner_deliver_reply(&s->steps, status, nullptr, nullptr);
}

bool move_steps_open_stream_to_target(struct move_source *s, const char *name, json_t *hello)
{
	move_bulk_open_stream(s->netd, &s->bulk, s->dst, name, hello, stream_opened, s);
	json_decref(hello);
	return true;
}

static void rounds_done(void *arg, const struct move_precopy_stats *sent, const char *error)
{
	struct move_source *s = arg;
	json_t *why = error ? answer_error_of(sent->kind, REMEDY_BY_CALLER, "%s", error) : nullptr;

	s->sent = *sent;
	step_runner_deliver_reply(&s->steps, 0, nullptr, why);
	json_decref(why);
}

bool move_steps_run_precopy(struct move_source *s, uint64_t memory)
{
	move_precopy_run_rounds(s, memory, rounds_done);
	return true;
}
