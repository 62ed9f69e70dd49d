// SPDX-License-Identifier: GPL-2.0
/* Builds the log entry of a command: the service's object, what the service keeps, and the indexes of its instances. */
#include "command.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/json_words.h"
#include "userland/netd/datapath/vips/vips_publish.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/tables/records/kept_table.h"

#define VERDICT_FLAGS (SERVICE_FAILED | SERVICE_WORKED | SERVICE_UNPROVEN)
#define LIVE_FLAGS    (SERVICE_AFTER | SERVICE_DATA)

struct change {
	struct service_command *command;
	const struct replicated_tables *sets;
	struct kddm_batch *batch;
	const struct kddm_object *service; /* NULL if there is none */
	struct service_record was, *is;
	json_t *old, *definition; /* `old` is NULL for a new service */
	bool redefines;
	bool is_undoable; /* the old state becomes the one to which a rollback returns */
	bool restarts;
	bool updates; /* the options change, which alone may need no restart */
};

/* ---- the weight of a single backend; COMPAT(0.6): also the overrides of its `netctl rules` ---- */

static void forget_overrides(const struct service_command *c, json_t *kept, bool rules_change)
{
	json_t *given = c->args.given, *unused;
	const char *name;

	if (!given && rules_change)
		json_object_del(kept, "rules");
	if (json_object_get(given, "weight"))
		json_object_del(kept, "weight");
	json_object_foreach(given, name, unused)
	{
		json_object_del(json_object_get(kept, "rules"), name);
	}
}

bool service_command_ends_override(const struct service_command *c)
{
	const struct kddm_object *obj;
	char name[APP_NAME_MAX];

	kddm_for_each(c->netd->sets.kept, obj)
	{
		json_auto_t *before = nullptr, *after = nullptr;

		service_state_key_to_service_name(obj, name);
		if (strcmp(name, c->name) || memchr(obj->key, '/', obj->key_len))
			continue;
		tables_key_to_app_name(obj, name);
		before = service_state_table_get(&c->netd->sets, name);
		after = json_deep_copy(before);
		forget_overrides(c, after, false);
		if (!json_equal(before, after))
			return true;
	}
	return false;
}

/* ---- the service's object ---- */

static bool needs_restart(json_t *old, json_t *definition)
{
	json_auto_t *a = json_copy(old), *b = json_copy(definition);

	service_remove_ordering(a);
	service_remove_ordering(b);
	json_object_del(a, "options");
	json_object_del(b, "options");
	return !json_equal(a, b) || !fixed_options_match(old, definition);
}

static json_t *copy_without_data(json_t *definition)
{
	json_t *copy = json_deep_copy(definition);

	json_object_del(copy, "data");
	option_remove(copy, "data");
	option_remove(json_object_get(copy, "unit"), "data");
	return copy;
}

/* Returns true if the running instance can adopt the new --data directories. An image would need new mounts. */
static bool only_adds_data(const struct change *ch)
{
	const struct kddm_object *obj = service_find_instance(ch->sets, ch->command->name, 0);
	const struct service_instance_record *v = obj ? obj->value : nullptr;
	json_auto_t *a = copy_without_data(ch->old), *b = copy_without_data(ch->definition);
	json_t *dir;
	size_t i;

	json_array_foreach(json_object_get(ch->old, "data"), i,
			   dir) if (!field_contains(ch->definition, "data",
						    json_string_value(dir))) return false;
	/* COMPAT(0.6): its supervisors would ignore the directories. */
	return v && v->state == INSTANCE_RUNNING && v->level >= LEVEL_0_7 &&
	       member_all_have_feature_level(ch->command->netd->member, LEVEL_0_7) &&
	       !option_value(ch->definition, "image") && !needs_restart(a, b);
}

static void apply_definition(struct change *ch)
{
	const struct service_command *c = ch->command;
	json_auto_t *kept = service_state_table_get(ch->sets, c->name);
	json_t *earlier_image = c->verb == VERB_ROLLBACK ? json_object_get(kept, "previous_image") : nullptr;
	const bool differs = needs_restart(ch->old, ch->definition), adopts = differs && only_adds_data(ch);
	struct service_record *v = ch->is;

	ch->restarts = (differs && !adopts) ||
		       (earlier_image && !json_equal(earlier_image, json_object_get(kept, "image")));
	ch->updates = ch->old && !json_equal(json_object_get(ch->old, "options"),
					     json_object_get(ch->definition, "options"));
	ch->updates |= adopts || (ch->old && service_command_ends_override(c));
	ch->redefines = ch->old && (ch->restarts || !json_equal(ch->old, ch->definition));
	if (c->args.stopped)
		v->goal = SERVICE_STOP;
	else if (!ch->old)
		v->goal = SERVICE_RUN;
	v->instances = c->wanted.instances;
	if (ch->old && !ch->redefines)
		return;
	v->text_at = sizeof(*v);
	v->first_node = c->wanted.first_node ?: c->wanted.flags & SERVICE_DATA ? v->first_node : 0;
	v->flags = ch->restarts ? c->wanted.flags : (v->flags & ~LIVE_FLAGS) | (c->wanted.flags & LIVE_FLAGS);
	if (ch->updates)
		v->flags = (v->flags & ~VERDICT_FLAGS) | (c->wanted.flags & VERDICT_FLAGS);
	v->rules = c->wanted.rules;
}

static bool all_running(const struct change *ch)
{
	for (unsigned int i = 0; i < ch->is->instances; i++) {
		const struct kddm_object *obj = service_find_instance(ch->sets, ch->command->name, i);
		const struct service_instance_record *v = obj ? obj->value : nullptr;

		if (!v || v->state != INSTANCE_RUNNING || *v->waits)
			return false;
	}
	return true;
}

/* After a change that has failed, a rollback must still find the definition that some instances run. */
static bool previous_still_runs(const struct change *ch)
{
	const struct kddm_object *previous = service_state_get_prev_definition(ch->sets, ch->command->name);
	const uint64_t generation = previous ? ((const struct service_record *)previous->value)->generation
					     : ch->was.generation;

	for (unsigned int i = 0; generation != ch->was.generation && i < ch->was.instances; i++) {
		const struct kddm_object *obj = service_find_instance(ch->sets, ch->command->name, i);
		const struct service_instance_record *v = obj ? obj->value : nullptr;

		if (v && v->state == INSTANCE_RUNNING && v->generation == generation)
			return true;
	}
	return false;
}

/* Returns true if the stored definition was started, has never run for long, and has no instance that runs without failures. */
static bool has_not_worked(const struct change *ch)
{
	_free_ struct service_instance_status *all =
		service_list_instance_statuses(ch->command->netd, ch->command->name, ch->was.instances);

	if (ch->was.flags & SERVICE_WORKED)
		return false;
	if (ch->was.goal != SERVICE_RUN)
		return ch->was.flags & SERVICE_FAILED;
	for (const struct service_instance_status *s = all; s < all + ch->was.instances; s++)
		if (s->healthy && !s->value->failures && !instance_is_outdated(&ch->was, s->value))
			return false;
	return true;
}

static bool previous_is_better(const struct change *ch)
{
	const struct kddm_object *previous = service_state_get_prev_definition(ch->sets, ch->command->name);

	return previous_still_runs(ch) ||
	       (previous && ch->was.flags & SERVICE_FAILED &&
		!(((const struct service_record *)previous->value)->flags & SERVICE_FAILED));
}

/* The verdict stays with the definition: in the service's object, or in the copy for a rollback. */
static void judge_definition(struct change *ch)
{
	const uint8_t failed = has_not_worked(ch) ? SERVICE_FAILED : 0;

	ch->was.flags = (ch->was.flags & ~SERVICE_FAILED) | failed;
	if (!ch->redefines || !(ch->restarts || ch->updates))
		ch->is->flags = (ch->is->flags & ~SERVICE_FAILED) | failed;
	else if (ch->command->verb != VERB_ROLLBACK)
		ch->is->flags &= ~VERDICT_FLAGS;
}

/* A rollback restores the mark of its definition. */
static bool needs_proof(const struct change *ch)
{
	return ch->command->verb != VERB_ROLLBACK && ch->is->goal != SERVICE_DELETE &&
	       (!ch->old || (ch->redefines && (ch->restarts || ch->updates)) ||
		ch->is->instances > ch->was.instances);
}

/* A rollback leaves the instances alone that still run the previous definition. Only a restart undoes an adoption of data. */
static uint64_t next_generation(const struct change *ch)
{
	const bool has_restarted = generation_of_process(ch->command->wanted.generation) !=
				   generation_of_process(ch->was.generation);

	if (ch->command->verb == VERB_ROLLBACK &&
	    ((ch->restarts && has_restarted) || previous_still_runs(ch)))
		return ch->command->wanted.generation;
	return ch->restarts ? ch->is->serial : generation_after_update(ch->was.generation, ch->is->serial);
}

/* Returns true if the command changes the service. */
static bool apply_verb(struct change *ch)
{
	const struct service_command *c = ch->command;
	const bool retries = c->verb == VERB_START || (c->verb == VERB_AWAIT && c->args.retry);
	json_auto_t *kept = service_state_table_get(ch->sets, c->name);
	struct service_record *v = ch->is;

	if (c->definition && c->verb != VERB_AWAIT)
		apply_definition(ch);
	if (!c->definition || c->verb == VERB_RESTART)
		v->goal = c->verb == VERB_STOP	? SERVICE_STOP
			  : c->verb == VERB_DEL ? SERVICE_DELETE
						: SERVICE_RUN;
	ch->restarts |= c->verb == VERB_RESTART || (ch->was.goal != SERVICE_RUN && v->goal == SERVICE_RUN);
	ch->redefines |= c->args.pull && json_object_get(kept, "image");
	if (!ch->restarts && !ch->redefines && !ch->updates && !(retries && !all_running(ch)) &&
	    !memcmp(&ch->was, v, sizeof(*v)))
		return false;
	if (ch->old)
		judge_definition(ch);
	if (needs_proof(ch))
		v->flags |= SERVICE_UNPROVEN;
	ch->is_undoable = ch->old && (ch->redefines || v->instances != ch->was.instances) &&
			  (c->verb == VERB_ROLLBACK || !previous_is_better(ch));
	v->serial++;
	if (ch->restarts || ch->updates)
		v->generation = next_generation(ch);
	return true;
}

/* Without a new definition, the stored text stays, because its converted form may be too long. */
static int put_service(const struct change *ch)
{
	const uint64_t version = ch->service ? ch->service->version : KDDM_ABSENT;
	const char *name = ch->command->name;
	_free_ struct service_record *copy = nullptr;

	if (ch->command->definition)
		return service_batch_add_put(ch->batch, ch->sets->services, name, strlen(name), ch->is,
					     ch->definition, version);
	copy = service_copy_with_flags(ch->service, ch->is->flags);
	*copy = *ch->is;
	return kddm_put(ch->batch, ch->sets->services, name, strlen(name), copy, ch->service->value_len,
			version);
}

/* ---- what the service keeps ---- */

static bool option_changes(const struct change *ch, const char *option)
{
	return strcmp(option_value(ch->old, option) ?: "", option_value(ch->definition, option) ?: "");
}

/* An item is resolved again only if the option that it comes from has changed. */
static void forget_changed(const struct change *ch, json_t *kept)
{
	const bool renames = (ch->was.flags ^ ch->is->flags) & SERVICE_SHARED;

	if (renames || option_changes(ch, "home") ||
	    strcmp(field_text(ch->old, "node"), field_text(ch->definition, "node")))
		json_object_del(kept, "home");
	if (renames || option_changes(ch, "weight"))
		json_object_del(kept, "weight");
	if (renames)
		json_object_del(kept, "rules");
	forget_overrides(ch->command, kept, memcmp(&ch->was.rules, &ch->is->rules, sizeof(ch->is->rules)));
}

static void set_or_remove(json_t *object, const char *key, json_t *value)
{
	if (value)
		json_object_set(object, key, value);
	else
		json_object_del(object, key);
}

static void change_image(const struct change *ch, json_t *kept)
{
	json_auto_t *image = json_incref(json_object_get(kept, "image"));
	const bool was_pulling = field_true(kept, "pull");
	const bool pulls = ch->command->args.pull ||
			   (ch->restarts && !strcmp(option_value(ch->definition, "pull") ?: "", "always"));

	if (ch->command->verb == VERB_ROLLBACK) {
		set_or_remove(kept, "image",
			      json_object_get(kept, "previous_image")
				      ?: option_changes(ch, "image") ? nullptr
								     : image);
		json_object_del(kept, "pull");
	} else if (pulls || option_changes(ch, "image")) {
		json_object_del(kept, "image");
		set_or_remove(kept, "pull", pulls ? json_true() : nullptr);
	}
	if (image && ch->redefines && ch->restarts)
		set_or_remove(kept, "redefined", ch->command->verb == VERB_ROLLBACK ? nullptr : json_true());
	/* While a pull is pending, the instances still run the previous image. */
	if (ch->is_undoable && (image || !was_pulling))
		set_or_remove(kept, "previous_image", image);
}

/* A new service begins with the values of --resolved, and with the undeclared files of a deleted one. */
static json_t *first_kept(const struct change *ch)
{
	json_auto_t *left = service_state_table_get(ch->sets, ch->command->name);
	json_t *resolved = ch->command->args.resolved, *mark = json_object_get(left, KEPT_MARK);
	const char *digest = field_string(resolved, "digest");

	return json_pack("{ss* ss* so* sO*}", "home", field_string(resolved, "home"), "hostname",
			 field_string(resolved, "hostname")
				 ?: mark ? field_string(left, "hostname")
					 : nullptr,
			 "image", digest ? json_pack("{ss}", "digest", digest) : nullptr, KEPT_MARK, mark);
}

/* Updates the objects of the backends, and removes all that a deleted service of this name has left. */
static int put_other_kept(const struct change *ch)
{
	const struct kddm_object *obj;
	char name[APP_NAME_MAX];
	int err = 0;

	kddm_for_each(ch->sets->kept, obj)
	{
		json_auto_t *kept = nullptr;

		service_state_key_to_service_name(obj, name);
		if (err || strcmp(name, ch->command->name) || obj->key_len == strlen(name))
			continue;
		if (!ch->old) {
			err = kddm_remove(ch->batch, ch->sets->kept, obj->key, obj->key_len, KDDM_ANY);
		} else if (memchr(obj->key, '@', obj->key_len)) {
			tables_key_to_app_name(obj, name);
			kept = service_state_table_get(ch->sets, name);
			forget_changed(ch, kept);
			err = service_state_batch_add_put(ch->batch, ch->sets, name, kept);
		}
	}
	return err;
}

static int put_kept(const struct change *ch)
{
	json_auto_t *kept = ch->old ? service_state_table_get(ch->sets, ch->command->name) : first_kept(ch),
		    *empty = json_object();
	const bool is_ordered = ch->is->flags & SERVICE_AFTER ||
				field_true(json_object_get(ch->definition, "unit"), "probe");
	int err = 0;

	if (ch->is->goal == SERVICE_DELETE || (is_ordered && (ch->redefines || !ch->old)))
		err = service_state_batch_add_put(ch->batch, ch->sets, KEPT_ORDER, empty);
	if (ch->command->args.abandons_files)
		json_object_set(json_object_get(kept, KEPT_MARK), "abandoned", json_true());
	else if (!ch->restarts && !ch->redefines && !ch->updates && !ch->is_undoable)
		return err;
	if (!json_equal(ch->old, ch->definition))
		json_object_set(kept, KEPT_WAITS, json_true());
	if (ch->old) {
		forget_changed(ch, kept);
		change_image(ch, kept);
	}
	if (ch->is_undoable)
		err = err
			      ?: service_state_batch_add_prev_definition(ch->batch, ch->sets, ch->service,
									 ch->was.flags);
	return err ?: service_state_batch_add_put(ch->batch, ch->sets, ch->command->name, kept) ?: put_other_kept(ch);
}

/* ---- fewer instances ---- */

/* Gives the record at `from`, which may be absent, the index `to`. */
static int renumber(const struct change *ch, unsigned int from, unsigned int to)
{
	const struct kddm_object *source = service_find_instance(ch->sets, ch->command->name, from),
				 *target = service_find_instance(ch->sets, ch->command->name, to);
	const uint64_t version = target ? target->version : KDDM_ABSENT;
	char key[INSTANCE_KEY_SIZE];
	struct service_instance_record v;

	service_format_instance_key(ch->command->name, to, key);
	if (!source)
		return kddm_remove(ch->batch, ch->sets->services, key, strlen(key), version);
	tables_copy_value_zero_padded(source, &v, sizeof(v));
	v.index = (uint16_t)to;
	return kddm_put_and_take_ownership(ch->batch, ch->sets->services, key, strlen(key), &v, sizeof(v),
					   version, source->owner);
}

/* Swaps the worst instance that would stay with the best that would go, as long as that is a gain. */
static int keep_best_instances(const struct change *ch)
{
	_free_ struct service_instance_status *all =
		service_list_instance_statuses(ch->command->netd, ch->command->name, ch->was.instances);
	int worth[SERVICE_INSTANCES_MAX], err = 0;
	const unsigned int count = ch->is->instances;

	for (unsigned int i = 0; i < ch->was.instances; i++)
		worth[i] = instance_scale_down_keep_priority(ch->is, &all[i]);
	while (!err) {
		unsigned int worst = 0, best = count;

		for (unsigned int i = 0; i < ch->was.instances; i++) {
			worst = i < count && worth[i] < worth[worst] ? i : worst;
			best = i >= count && worth[i] > worth[best] ? i : best;
		}
		if (worth[best] <= worth[worst])
			break;
		err = renumber(ch, best, worst) ?: renumber(ch, worst, best);
		worth[worst] = worth[best];
		worth[best] = 0;
	}
	return err;
}

int service_command_add_to_batch(struct service_command *c, struct kddm_batch *b, struct service_record *v)
{
	const struct kddm_object *obj = service_find(&c->netd->sets, c->name);
	struct change ch = {.command = c, .sets = &c->netd->sets, .batch = b, .service = obj, .is = v};
	json_auto_t *stored = obj ? service_parse_definition(obj) : nullptr;
	int err;

	*v = ch.was = obj ? *(const struct service_record *)obj->value
			  : (struct service_record){.goal = SERVICE_DELETE};
	ch.old = ch.was.goal == SERVICE_DELETE ? nullptr : stored;
	ch.definition = c->definition ?: stored;
	if (!apply_verb(&ch))
		return KDDM_NO_CHANGE;
	c->has_previous = ch.redefines || ch.is_undoable;
	if (!ch.old && c->definition) {
		json_auto_t *vips = json_words_split(field_string(c->args.resolved, "vips"));

		vips_declare_app(c->netd, b, c->name, vips);
	}
	err = put_service(&ch) ?: put_kept(&ch);
	return err ?: v->instances < ch.was.instances ? keep_best_instances(&ch) : 0;
}

struct service_record service_command_record_for_instance(const struct service_command *c,
							  const struct service_record *was,
							  const struct service_record *is, const char *app)
{
	json_auto_t *kept = service_state_table_get(&c->netd->sets, app);
	struct service_record wanted = *is;

	forget_overrides(c, kept, memcmp(&was->rules, &is->rules, sizeof(is->rules)));
	app_rules_parse(json_object_get(kept, "rules"), &wanted.rules);
	return wanted;
}
