// SPDX-License-Identifier: GPL-2.0
/* The steps on the source that give the target a current copy of the application's volume. */
#include "source.h"
#include "userland/lib/util/text/print.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/check/requirements.h"
#include "userland/netd/volumes/volumes.h"

static const struct volume_table_record *volume_of_source(struct move_source *s)
{
	return volume_record_of_object(volume_find_by_app(&s->netd->sets, s->app));
}

static void refuse(struct move_source *s, const char *why)
{
	char reason[512];

	snprintf(reason, sizeof(reason), "%s cannot hold a copy of the volume: %s",
		 move_source_target_name(s), why);
	move_check_add(s->refusals, KIND_VOLUME, volumes_mount_point_of_app(s->netd, s->app) ?: "",
		       "choose another node; `netctl volumes` shows the copies", reason);
}

static void note(struct move_source *s, const char *text, const char *remedy)
{
	move_check_add(s->checked.notes, KIND_DURATION, volumes_mount_point_of_app(s->netd, s->app) ?: "",
		       remedy, text);
}

static bool check_target(void *arg)
{
	struct move_source *s = arg;
	const struct volume_table_record *v = volume_of_source(s);

	if (!v)
		return false;
	if (v->mirror.node != s->dst)
		return step_runner_call_peer(
			&s->steps, s->dst, VOLUME_PROBE_OP,
			volumes_build_space_probe_request(volumes_volume_name_for_app(s->netd, s->app) ?: "",
							  v, "", ""),
			VOLUME_PROBE_MS);
	if (v->mirror.report.failed || *v->owner.report.error)
		refuse(s, v->mirror.report.failed ? v->mirror.report.error : v->owner.report.error);
	else if (v->phase != VOLUME_MIRRORED && s->how == MOVE_DRY_RUN)
		note(s, "the migration would wait until the target's copy of the volume is current",
		     "`netctl volumes` shows the progress");
	return false;
}

static enum step_failure on_no_room(void *arg, int status, json_t *error)
{
	refuse(arg, rpc_reply_describe_failure(status, error));
	return STEP_CONTINUES;
}

static void note_replacement(struct move_source *s, const struct volume_table_record *v)
{
	char text[192];

	snprintf(text, sizeof(text), "a new copy of the volume on %s replaces the copy on %s",
		 move_source_target_name(s),
		 member_node_name(s->netd->member, v->mirror.node ?: v->owner.node));
	note(s, text, "`netctl volumes` shows the copies");
}

static bool on_room(void *arg, json_t *answer)
{
	struct move_source *s = arg;
	const struct volume_table_record *v = volume_of_source(s);
	char size[32], text[320];

	if (!answer || !v)
		return true;
	if (s->how != MOVE_DRY_RUN) {
		note_replacement(s, v);
		return true;
	}
	print_bytes((double)v->bytes, size, sizeof(size));
	snprintf(text, sizeof(text),
		 "%s would first get a copy of the volume: up to %s, or %llu s at 100 MB/s%s",
		 move_source_target_name(s), size,
		 (unsigned long long)v->bytes / VOLUME_ASSUMED_BYTES_PER_S + 1,
		 v->mirror.node ? "; that copy replaces the mirror, so only one copy is current meanwhile"
				: "");
	note(s, text,
	     v->mirror.node ? "migrate to the mirror's node to avoid this; see `netctl volumes`"
			    : "the application keeps running meanwhile");
	return true;
}

const struct operation_step source_volume_check = {
	.begin = check_target, .done = on_room, .failed = on_no_room};

static void on_mirrored(void *arg, json_t *error)
{
	step_runner_deliver_reply(&((struct move_source *)arg)->steps, 0, nullptr, error);
}

static bool await_mirror(void *arg)
{
	struct move_source *s = arg;

	return volumes_await_ready(s->netd, s->app, VOLUME_TO_LEAVE, on_mirrored, s);
}

const struct operation_step source_volume = {.begin = await_mirror, .what = "cannot copy the volume"};
