// SPDX-License-Identifier: GPL-2.0
#include "node_files.h"

#include <glob.h>

#include "userland/netd/services/unit_description.h"
#include "userland/lib/proto/messages/services.h"
#include "userland/lib/appfiles/made_journal.h"
#include "userland/lib/proto/formats/history_file.h"
#include "userland/lib/proto/options/unit.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/ask.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/paths.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/tables/records/data_table.h"
#include "userland/netd/tables/records/service_table.h"

#define UNSETTLED_MS 1000
#define RETRY_MS     30000
#define SURVEY_MS    5000 /* `netctl status` must answer although a node does not */
#define RESUME_MS    240000
#define FOLLOW_MS    10000
#define POLL_MS	     100

static struct {
	struct netd *netd; /* NULL after service_unit_and_log_reconciler_stop() */
	struct later *due;
	struct child *blocker;
	json_t *blocked;  /* {UNIT: true} of the last run of the blocker; NULL if unknown */
	json_t *removed;  /* {NAME: true}: the services that were deleted since the last update */
	uint64_t changes; /* counts the events after which a proxy may have the wrong state */
	uint64_t begun,
		followed; /* `changes` at the start of the last run of the blocker, and of the last one that has ended */
} files;

/* ---- following the table ---- */

static void update(void *arg);

static void update_in(uint64_t ms)
{
	deferred_call_cancel(&files.due);
	if (files.netd)
		files.due = deferred_call_schedule(files.netd->loop, ms, update, nullptr);
}

static bool is_member(struct netd *n)
{
	return member_get_own_status(n->member) != MEMBER_IDLE;
}

static void remove_unused_logs(struct netd *n)
{
	_cleanup_(globfree) glob_t found = {0};
	char name[APP_NAME_MAX], output[PATH_MAX];

	glob(HISTORY_DIR "/*.log{,.1}", GLOB_BRACE, nullptr, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *file = basename(found.gl_pathv[i]), *end = strrchr(file, '.');

		end = strchr(file, '@') ?: end[1] == '1' ? end - strlen(".log") : end;
		snprintf(name, sizeof(name), "%.*s", (int)(end - file), file);
		if (is_member(n) && service_find(&n->sets, name))
			continue;
		unlink(found.gl_pathv[i]);
		snprintf(output, sizeof(output), NETD_RUN_DIR "/log/%s", file);
		if (!kddm_find_object(n->sets.apps, name, strlen(name)))
			unlink(output);
	}
}

/* Servers that are not services have journals too, and need them between their runs. */
static void remove_unused_journals(struct netd *n)
{
	_cleanup_(globfree) glob_t found = {0};
	json_auto_t *removed = take_ptr(files.removed);
	char name[APP_NAME_MAX];

	if (removed)
		glob(MADE_JOURNALS "/*", 0, nullptr, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const char *app = basename(found.gl_pathv[i]);

		snprintf(name, sizeof(name), "%.*s", (int)strcspn(app, "@"), app);
		if (json_object_get(removed, name) && !service_find(&n->sets, name) &&
		    !kddm_find_object(n->sets.apps, app, strlen(app)))
			unlink(found.gl_pathv[i]);
	}
}

/* Returns the argument of UNIT_BLOCK_OPTION. Directories that no start has recorded are current on no node. */
static json_t *describe_unit(struct netd *n, const struct kddm_object *service, json_t *definition,
			     const char *unit)
{
	json_t *dirs = json_object_get(definition, "data"), *text;
	char name[APP_NAME_MAX];

	service_name_from_key(service, name);
	if (field_string(definition, "volume"))
		return json_sprintf("%s=%s", unit, field_text(definition, "volume"));
	if (!json_array_size(dirs) || !data_table_find_last_used_by_app(&n->sets, name))
		return nullptr;
	text = json_sprintf("%s=", unit);
	for (size_t i = 0; i < json_array_size(dirs); i++) {
		json_auto_t *before = text;

		text = json_sprintf("%s%s\n", json_string_value(before),
				    json_string_value(json_array_get(dirs, i)));
	}
	return text;
}

static json_t *wanted_units(struct netd *n)
{
	json_t *units = json_object();
	const struct kddm_object *obj;

	kddm_for_each(n->sets.services, obj)
	{
		json_auto_t *definition = service_object_is_definition(obj) ? service_parse_definition(obj)
									    : nullptr;
		const char *unit = field_string(json_object_get(definition, "unit"), "name");
		json_auto_t *with_data = unit ? describe_unit(n, obj, definition, unit) : nullptr;

		if (unit && is_member(n) &&
		    (field_string(definition, "volume") || !json_object_get(units, unit)))
			json_object_set_new(units, unit, json_incref(with_data) ?: json_string(unit));
	}
	return units;
}

static void on_blocked(void *arg, const struct spawn_result *result)
{
	files.blocker = nullptr;
	files.followed = files.begun;
	if (result && result->status == UNIT_EXIT_BUSY) {
		update_in(files.changes++ == files.begun ? UNSETTLED_MS : 0);
		return;
	}
	if (!result || result->failure)
		json_decref(take_ptr(files.blocked));
	update_in(files.blocked ? 0 : RETRY_MS);
}

static bool is_any_blocked(void)
{
	_cleanup_(globfree) glob_t found = {0};

	return glob(UNIT_BLOCK_FILES, 0, nullptr, &found) == 0;
}

bool services_have_proxies(void)
{
	return files.blocker || files.due || is_any_blocked();
}

static void block_units(struct netd *n)
{
	json_auto_t *units = wanted_units(n);
	_free_ char **argv = must(calloc(json_object_size(units) + 3, sizeof(*argv)));
	const char *unit;
	json_t *value;
	size_t argc = 0;

	if ((json_equal(units, files.blocked) &&
	     (files.begun == files.changes || !json_object_size(units))) ||
	    (!json_object_size(units) && !files.blocked && !is_any_blocked()))
		return;
	argv[argc++] = "ssi-run";
	argv[argc++] = UNIT_BLOCK_OPTION;
	json_object_foreach(units, unit, value) argv[argc++] = (char *)json_string_value(value);
	files.begun = files.changes;
	json_decref(files.blocked);
	files.blocked = json_incref(units);
	if (spawn_child_process(n->loop, &(struct spawn_options){.argv = argv, .done = on_blocked},
				&files.blocker) < 0)
		on_blocked(nullptr, nullptr);
}

/* The table of a node that has not caught up may lack a service. */
static void update(void *arg)
{
	struct netd *n = files.netd;

	files.due = nullptr;
	if (is_member(n) &&
	    (!apps_initial_reconcile_is_done(n) || member_get_own_status(n->member) != MEMBER_LIVE)) {
		files.changes++;
		update_in(UNSETTLED_MS);
	} else if (!files.blocker) {
		remove_unused_logs(n);
		remove_unused_journals(n);
		block_units(n);
	}
}

static void recheck_proxies(void *arg)
{
	files.changes++;
	update_in(0);
}

static bool has_unit(const char *name)
{
	const struct kddm_object *service = files.netd ? service_find(&files.netd->sets, name) : nullptr;
	json_auto_t *definition = service ? service_parse_definition(service) : nullptr;

	return json_object_get(definition, "unit");
}

/* A service has stopped when its last instance is removed. */
static void on_changed(void *arg, const struct kddm_object *obj)
{
	char name[APP_NAME_MAX];

	service_name_from_key(obj, name);
	if (has_unit(name))
		recheck_proxies(nullptr);
	else if (service_object_is_definition(obj))
		update_in(0);
}

static void on_removed(void *arg, const struct kddm_object *obj)
{
	char name[APP_NAME_MAX];

	if (files.netd && service_object_is_definition(obj)) {
		service_name_from_key(obj, name);
		files.removed = files.removed ?: json_object();
		json_object_set_new(files.removed, name, json_true());
	}
	on_changed(arg, obj);
}

static void on_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	if (service_object_is_definition(obj))
		on_changed(arg, obj);
}

static void on_data_recorded(void *arg, const struct kddm_object *obj)
{
	if (has_unit(data_record_of_object(obj)->names[0]))
		update_in(0);
}

static void ctl_unit_changed(void *arg, struct ctl_request *r, json_t *args)
{
	recheck_proxies(nullptr);
	ctl_reply_ok(r, nullptr);
}

/* ---- unit-follow: systemd skips a command for a unit that seems to have the requested state already ---- */

struct follower {
	struct peer_call *call;
	uint64_t changes;
	int polls;
};

static void reply_when_followed(void *arg)
{
	struct follower *f = arg;

	if (files.netd && files.followed < f->changes && (files.blocker || files.due) &&
	    f->polls++ < FOLLOW_MS / POLL_MS) {
		deferred_call_schedule(files.netd->loop, POLL_MS, reply_when_followed, f);
		return;
	}
	if (files.netd)
		peer_call_send_reply(f->call, json_object());
	free(f);
}

static void on_caught_up(void *call, int status)
{
	struct follower *f = must(malloc(sizeof(*f)));

	*f = (struct follower){.call = call, .changes = files.changes};
	update_in(0);
	reply_when_followed(f);
}

static void peer_follow(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	kddm_read_barrier(((struct netd *)arg)->kddm, on_caught_up, call);
}

struct held_reply {
	struct ctl_request *request;
	json_t *row;
};

static void on_followed(void *arg, json_t *answers)
{
	_free_ struct held_reply *held = arg;

	ctl_reply_ok(held->request, held->row);
}

void service_reply_after_proxies(struct ctl_request *r, json_t *row)
{
	struct held_reply *held = must(malloc(sizeof(*held)));
	json_auto_t *request = json_object();

	*held = (struct held_reply){r, row};
	ctl_set_disconnect_callback(r, nullptr, nullptr);
	if (has_unit(field_text(row, "service")))
		datapath_ask(files.netd->datapath, 0, "unit-follow", request, FOLLOW_MS, on_followed, held);
	else
		on_followed(held, nullptr);
}

/* ---- unit-describe ---- */

static void on_descriptions(void *request, json_t *answers)
{
	json_t *result = json_array(), *answer;
	const char *node;

	json_object_foreach(answers, node, answer)
		json_array_append_new(result, json_pack("{ss sO}", "node", node, "description", answer));
	ctl_reply_ok(request, result);
}

static void ctl_describe(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct unit_request asked = DECODE(unit_request, args);
	const uint32_t named = member_find_node_by_name(n->member, asked.node ?: "");
	const bool is_usable = named && member_node_is_alive(n->member, named) &&
			       !member_node_is_witness(n->member, named);

	/* COMPAT(0.6): its ssi-run produces the current form of the translation only with these fields. */
	json_object_update_new(args, json_pack("{sb sb}", "probes", true, "requires", true));
	datapath_ask(n->datapath,
		     asked.all	 ? 0
		     : is_usable ? named
				 : member_own_node_number(n->member),
		     "unit-describe", args, asked.surveys ? SURVEY_MS : UNIT_DESCRIBE_MS, on_descriptions, r);
}

/* ---- unit-resume starts a unit again after a failed conversion; unit-await-free only waits until that is possible ---- */

struct resumption {
	struct peer_call *call;
	char unit[NAME_MAX + 1];
	bool starts;
	int polls;
};

static void on_resumed(void *call, const struct spawn_result *result)
{
	if (files.netd)
		peer_call_send_reply(call, result && !result->failure
						   ? json_object()
						   : answer_error("see `systemctl status` there",
								  "the unit does not start"));
}

/* This node may not have applied the removal of the service yet. */
static void resume_when_unblocked(void *arg)
{
	struct resumption *r = arg;
	json_auto_t *wanted = files.netd ? wanted_units(files.netd) : nullptr;
	const struct spawn_options start = {.argv = (char *[]){"ssi-run", UNIT_ACTION_OPTION, "resume",
							       r->unit, nullptr},
					    .done = on_resumed,
					    .arg = r->call};
	const bool is_blocked = json_object_get(wanted, r->unit) || files.blocker || files.due;

	if (files.netd && is_blocked && r->polls++ < RESUME_MS / 2 / POLL_MS) {
		deferred_call_schedule(files.netd->loop, POLL_MS, resume_when_unblocked, r);
		return;
	}
	if (files.netd && !r->starts)
		peer_call_send_reply(r->call, json_object());
	else if (files.netd && (is_blocked || spawn_child_process(files.netd->loop, &start, nullptr) < 0))
		on_resumed(r->call, nullptr);
	free(r);
}

static void peer_resume(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct unit_resume_request asked = DECODE(unit_resume_request, request);
	struct resumption *r = must(calloc(1, sizeof(*r)));

	r->call = call;
	r->starts = !asked.only_waits;
	strlcpy(r->unit, asked.unit ?: "", sizeof(r->unit));
	resume_when_unblocked(r);
}

static void ctl_resume(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;

	ask_node(n, r, member_find_node_by_name(n->member, DECODE(unit_resume_request, args).node ?: ""),
		 "unit-resume", json_incref(args), RESUME_MS);
}

static void ctl_await_free(void *arg, struct ctl_request *r, json_t *args)
{
	json_auto_t *request = ENCODE(unit_resume_request, .unit = DECODE(unit_resume_request, args).unit,
				      .only_waits = true);

	datapath_ask(((struct netd *)arg)->datapath, 0, "unit-resume", request, RESUME_MS, on_descriptions,
		     r);
}

int service_unit_and_log_reconciler_start(struct netd *n)
{
	static const struct kddm_observer_ops linker = {
		.insert = on_changed, .update = on_updated, .remove = on_removed, .reset = recheck_proxies};
	static const struct kddm_observer_ops data = {.insert = on_data_recorded};

	files.netd = n;
	update_in(0);
	ctl_register_command(n->ctl, "unit-describe", CTL_ROOT | CTL_MEMBER | CTL_OFTEN, ctl_describe, n);
	ctl_register_command(n->ctl, "unit-resume", CTL_ROOT | CTL_MEMBER, ctl_resume, n);
	ctl_register_command(n->ctl, "unit-await-free", CTL_ROOT | CTL_MEMBER, ctl_await_free, n);
	ctl_register_command(n->ctl, "unit-changed", CTL_ROOT | CTL_OFTEN | CTL_EARLY, ctl_unit_changed, n);
	return peer_register_call_handler(n->peers, "unit-describe", unit_description_on_call, n) ?: peer_register_call_handler(n->peers, "unit-resume", peer_resume, n)
		       ?: peer_register_call_handler(n->peers, "unit-follow", peer_follow, n)
		       ?: kddm_add_observer(n->sets.services, &linker, n)
		       ?: kddm_add_observer(n->sets.data, &data, n);
}

void service_unit_and_log_reconciler_stop(void)
{
	json_decref(take_ptr(files.removed));
	files.netd = nullptr;
	unit_description_stop();
	deferred_call_cancel(&files.due);
	spawn_terminate_and_forget_child(&files.blocker);
	json_decref(take_ptr(files.blocked));
}
