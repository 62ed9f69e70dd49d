// SPDX-License-Identifier: GPL-2.0
/*
 * The commands that change a volume. Each edits the record, has the nodes of new or larger copies probed, and then
 * writes the record. It returns at that point, and netctl follows the progress.
 */
#include <sys/param.h>

#include "userland/netd/apps/apps_rules.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/tables/records/service_table.h"
#include "volumes_int.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/tables/engine/kddm_note.h"

#define TRIES_MAX 20

struct command;
/* Changes `v`, which is zeroed for a new volume. Returns an answer_error() or NULL. */
typedef json_t *edit_fn(struct command *c, struct volume_table_record *v);

struct command {
	struct netd *netd;
	struct ctl_request *request;
	struct volume_edit_arguments args; /* holds a reference to its `json` */
	const char *name;
	edit_fn *edit;
	json_t *survey;	    /* `create` without --nodes: the answers of all nodes */
	uint32_t probed[2]; /* the nodes that have been asked for room */
	uint32_t sector;    /* the sector size on the first of them */
	json_t *notice;	    /* the change gives up the mirror */
	unsigned int tries;
};

/* ---- arguments ---- */

static json_t *read_size(struct command *c, uint64_t *bytes)
{
	const json_int_t given = c->args.bytes;

	if (given < VOLUME_BYTES_MIN || given > VOLUME_BYTES_MAX)
		return answer_error("use 16M to 256T", "the size is out of range");
	*bytes = roundup((uint64_t)given, 1 << 20);
	return nullptr;
}

/* `text` is NODE or NODE:DEVICE. */
static json_t *read_copy(struct netd *n, const char *text, struct volume_copy *copy)
{
	const char *colon = strchr(text, ':');
	_free_ char *node = must(strndup(text, strcspn(text, ":")));

	*copy = (struct volume_copy){.node = member_find_node_by_name(n->member, node)};
	if (!copy->node)
		return answer_error("`netctl nodes` lists the nodes", "there is no node '%s'", node);
	if (!member_node_is_alive(n->member, copy->node) || member_node_is_witness(n->member, copy->node))
		return answer_error("choose a node that is up and not a witness; see `netctl nodes`",
				    "node '%s' cannot hold a copy", node);
	if (colon && (colon[1] != '/' || strlen(colon) > sizeof(copy->device)))
		return answer_error("use an absolute path of at most 127 characters",
				    "the device of %s is not valid", node);
	strcpy(copy->device, colon ? colon + 1 : "");
	return nullptr;
}

/* ---- create ---- */

static uint32_t free_number(struct netd *n)
{
	bool used[VOLUMES_MAX + 1] = {0};
	const struct kddm_object *obj;
	uint32_t index = 0;

	kddm_for_each(n->sets.volumes, obj) used[volume_record_of_object(obj)->number - VOLUME_FIRST] = true;
	while (used[index])
		index++;
	return VOLUME_FIRST + index;
}

static json_t *take_named_nodes(struct command *c, struct volume_table_record *v)
{
	json_t *nodes = c->args.nodes, *error = nullptr;

	if (json_array_size(nodes) != v->copies)
		return answer_error("name one node for each copy, or change --copies",
				    "--nodes does not name %u nodes", v->copies);
	for (size_t i = 0; i < v->copies && !error; i++)
		error = read_copy(c->netd, json_string_value(json_array_get(nodes, i)) ?: "",
				  i ? &v->mirror : &v->owner);
	if (!error && v->owner.node == v->mirror.node)
		return answer_error("name two different nodes", "both copies would be on one node");
	return error;
}

static json_t *choose_nodes(struct command *c, struct volume_table_record *v)
{
	struct netd *n = c->netd;
	const uint32_t self = member_own_node_number(n->member);
	const bool fits_here =
		DECODE(room_reply, json_object_get(c->survey, member_own_node_name(n->member))).room;
	const char *node;
	json_t *answer;

	v->owner.node = *v->from || (fits_here && !member_node_is_drained(n->member, self))
				? self
				: volume_best_node_for_new_copy(n, c->name, v, c->survey);
	v->sector_bytes =
		DECODE(room_reply, json_object_get(c->survey, member_node_name(n->member, v->owner.node)))
			.sector;
	v->mirror.node = v->copies > 1 ? volume_best_node_for_new_copy(n, c->name, v, c->survey) : 0;
	if (v->owner.node && (v->mirror.node || v->copies == 1))
		return nullptr;
	json_object_foreach(c->survey, node, answer)
	{
		if (field_string(answer, "error"))
			return answer_error(
				"run `netctl check` on the nodes, or free space in " VOLUME_STATE_DIR,
				"too few nodes can hold a copy; %s: %s", node, field_text(answer, "error"));
	}
	return answer_error("add or resume a node whose disk has the same sector size, or use --copies 1",
			    "too few nodes can hold a copy");
}

/* `text` is NODE or NODE:DEVICE. */
static bool has_copy(struct netd *n, const struct volume_table_record *v, const char *text)
{
	const char *colon = strchr(text, ':');
	_free_ char *node = must(strndup(text, strcspn(text, ":")));
	const struct volume_copy *copy = volume_copy_on_node(v, member_find_node_by_name(n->member, node));

	return copy && copy->node && !strcmp(copy->device, colon ? colon + 1 : "");
}

/* A migration exchanges the roles of the copies, so the order of --nodes does not count. */
static json_t *compare_existing(struct command *c, const struct volume_table_record *v,
				const struct volume_table_record *wanted)
{
	json_t *nodes = c->args.nodes;

	if (v->bytes != wanted->bytes)
		return answer_error("choose another name, or use `netctl volume grow`",
				    "it exists with a size of %llu MiB", (unsigned long long)v->bytes >> 20);
	if (v->copies != wanted->copies)
		return answer_error("choose another name; the number of copies cannot change",
				    "it exists with --copies %u", v->copies);
	if (*wanted->from && strcmp(v->from, wanted->from) != 0)
		return answer_error("choose another name", "it exists, and was not created from %s",
				    wanted->from);
	for (size_t i = 0; i < json_array_size(nodes); i++) {
		const char *text = json_string_value(json_array_get(nodes, i)) ?: "";

		if (!has_copy(c->netd, v, text))
			return answer_error("choose another name, or use `netctl volume move`",
					    "it exists, and has no copy at %s", text);
	}
	return nullptr;
}

static json_t *edit_create(struct command *c, struct volume_table_record *v)
{
	const char *from = c->args.from ?: "";
	struct volume_table_record fresh = {.id = volume_random_id(),
					    .since_ms = (uint64_t)realtime_ms(),
					    .generation = volume_get_cluster_generation(c->netd),
					    .number = free_number(c->netd),
					    .phase = VOLUME_ALONE,
					    .sector_bytes = c->sector,
					    .verification.ended_ms = (uint64_t)realtime_ms(),
					    .copies = c->args.copies == 1 ? 1 : 2};
	json_t *error = read_size(c, &fresh.bytes);

	if (error)
		return error;
	if (*from && (*from != '/' || strlen(from) >= sizeof(fresh.from)))
		return answer_error("use an absolute path of at most 511 characters", "--from is not valid");
	strcpy(fresh.from, from);
	if (v->id)
		return compare_existing(c, v, &fresh);
	if (fresh.number == VOLUME_FIRST + VOLUMES_MAX)
		return answer_error("delete a volume first", "the cluster already has %d volumes",
				    VOLUMES_MAX);
	*v = fresh;
	error = c->args.nodes ? take_named_nodes(c, v) : choose_nodes(c, v);
	v->seeded = !*v->owner.device;
	return error;
}

/* ---- grow, move, verify, retry and del ---- */

static void announce(struct command *c, const struct volume_table_record *v, uint64_t compared_bytes)
{
	if (!c->notice && v->phase == VOLUME_MIRRORED)
		c->notice = volume_resync_duration_warning(compared_bytes);
}

/* ext4 writes the new inode tables, which take 1/64 of the added space. */
static json_t *edit_grow(struct command *c, struct volume_table_record *v)
{
	const uint64_t before = v->bytes;
	json_t *error = read_size(c, &v->bytes);

	if (!error && v->bytes < before)
		return answer_error("create a smaller volume and copy the files",
				    "it has %llu MiB and cannot shrink", (unsigned long long)before >> 20);
	if (!error && v->bytes > before && (!v->owner.bytes || !volume_copy_is_usable(c->netd, &v->owner)))
		return answer_error(SEE_VOLUMES, "its current copy is not available");
	if (!error && v->bytes > before)
		announce(c, v, (v->bytes - before) / (*v->owner.device || *v->mirror.device ? 1 : 64));
	return error;
}

static json_t *edit_move(struct command *c, struct volume_table_record *v)
{
	struct netd *n = c->netd;
	const char *from = c->args.from ?: "";
	json_t *error = read_copy(n, c->args.to ?: "", &v->next);

	if (error)
		return error;
	v->yields = !strcmp(from, member_node_name(n->member, v->owner.node));
	if (!v->yields && (v->copies == 1 || strcmp(from, member_node_name(n->member, v->mirror.node)) != 0))
		return answer_error(SEE_VOLUMES, "it has no copy on %s", from);
	if (volume_copy_on_node(v, v->next.node))
		return answer_error(SEE_VOLUMES, "it already has a copy on %s",
				    member_node_name(n->member, v->next.node));
	if (volume_check_app_placement_on_node(n, c->name, v, v->next.node) == RULES_OTHER_NODES)
		return answer_error("choose another node, or change that option first",
				    "--nodes of its application excludes %s",
				    member_node_name(n->member, v->next.node));
	if (v->yields && volume_node_of_using_app(&n->sets, v))
		return answer_error("migrate or stop that application first", "%s uses the copy on %s",
				    v->app, from);
	if (!volume_copy_is_usable(n, &v->owner))
		return answer_error(SEE_VOLUMES, "its current copy is not available");
	if (v->yields && v->mirror.node && v->phase != VOLUME_MIRRORED)
		return answer_error("wait for the mirror, or move the mirror first",
				    "the copy on %s is the only current one", from);
	announce(c, v, v->bytes);
	if (v->survey.used) /* the files may have been repaired since */
		v->survey.node = 0;
	return v->yields && v->mirror.node ? nullptr : volume_refuse_new_mirror(n, v);
}

static json_t *edit_verify(struct command *c, struct volume_table_record *v)
{
	const enum volume_verify_cause cause = c->args.only_compare ? VERIFY_DRY_RUN : VERIFY_REQUESTED;

	if (!volume_copy_is_usable(c->netd, &v->owner) || !volume_copy_is_usable(c->netd, &v->mirror))
		return answer_error(SEE_VOLUMES, "it does not have two usable copies to compare");
	if (v->findings.undecided && v->phase == VOLUME_ALONE)
		return volume_refuse_new_mirror(c->netd, v);
	if (cause == VERIFY_DRY_RUN && v->verification.cause && v->verification.cause != cause)
		return answer_error_of(KIND_BUSY, "wait for its result; " SEE_VOLUMES,
				       "a verification is running");
	if (v->verification.cause != cause)
		volume_record_begin_verification(v, cause);
	return nullptr;
}

static json_t *edit_retry(struct command *c, struct volume_table_record *v)
{
	v->retries++;
	if (v->survey.used)
		v->survey.node = 0;
	/* Without a mirror, no verification can withdraw the findings that keep it from being replaced. */
	if (v->mirror.report.failed == COPY_DAMAGED ||
	    !member_node_is_alive(c->netd->member, v->mirror.node)) {
		memset(v->findings.unreadable, 0, sizeof(v->findings.unreadable));
		v->findings.unsaved = v->findings.undecided ? v->findings.unsaved : 0;
	}
	return nullptr;
}

static json_t *refuse_in_use(struct command *c, const struct volume_table_record *v)
{
	char service[APP_NAME_MAX];

	if (service_find_name_by_volume(&c->netd->sets, c->name, service))
		return answer_error("delete that service first", "it belongs to service %s", service);
	return volume_node_of_using_app(&c->netd->sets, v)
		       ? answer_error("stop that application first", "it is in use by %s", v->app)
		       : nullptr;
}

static json_t *edit_del(struct command *c, struct volume_table_record *v)
{
	volume_drop_copy_and_schedule_erase(v, &v->owner);
	volume_drop_copy_and_schedule_erase(v, &v->mirror);
	v->next = (struct volume_copy){0};
	v->phase = VOLUME_DELETING;
	return refuse_in_use(c, v);
}

/* ---- the common sequence ---- */

static void proceed(struct command *c);

static void command_free(struct command *c)
{
	json_decref(c->args.json);
	json_decref(c->survey);
	json_decref(c->notice);
	free(c);
}

/* Steals `error`. */
static void finish(struct command *c, json_t *error, bool changed)
{
	if (error)
		ctl_fail(c->request, error_cause(error), field_string(error, "remedy"), "volume %s: %s",
			 c->name, field_text(error, "error"));
	else
		ctl_reply_ok(c->request, json_pack("[{ss sb sO*}]", "volume", c->name, "changed", changed,
						   "notice", c->notice));
	json_decref(error);
	command_free(c);
}

static void on_written(void *arg, const struct kddm_batch_result *result)
{
	const int err = kddm_result_error(result);
	struct command *c = arg;

	if (!err) {
		finish(c, nullptr, true);
	} else if (!result->status && c->tries++ < TRIES_MAX) {
		proceed(c);
	} else {
		ctl_reply_table_write_error(c->request, err, c->name);
		command_free(c);
	}
}

static void on_probed(void *arg, int status, json_t *answer)
{
	struct command *c = arg;

	c->sector = c->sector ?: DECODE(room_reply, answer).sector;
	if (DECODE(room_reply, answer).caches && (c->edit == edit_create || c->edit == edit_move) &&
	    !kind_is_accepted(KIND_VOLATILE_CACHE, c->args.accept))
		finish(c,
		       answer_error_of(KIND_VOLATILE_CACHE,
				       "turn the disk's cache off, omit the device to use an image file, or "
				       "pass --accept volatile-cache",
				       "the device on %s has a volatile write cache, so a failure could lose "
				       "acknowledged writes or leave fsync() hanging",
				       member_node_name(c->netd->member, c->probed[0])),
		       false);
	else if (DECODE(room_reply, answer).room)
		proceed(c);
	else
		finish(c,
		       answer_error_of(error_cause(answer), field_string(answer, "remedy"), "%s: %s",
				       member_node_name(c->netd->member, c->probed[0]),
				       rpc_reply_describe_failure(status, answer)),
		       false);
}

/* Returns true if the node is being asked. */
static bool probe(struct command *c, const struct volume_table_record *v, const struct volume_copy *copy)
{
	json_auto_t *request = nullptr;

	if (!volume_copy_is_usable(c->netd, copy) || copy->node == c->probed[0] || copy->node == c->probed[1])
		return false;
	c->probed[1] = c->probed[0];
	c->probed[0] = copy->node;
	request = volumes_build_space_probe_request(c->name, v, copy->device,
						    copy == &v->owner && !copy->bytes ? v->from : "");
	peer_call(c->netd->peers, copy->node, VOLUME_PROBE_OP, request, VOLUME_PROBE_MS, on_probed, c);
	return true;
}

/* Two nodes must not give the same number to different volumes, so every creation also rewrites one common object. */
static void write_record(struct command *c, const struct kddm_object *obj,
			 const struct volume_table_record *v)
{
	static const char key[] = "volumes/created";
	struct kddm_set *conf = kddm_find_set_by_id(c->netd->kddm, OBJECT_CONF);
	const struct kddm_object *last = kddm_find_object(conf, key, strlen(key));
	struct kddm_batch *b = kddm_batch_new(c->netd->kddm, true);

	if (obj) {
		kddm_require(b, volume_batch_add_put_or_remove(b, &c->netd->sets, obj, v));
	} else {
		kddm_require(b, kddm_put(b, conf, key, strlen(key), c->name, strlen(c->name),
					 last ? last->version : KDDM_ABSENT));
		kddm_require(b, kddm_put(b, c->netd->sets.volumes, c->name, strlen(c->name), v, sizeof(*v),
					 KDDM_ABSENT));
	}
	kddm_batch_set_note(b, ctl_request_note(c->request));
	kddm_batch_submit(b, on_written, c);
}

static void proceed(struct command *c)
{
	const struct kddm_object *obj = volume_find(&c->netd->sets, c->name);
	struct volume_table_record v = obj ? *volume_record_of_object(obj) : (struct volume_table_record){0};
	json_t *error;

	if (!obj && c->edit != edit_create)
		error = answer_error("`netctl volumes` lists the volumes", "there is no such volume");
	else if (v.phase == VOLUME_DELETING && c->edit != edit_del && c->edit != edit_retry)
		error = answer_error_of(KIND_BUSY, "wait until its nodes have erased their copies",
					"it is being deleted");
	else
		error = c->edit(c, &v);
	if (error || (obj && !memcmp(&v, volume_record_of_object(obj), sizeof(v))))
		finish(c, error, false);
	else if (c->edit == edit_move ? probe(c, &v, &v.next)
				      : c->edit != edit_verify && c->edit != edit_retry &&
						(probe(c, &v, &v.owner) || probe(c, &v, &v.mirror)))
		return;
	else if (c->args.dry_run)
		finish(c, nullptr, true);
	else
		write_record(c, obj, &v);
}

static void on_surveyed(void *arg, json_t *answers)
{
	struct command *c = arg;

	c->survey = json_incref(answers);
	proceed(c);
}

static void begin(struct netd *n, struct ctl_request *r, json_t *args, edit_fn *edit)
{
	const struct volume_edit_arguments given = DECODE(volume_edit_arguments, args);
	const char *name = given.volume ?: "";
	json_auto_t *request = ENCODE(room_request, .bytes = (uint64_t)given.bytes);
	struct command *c;

	if (!app_name_is_valid(name)) {
		ctl_fail(r, CTL_USAGE, "use 1 to 63 letters, digits, '.', '_' and '-'",
			 "invalid volume name");
		return;
	}
	c = must(malloc(sizeof(*c)));
	*c = (struct command){n, r, given, name, edit};
	json_incref(args);
	if (edit == edit_create && !given.nodes)
		datapath_ask(n->datapath, 0, VOLUME_PROBE_OP, request, VOLUME_PROBE_MS, on_surveyed, c);
	else
		proceed(c);
}

static void ctl_create(void *arg, struct ctl_request *r, json_t *args)
{
	begin(arg, r, args, edit_create);
}

static void ctl_grow(void *arg, struct ctl_request *r, json_t *args)
{
	begin(arg, r, args, edit_grow);
}

static void ctl_move(void *arg, struct ctl_request *r, json_t *args)
{
	begin(arg, r, args, edit_move);
}

static void ctl_verify(void *arg, struct ctl_request *r, json_t *args)
{
	begin(arg, r, args, edit_verify);
}

static void ctl_retry(void *arg, struct ctl_request *r, json_t *args)
{
	begin(arg, r, args, edit_retry);
}

static void ctl_del(void *arg, struct ctl_request *r, json_t *args)
{
	begin(arg, r, args, edit_del);
}

void volume_commands_register(struct netd *n)
{
	ctl_register_command(n->ctl, "volume-create", CTL_ROOT | CTL_QUORUM, ctl_create, n);
	ctl_register_command(n->ctl, "volume-grow", CTL_ROOT | CTL_QUORUM, ctl_grow, n);
	ctl_register_command(n->ctl, "volume-move", CTL_ROOT | CTL_QUORUM, ctl_move, n);
	ctl_register_command(n->ctl, "volume-verify", CTL_ROOT | CTL_QUORUM, ctl_verify, n);
	ctl_register_command(n->ctl, "volume-compare", CTL_ROOT | CTL_QUORUM, ctl_verify, n);
	ctl_register_command(n->ctl, "volume-retry", CTL_ROOT | CTL_QUORUM, ctl_retry, n);
	ctl_register_command(n->ctl, "volume-del", CTL_ROOT | CTL_QUORUM, ctl_del, n);
}
