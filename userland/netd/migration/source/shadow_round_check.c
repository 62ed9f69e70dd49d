// SPDX-License-Identifier: GPL-2.0
/* Checks one round of a shadow with the dry run of a migration; see shadow_setup.h. */
#include <stdio.h>
#include <string.h>

#include "source.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/migration/check/requirements.h"
#include "userland/netd/migration/check/files/shared_paths.h"

#define NOTES_MAX 8 /* they become a part of the supervisor's status */

/* ---- the requirements ---- */

static bool ask_for_needs(void *arg)
{
	struct move_source *s = arg;

	return step_runner_call_supervisor(&s->steps, REQUEST(shadow_needs, .round = s->shadow.round),
					   MOVE_CHECK_MS);
}

/* A round_needs has the fields of a check_reply that the later steps use. */
static bool on_needs(void *arg, json_t *answer)
{
	move_source_take_check(arg, answer);
	move_source_check_data(arg);
	return true;
}

static const struct operation_step needs = {.begin = ask_for_needs, .done = on_needs};

/* ---- the check on the shadow's node ---- */

static json_t *listed_files(const struct move_source *s)
{
	return s->program ? move_program_file_list_to_json(s->program)
			  : json_incref(DECODE(round_needs, s->checked.json).listed);
}

static bool ask_shadow_node(void *arg)
{
	struct move_source *s = arg;
	const uint64_t bytes = DECODE(round_needs, s->checked.json).bytes;
	json_auto_t *program = listed_files(s);

	return move_source_ask_target(
		s, (struct prepare_request){.shadow = true,
					    .for_round = true,
					    .footprint = {.dumped = bytes, .untracked = bytes},
					    .program = program});
}

static void refuse(struct move_source *s)
{
	s->shadow.outcome = CONNECT_REFUSED;
	if (s->shadow.round)
		supervisor_send_request(move_source_find_supervisor(s),
					REQUEST(shadow_approve, .round = s->shadow.round, .refusal = s->why),
					-1, SUPERVISOR_MS, supervisor_ignore_reply, nullptr);
}

/* Returns false if there is a blocker. A node that is busy with other checks has not judged the round. */
static bool passes(struct move_source *s, json_t *refusals)
{
	json_t *first = json_array_get(refusals, 0);
	const char *path = field_text(first, "path");

	if (!first)
		return true;
	snprintf(s->why, sizeof(s->why), "%.120s%s%s: %s; %s", path, *path ? " on " : "", s->to,
		 field_text(first, "reason"), field_text(first, "remedy"));
	if (error_kind_of(first) == KIND_BUSY)
		s->shadow.outcome = CONNECT_DELAYED;
	else
		refuse(s);
	return false;
}

static bool admits_losses(struct move_source *s)
{
	json_auto_t *losses = json_array();

	blockers_sort(losses, s->checked.notes, s->accepted);
	if (!json_array_size(losses))
		return true;
	blocker_describe(json_array_get(losses, 0), s->why, sizeof(s->why));
	refuse(s);
	return false;
}

static bool on_new_round_checked(void *arg, json_t *answer)
{
	const struct prepare_reply reply = DECODE(prepare_reply, answer);
	struct move_source *s = arg;
	json_t *spare;
	size_t i;

	blockers_merge(s->checked.notes, reply.notes);
	move_program_store_target_file_locations(s->program, reply.program);
	s->shadow.spares = json_object();
	json_array_foreach(json_object_get(reply.program, "spares"), i, spare)
	{
		if (i < s->program->files.n && json_is_array(spare))
			json_object_set(s->shadow.spares, s->program->files.list[i].image, spare);
	}
	return passes(s, reply.refusals) && passes(s, s->refusals) && admits_losses(s);
}

static const struct operation_step check_new = {.begin = ask_shadow_node, .done = on_new_round_checked};

/* `file` is an entry of listed_files(). */
static void add_changed_file(struct move_source *s, json_t *file)
{
	const char *path = json_string_value(json_array_get(file, 0)) ?: "";

	if (strcmp(path, PROGRAM_LOADER_CACHE) != 0)
		move_check_add(s->refusals, KIND_TARGET_FILE, path, "the next round sends it again",
			       "this executable or library has been replaced or removed");
}

/* The primary node may no longer have the files of a confirmed round, so they are not sent again. */
static bool on_confirmed_round_checked(void *arg, json_t *answer)
{
	const struct prepare_reply reply = DECODE(prepare_reply, answer);
	struct move_source *s = arg;
	json_auto_t *listed = listed_files(s);
	json_t *missing;
	size_t i;

	json_array_foreach(json_object_get(reply.program, "send"), i, missing)
		add_changed_file(s, json_array_get(listed, (size_t)json_integer_value(missing)));
	return passes(s, reply.refusals) && passes(s, s->refusals);
}

static const struct operation_step check_confirmed = {.begin = ask_shadow_node,
						      .done = on_confirmed_round_checked};

/* ---- the approval ---- */

static bool approve(void *arg)
{
	struct move_source *s = arg;
	json_auto_t *program = move_program_target_path_map(s->program), *listed = listed_files(s);

	while (json_array_size(s->checked.notes) > NOTES_MAX)
		json_array_remove(s->checked.notes, NOTES_MAX);
	return step_runner_call_supervisor(&s->steps,
					   REQUEST(shadow_approve, .round = s->shadow.round,
						   .program = program, .spares = s->shadow.spares,
						   .listed = listed, .contents = s->program->contents,
						   .notes = s->checked.notes),
					   SUPERVISOR_MS);
}

static const struct operation_step approval = {.begin = approve};

/* ---- the sequences ---- */

static const struct operation_step *const new_steps[] = {
	&needs,
	&source_shared_paths,
	&source_program,
	&check_new,
	&source_files_way,
	&source_files,
	&approval,
	nullptr,
};

static const struct operation_step *const confirmed_steps[] = {&needs, &check_confirmed, nullptr};

static bool is_obsolete(void *arg)
{
	struct move_source *s = arg;
	const struct shadow_record *v = shadow_record_of(&s->netd->sets, s->app);

	return !v || v->state != SHADOW_FOLLOWS || (v->usable.id != s->id && v->filling.id != s->id);
}

static void on_failed(void *arg, const char *what, int status, json_t *error)
{
	struct move_source *s = arg;
	const struct operation_step *step = s->steps.way->steps[s->steps.at];
	const bool is_about_files = *s->why;

	if (!is_about_files)
		snprintf(s->why, sizeof(s->why), "%s: %s", what ?: s->to,
			 rpc_reply_describe_failure(status, error));
	if (is_about_files ||
	    ((step == &check_new || step == &check_confirmed) && status >= 0 && !error_is_transient(error)))
		refuse(s);
	else
		s->shadow.outcome = CONNECT_DELAYED;
}

static void on_done(void *arg)
{
	((struct move_source *)arg)->shadow.outcome = CONNECT_DONE;
}

static void release(void *arg)
{
	struct move_source *s = arg;

	s->shadow.done(s->shadow.arg, s->shadow.outcome, s->why, s->checked.notes);
	json_decref(s->shadow.spares);
	move_source_set_state(s, SOURCE_ENDED);
	move_source_unref(s);
}

void move_shadow_check_round(struct netd *n, const char *app, struct shadow_place place, uint64_t round,
			     move_shadow_fn *done, void *arg)
{
	static const struct operation_step_sequence of_new = {new_steps, on_done, on_failed, is_obsolete,
							      release},
						    of_confirmed = {confirmed_steps, on_done, on_failed,
								    is_obsolete, release};
	struct move_source *s = move_source_new(n, app, place.id, place.node);

	s->how = MOVE_SHADOW;
	s->shadow = (struct move_shadow){done, arg, CONNECT_OBSOLETE, .round = round};
	s->steps = (struct step_runner){.netd = n, .app = s->app, .arg = s};
	step_runner_start_sequence(&s->steps, round ? &of_new : &of_confirmed);
}
