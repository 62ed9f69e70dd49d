// SPDX-License-Identifier: GPL-2.0
/* Describes the volumes from the table alone, so that every node gives the same answer. */
#include "userland/netd/apps/options/constraints.h"
#include "volumes_int.h"

#define LOW_SPACE_PERCENT 90
#define UNDECIDED	  "the copies differ in more blocks than can be saved"

enum condition { HEALTHY, CREATING, SYNCING, DEGRADED, UNAVAILABLE, DELETING };

/* A further verification may still be able to save the differences. */
static bool awaits_decision(const struct volume_table_record *v)
{
	return v->findings.undecided && (!v->verification.cause || v->phase == VOLUME_ALONE);
}

/* If one node of a pair has failed, the record leaves its phase at once, unless the other copy cannot be trusted. */
static enum condition condition_of(struct netd *n, const struct volume_table_record *v)
{
	if (v->phase == VOLUME_DELETING)
		return DELETING;
	if (!volume_copy_is_usable(n, &v->owner) || volume_record_predates_recovery(n, v))
		return UNAVAILABLE;
	if (!v->owner.bytes)
		return CREATING;
	if (v->mirror.node && !volume_copy_is_usable(n, &v->mirror))
		return v->phase == VOLUME_SYNCING || v->phase == VOLUME_MIRRORED ? UNAVAILABLE : DEGRADED;
	if (*v->owner.report.error || *v->mirror.report.error || awaits_decision(v))
		return DEGRADED;
	return volume_has_all_copies_in_sync(v) ? HEALTHY : SYNCING;
}

static const char *copy_state(struct netd *n, const struct volume_table_record *v,
			      const struct volume_copy *c)
{
	if (!volume_copy_is_usable(n, c))
		return member_node_is_alive(n->member, c->node) ? "failed" : "down";
	if (!c->bytes)
		return "creating";
	if (volume_record_predates_recovery(n, v))
		return "stale";
	if (c == &v->owner || v->phase == VOLUME_MIRRORED)
		return "current";
	return v->phase == VOLUME_SYNCING && !v->findings.undecided && volume_copy_is_usable(n, &v->owner)
		       ? "syncing"
		       : "stale";
}

static json_int_t unreadable_bytes(const struct volume_table_record *v, const struct volume_copy *c)
{
	return (json_int_t)volume_unreadable_blocks(v, c->node) * VOLUME_BLOCK;
}

/* Lists the first sector of each unreadable range. */
static json_t *unreadable_sectors(const struct volume_table_record *v, const struct volume_copy *c)
{
	const struct volume_gaps *gaps = &v->survey.gaps;
	json_t *list = json_array();

	if (v->survey.node == c->node && gaps->blocks == volume_unreadable_blocks(v, c->node))
		for (uint32_t i = 0; i < gaps->count; i++)
			json_array_append_new(list, json_integer((json_int_t)volume_gap_sector(gaps->at[i])));
	return list;
}

static json_t *copy_json(struct netd *n, const char *name, const struct volume_table_record *v,
			 const struct volume_copy *c)
{
	const char *state = copy_state(n, v, c);

	if (!c->node)
		return nullptr;
	return json_pack("{ss ss so? ss? so sb si ss? sI so}", "node", member_node_name(n->member, c->node),
			 "state", state, "synced_percent",
			 strcmp(state, "syncing") ? nullptr : json_integer(v->owner.report.synced_percent),
			 "device", *c->device ? c->device : nullptr, "path",
			 json_sprintf(VOLUME_STATE_DIR "/%s.%016llx/data", name, (unsigned long long)v->id),
			 "synchronous", (int)c->synchronous, "generation", (int)c->generation, "error",
			 *c->report.error ? c->report.error : nullptr, "unreadable_bytes",
			 unreadable_bytes(v, c), "unreadable_sectors", unreadable_sectors(v, c));
}

/* Returns the reason why the volume is not healthy, or NULL. */
static json_t *problem_of(struct netd *n, const struct volume_table_record *v)
{
	const struct volume_copy *copies[] = {&v->owner, &v->mirror};

	if (volume_record_predates_recovery(n, v))
		return json_string("the current copy is unknown after `netctl recover`; name it with `netctl "
				   "volume revert`");
	if (v->phase == VOLUME_DELETING && *v->owner.report.error)
		return json_string(v->owner.report.error);
	for (int i = 0; v->phase == VOLUME_DELETING && i < VOLUME_FORMER_MAX && v->former[i]; i++)
		if (!member_node_is_alive(n->member, v->former[i]))
			return json_sprintf("%s is down, and will erase its copy when it returns",
					    member_node_name(n->member, v->former[i]));
	for (int i = 0; i < 2 && copies[i]->node; i++) {
		const char *node = member_node_name(n->member, copies[i]->node);

		if (!member_node_is_alive(n->member, copies[i]->node))
			return json_sprintf("%s is down", node);
		if (*copies[i]->report.error)
			return json_sprintf("%s: %s", node, copies[i]->report.error);
	}
	return awaits_decision(v) ? json_string(UNDECIDED) : nullptr;
}

/* A pending survey may still find that the unreadable blocks are free. */
json_t *volume_refuse_new_mirror(struct netd *n, const struct volume_table_record *v)
{
	static const char remedy[] =
		"follow `netctl status`; if the mirror is lost, make a backup, overwrite "
		"the affected files and run `netctl volume retry`";

	if (v->mirror.node && v->findings.undecided)
		return answer_error("choose a copy with `netctl volume resolve`", UNDECIDED);
	if (v->mirror.node && v->findings.unsaved)
		return answer_error(remedy, "the mirror may have the only intact version of some blocks");
	if (!volume_has_unreadable_data(v) || volume_awaits_survey(v))
		return nullptr;
	return answer_error(remedy, "data is unreadable on %s, so no other node can get a copy; affected: %s",
			    member_node_name(n->member, v->owner.node), v->findings.files);
}

static json_t *add_findings(struct netd *n, json_t *row, const struct volume_table_record *v)
{
	const struct volume_findings *found = &v->findings;
	const json_int_t saved = (json_int_t)(found->saved - found->settled) * VOLUME_BLOCK;
	const json_int_t unsaved = (json_int_t)found->unsaved * VOLUME_BLOCK;
	const json_int_t all =
		saved + unsaved + unreadable_bytes(v, &v->owner) + unreadable_bytes(v, &v->mirror);

	json_object_update_new(row,
			       json_pack("{sI sI sI sb ss? ss?}", "suspect_bytes", all, "saved_bytes", saved,
					 "differing_bytes", unsaved, "undecided", (int)found->undecided,
					 "suspect_files", all ? found->files : nullptr, "version_in_use",
					 saved ? member_node_name(n->member, found->kept) : nullptr));
	return row;
}

static json_t *verification_json(const struct volume_table_record *v)
{
	const struct volume_verification *check = &v->verification;

	return json_pack("{so? so so? si}", "percent",
			 check->cause && v->mirror.node
				 ? json_integer((json_int_t)(check->position * 100 / v->bytes))
				 : nullptr,
			 "ended", ctl_time_to_json(check->results ? check->ended_ms : 0), "repaired_bytes",
			 check->results ? json_integer((json_int_t)check->repaired_bytes) : nullptr,
			 "results", (int)check->results);
}

/* Returns the option that keeps the volume's user from starting on the mirror's node, or NULL. */
static const char *failover_obstacle(struct netd *n, const char *name, const struct volume_table_record *v)
{
	const enum rules_verdict verdict =
		v->copies > 1 ? volume_check_app_placement_on_node(n, name, v, v->mirror.node) : RULES_ALLOW;

	if (verdict == RULES_NOT_APART)
		return placement_may_break_apart(n, v->app) ? nullptr : "--apart";
	return verdict == RULES_OTHER_NODES ? "--nodes" : nullptr;
}

static json_t *volume_json(struct netd *n, const struct kddm_object *obj)
{
	static const char *const words[] = {"healthy",	"creating",    "syncing",
					    "degraded", "unavailable", "deleting"};
	const struct volume_table_record *v = volume_record_of_object(obj);
	const int used = v->owner.report.used_percent;
	const int current = !strcmp(copy_state(n, v, &v->owner), "current") +
			    !strcmp(copy_state(n, v, &v->mirror), "current");
	char name[APP_NAME_MAX];

	tables_key_to_app_name(obj, name);
	return json_pack("{ss ss sI so? ss? ss? si si s[o* o*] si so? so so ss? ss?}", "volume", name,
			 "state", words[condition_of(n, v)], "bytes", (json_int_t)v->bytes, "used_percent",
			 used ? json_integer(used) : nullptr, "app",
			 volume_node_of_using_app(&n->sets, v) ? v->app : nullptr, "owner",
			 v->owner.node ? member_node_name(n->member, v->owner.node) : nullptr, "wanted",
			 v->owner.node ? v->copies : 0, "current", current, "copies",
			 copy_json(n, name, v, &v->owner), copy_json(n, name, v, &v->mirror), "port",
			 (int)v->number, "problem", problem_of(n, v), "verification", verification_json(v),
			 "fsck", ctl_time_to_json(v->fsck_ms), "mirror_excluded_by",
			 failover_obstacle(n, name, v), "moving_to",
			 v->next.node ? member_node_name(n->member, v->next.node) : nullptr);
}

json_t *volumes_to_json(struct netd *n)
{
	const struct kddm_object *obj;
	json_t *rows = json_array();

	kddm_for_each(n->sets.volumes, obj)
	{
		json_t *row = add_findings(n, volume_json(n, obj), volume_record_of_object(obj));
		size_t at = json_array_size(rows);

		volume_outside_describe(n, volume_record_of_object(obj), row);
		while (at && strcmp(field_text(json_array_get(rows, at - 1), "volume"),
				    field_text(row, "volume")) > 0)
			at--;
		json_array_insert_new(rows, at, row);
	}
	return rows;
}

static void add_problem(json_t *list, const char *severity, json_t *text, const char *remedy)
{
	json_array_append_new(list, json_pack("{ss so ss}", "severity", severity, "problem", text, "remedy",
					      remedy));
}

/* Steals `what` and `remedy`. */
static void add_finding(json_t *list, json_t *row, json_int_t bytes, json_t *what, json_t *remedy)
{
	if (bytes)
		add_problem(list, "warning",
			    json_sprintf("volume %s: %lld KiB %s; affected: %s", field_text(row, "volume"),
					 bytes >> 10, json_string_value(what),
					 field_text(row, "suspect_files")),
			    json_string_value(remedy));
	json_decref(what);
	json_decref(remedy);
}

static json_t *describe_unreadable(json_t *copy)
{
	json_t *sectors = json_object_get(copy, "unreadable_sectors");

	if (!json_array_size(sectors))
		return json_sprintf("are unreadable on %s", field_text(copy, "node"));
	return json_sprintf("are unreadable on %s at sector %lld%s", field_text(copy, "node"),
			    json_integer_value(json_array_get(sectors, 0)),
			    json_array_size(sectors) > 1 ? " and others" : "");
}

static void warn_of_findings(json_t *list, json_t *row)
{
	const char *name = field_text(row, "volume");
	json_t *copy;
	size_t i;

	add_finding(
		list, row, field_int(row, "saved_bytes"),
		json_sprintf("differed between the copies; both versions are saved, and that of %s is in use",
			     field_text(row, "version_in_use")),
		json_sprintf("check the data and both disks, and choose a version with `netctl volume "
			     "resolve %s NODE`",
			     name));
	add_finding(list, row, field_int(row, "differing_bytes"), json_string("differ between the copies"),
		    json_sprintf(field_true(row, "undecided")
					 ? "choose a copy with `netctl volume resolve %s NODE`"
					 : "save both versions with `netctl volume verify %s`",
				 name));
	json_array_foreach(json_object_get(row, "copies"), i, copy)
	{
		add_finding(
			list, row, field_int(copy, "unreadable_bytes"), describe_unreadable(copy),
			i ? json_sprintf("replace the disk unless `netctl volume verify %s` can rewrite them",
					 name)
			  : json_string("migrate the application to the mirror's node; the blocks are then "
					"rewritten"));
	}
}

void volumes_append_status_warnings(struct netd *n, json_t *list)
{
	json_auto_t *rows = volumes_to_json(n);
	json_t *row;
	size_t i;

	volume_append_driver_warnings(n, list);
	json_array_foreach(rows, i, row)
	{
		const char *name = field_text(row, "volume"), *why = field_text(row, "problem");

		if (field_equals(row, "state", "unavailable"))
			add_problem(list, "error", json_sprintf("volume %s is unavailable: %s", name, why),
				    "repair that node; if its copy is lost for good, see `netctl volume "
				    "revert --help`");
		else if (field_equals(row, "state", "degraded"))
			add_problem(list, "warning", json_sprintf("volume %s is degraded: %s", name, why),
				    !strcmp(why, UNDECIDED) ? "see `netctl volume resolve --help`"
							    : "repair that node, or put the copy elsewhere "
							      "with `netctl volume move`");
		else if (field_int(row, "current") < field_int(row, "wanted"))
			add_problem(list, "warning",
				    json_sprintf("volume %s has a copy that is not yet current", name),
				    "`netctl volumes` shows the progress");
		warn_of_findings(list, row);
		if (field_string(row, "mirror_excluded_by"))
			add_problem(
				list, "warning",
				json_sprintf(
					"volume %s cannot fail over, because %s excludes its mirror's node",
					name, field_text(row, "mirror_excluded_by")),
				"allow a node that has room for the copy, or use `netctl volume move`");
		if (field_int(row, "used_percent") >= LOW_SPACE_PERCENT)
			add_problem(list, "warning",
				    json_sprintf("volume %s is %d %% full", name,
						 (int)field_int(row, "used_percent")),
				    "enlarge it with `netctl volume grow`");
	}
}

json_t *volumes_mirror_replacement_warning(struct netd *n, const char *app, uint32_t target)
{
	const struct volume_table_record *v = volume_record_of_object(volume_find_by_app(&n->sets, app));

	return v && v->mirror.node != target && v->copies > 1 ? volume_resync_duration_warning(v->bytes)
							      : nullptr;
}

json_t *volume_resync_duration_warning(uint64_t bytes)
{
	const unsigned long long seconds = bytes / VOLUME_ASSUMED_BYTES_PER_S + 1;
	const bool is_short = seconds < 120;

	return json_sprintf("the mirror is given up first, so the volume has one current copy for about %llu "
			    "%s at 100 MB/s",
			    is_short ? seconds : seconds / 60, is_short ? "s" : "minutes");
}

bool volumes_refuse_leave_if_node_needed(struct netd *n, struct ctl_request *r, uint32_t node)
{
	const struct kddm_object *obj;

	kddm_for_each(n->sets.volumes, obj)
	{
		if (!node || volume_record_of_object(obj)->owner.node != node ||
		    condition_of(n, volume_record_of_object(obj)) == DELETING ||
		    (volume_record_of_object(obj)->phase == VOLUME_MIRRORED &&
		     condition_of(n, volume_record_of_object(obj)) == HEALTHY))
			continue;
		ctl_fail(r, CTL_FAILED,
			 "move the copy with `netctl volume move`, or use --force to give it up",
			 "%s has the only current copy of volume %.*s", member_node_name(n->member, node),
			 (int)obj->key_len, (const char *)obj->key);
		return true;
	}
	return false;
}

/* The request has the volume and the rules of a service that is about to be added. */
static void ctl_notice(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct volume_notice_arguments given = DECODE(volume_notice_arguments, args);
	const struct volume_table_record *v = volume_record_of_object(volume_find(&n->sets, given.volume));
	struct app_rules rules = {0};
	bool moves;

	app_rules_parse(given.rules, &rules);
	moves = v && v->copies > 1 && v->mirror.node &&
		(app_rules_check(&rules, RULES_START, member_node_name(n->member, v->mirror.node), false) ||
		 app_rules_check(&rules, RULES_START, member_node_name(n->member, v->owner.node), false));
	ctl_reply_ok(r, moves ? json_pack("[{so}]", "notice", volume_resync_duration_warning(v->bytes))
			      : json_array());
}

static void ctl_volumes(void *arg, struct ctl_request *r, json_t *args)
{
	ctl_reply_ok(r, volumes_to_json(arg));
}

void volume_status_commands_register(struct netd *n)
{
	ctl_register_command(n->ctl, "volumes", CTL_MEMBER | CTL_OFTEN, ctl_volumes, n);
	ctl_register_command(n->ctl, "volume-notice", CTL_MEMBER, ctl_notice, n);
}
