// SPDX-License-Identifier: GPL-2.0
/* The commands that change a service, and the steps of its instances. */
#include <ctype.h>

#include "events.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/membership/state/member_shutdown.h"
#include "userland/netd/services/instance_rules.h"
#include "userland/netd/services/service_report.h"
#include "userland/netd/tables/records/suspended_table.h"

/* ---- commands ---- */

/* Returns {SETTING: [VALUE]} for the fields and the options of a definition. */
static json_t *settings_of(const struct kddm_object *service)
{
	json_t *all = service_parse_definition(service), *values;
	json_auto_t *options = options_by_name(all);
	const char *name;

	json_object_foreach(options, name, values) json_object_set(all, SENTENCE("--%s", name), values);
	json_object_set_new(
		all, "--instances",
		json_pack("[o]",
			  json_sprintf("%u", ((const struct service_record *)service->value)->instances)));
	json_object_del(all, "options");
	return all;
}

/* Only a short number is shown, such as 2G. Any other value may be secret. */
static const char *shown_value(json_t *values)
{
	const char *text = json_string_value(json_array_get(values, 0)) ?: "";

	return !values ? "none" : isdigit((unsigned char)*text) && strlen(text) <= 8 ? text : nullptr;
}

static void list_differences(const struct table_change *c, char text[SENTENCE_SIZE])
{
	json_auto_t *was = settings_of(c->old), *is = settings_of(c->obj), *all = json_copy(is);
	const char *name;
	json_t *unused;

	json_object_update(all, was);
	json_object_foreach(all, name, unused)
	{
		json_t *from = json_object_get(was, name), *to = json_object_get(is, name);

		if (!json_equal(from, to))
			snprintf(text + strlen(text), SENTENCE_SIZE - strlen(text), "%s %s%s",
				 *text ? "," : "changed", name,
				 *name == '-' && shown_value(from) && shown_value(to)
					 ? SENTENCE(" from %s to %s", shown_value(from), shown_value(to))
					 : "");
	}
}

static void add_command(const struct table_change *c, const char *name)
{
	char detail[SENTENCE_SIZE] = "";

	if (c->old)
		list_differences(c, detail);
	history_add(c->batch,
		    &(struct event){.group = EVENTS_COMMAND,
				    .value = ((const struct service_record *)c->obj->value)->serial,
				    .type = "service",
				    .object = name,
				    .event = json_object_get(json_object_get(c->note, "args"), "given")
						     ? "service set"
						     : field_text(c->note, "event"),
				    .node = member_own_node_name(c->netd->member),
				    .actor = field_text(c->note, "actor"),
				    .cause = "command",
				    .detail = detail});
}

/* ---- instances ---- */

struct step {
	struct netd *netd;
	const char *name;
	struct service_record service;
	struct service_instance_record was, is;
	json_t *note;  /* of the batch */
	uint32_t node; /* of the instance, or 0 */
	struct event event;
	char cause[SENTENCE_SIZE], detail[SENTENCE_SIZE];
};

static void blame_command(struct step *s)
{
	const struct event *e = history_newest();

	while (e &&
	       (strncmp(e->event, "service ", strlen("service ")) || !e->value || strcmp(e->object, s->name)))
		e = history_older(e);
	e = e && e->value == s->service.serial ? e : nullptr;
	s->event.actor = e ? e->actor : nullptr;
	events_format(s->cause, "netctl %s", e ? e->event : "service");
}

static bool awaits_failover(const struct service_instance_record *v)
{
	return v->state == INSTANCE_UNPLACED && v->last.kind == END_NODE && !v->last.is_replaced;
}

static void blame_node(struct step *s)
{
	const char *node = member_node_name(s->netd->member, s->was.last.node);
	const bool is_planned = node_was_shut_down(node);

	s->event.group = EVENTS_RARE;
	s->event.important = !is_planned;
	events_format(s->cause, "node %s %s%s%s", node, is_planned ? "was shut down" : "has failed or left",
		      *s->was.last.why ? ", and the shadow was not used: " : "", s->was.last.why);
}

static const char *describe_failover(struct step *s)
{
	blame_node(s);
	events_format(s->detail, "started again on %s; memory and connections were lost, %s", s->event.node,
		      s->service.flags & SERVICE_VOLUME ? "but the synced data on the volume was kept"
		      : s->service.flags & SERVICE_DATA ? "but the --data directories were kept"
							: "and no files were carried over");
	return "failover";
}

static const char *describe_start(struct step *s)
{
	if (awaits_failover(&s->was))
		return suspended_find_app(&s->netd->sets, s->is.app, nullptr)
			       ? nullptr /* the instance may still continue; see record_end_of_suspended_instance() */
			       : describe_failover(s);
	if (s->was.state == INSTANCE_STOPPING && s->was.serial == s->is.serial &&
	    member_node_is_drained(s->netd->member, s->node))
		return nullptr; /* the drained node gives the instance up instead */
	if (s->was.serial != s->is.serial || s->was.state == INSTANCE_STOPPING)
		blame_command(s);
	else if (*s->was.waits)
		events_format(s->cause, "the wait has ended (%s)", s->was.waits);
	else if (s->is.failures)
		events_format(s->cause, "automatic restart, attempt %u", s->is.failures);
	else
		events_format(s->cause, "the previous node could not run the instance");
	return "starting";
}

static const char *describe_stop(struct step *s)
{
	if (!instance_should_be_running(&s->service, s->is.index) ||
	    instance_is_outdated(&s->service, &s->is))
		blame_command(s);
	else if (field_true(s->note, "relocation"))
		events_format(s->cause, "netctl drain");
	else if (member_cluster_is_shut_down(s->netd->member))
		events_format(s->cause, "netctl shutdown");
	else
		events_format(s->cause, "%s",
			      s->was.state == INSTANCE_RUNNING ? "a service that it requires is stopping"
							       : "the start was superseded");
	return "stopping";
}

/* A crash loop notifies twice. The program's output is omitted, because it may be secret. */
static const char *describe_failure(struct step *s)
{
	_free_ char *text = service_describe_instance_exit(s->netd, &s->is.last);

	s->event.important = s->is.failures <= 1 || s->is.failures == FAILURES_PER_NODE;
	events_format(s->cause, "the program %s", text ?: "failed");
	return "failed";
}

static const char *describe_wait(struct step *s)
{
	if (awaits_failover(&s->was))
		blame_node(s);
	events_format(*s->cause ? s->detail : s->cause, "%s", s->is.waits);
	return "waiting";
}

/* Returns the name of the event, or NULL. */
static const char *describe_step(struct step *s)
{
	const bool has_new_state = s->was.state != s->is.state;
	const uint64_t was = s->was.generation, is = s->is.generation;

	if (s->is.last.kind != END_NODE && s->is.last.time_ms != s->was.last.time_ms)
		return describe_failure(s);
	if (s->is.state == INSTANCE_STARTING &&
	    (has_new_state || generation_of_process(was) != generation_of_process(is)))
		return describe_start(s);
	if (s->is.state == INSTANCE_STOPPING && has_new_state)
		return describe_stop(s);
	if (s->is.state == INSTANCE_RUNNING && has_new_state) {
		events_format(s->cause, "the program became ready");
		return "running";
	}
	if (!has_new_state && was != is) {
		blame_command(s);
		events_format(s->detail, "without a restart");
		return "updated";
	}
	if (s->was.state == INSTANCE_RUNNING && s->is.state == INSTANCE_UNPLACED &&
	    member_node_is_drained(s->netd->member, member_own_node_number(s->netd->member))) {
		events_format(s->cause, "the drained node %s was shut down",
			      member_own_node_name(s->netd->member));
		return "stopped";
	}
	return *s->is.waits && strcmp(s->is.waits, s->was.waits) ? describe_wait(s) : nullptr;
}

static void add_step(const struct table_change *c, const char *name)
{
	const struct kddm_object *service = service_find(&c->netd->sets, name), *obj = c->obj ?: c->old;
	struct step s = {c->netd, name, .note = c->note, .node = obj->owner};

	if (service)
		tables_copy_value_zero_padded(service, &s.service, sizeof(s.service));
	if (c->old)
		tables_copy_value_zero_padded(c->old, &s.was, sizeof(s.was));
	tables_copy_value_zero_padded(obj, &s.is, sizeof(s.is));
	s.event = (struct event){.group = EVENTS_ROUTINE,
				 .type = "service",
				 .object = *s.is.app ? s.is.app : name,
				 .node = obj->owner ? member_node_name(c->netd->member, obj->owner) : nullptr,
				 .cause = s.cause,
				 .detail = s.detail};
	if (!c->obj)
		blame_command(&s);
	s.event.event = c->obj ? describe_step(&s) : "stopped";
	if (s.event.event)
		history_add(c->batch, &s.event);
}

/* Every node records the event, with the same ID. An instance that awaits its failover gets the event with its assignment. */
void record_end_of_suspended_instance(struct netd *n, const char *app, uint32_t node, uint64_t since_ms)
{
	const struct kddm_object *obj = service_instance_of_app(n, app), *service;
	char name[APP_NAME_MAX];
	struct step s = {n, name};

	if (!obj)
		return;
	service_name_from_key(obj, name);
	service = service_find(&n->sets, name);
	tables_copy_value_zero_padded(obj, &s.was, sizeof(s.was));
	if (!service || !instance_should_be_running(service->value, s.was.index) || awaits_failover(&s.was))
		return;
	tables_copy_value_zero_padded(service, &s.service, sizeof(s.service));
	s.event = (struct event){.id = event_id("lost", app, since_ms),
				 .type = "service",
				 .object = app,
				 .node = member_node_name(n->member, obj->owner ?: node),
				 .cause = s.cause,
				 .detail = s.detail};
	if (obj->owner && s.was.last.kind == END_NODE && s.was.last.node == node) {
		s.event.event = describe_failover(&s);
	} else {
		s.was.last = (struct service_instance_exit_info){.node = (uint16_t)node};
		blame_node(&s);
		s.event.event = "lost";
		s.event.node = member_node_name(n->member, node);
		events_format(s.detail, "memory and connections were lost");
	}
	if (s.event.event)
		history_record(&s.event);
}

/* Only a command has a note. Its writes of instances merely renumber them. */
void describe_service_change(const struct table_change *c)
{
	const struct kddm_object *obj = c->obj ?: c->old;
	char name[APP_NAME_MAX];

	service_name_from_key(obj, name);
	if (c->note && c->obj && service_object_is_definition(obj))
		add_command(c, name);
	else if (!c->note && !service_object_is_definition(obj))
		add_step(c, name);
}
