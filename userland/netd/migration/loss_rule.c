// SPDX-License-Identifier: GPL-2.0
#include "loss_rule.h"

#include <string.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/history/history.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/tables/records/service_table.h"

loss_set loss_rule_accepted_in(json_t *hello)
{
	return loss_set_from_json(json_object_get(json_object_get(hello, "settings"), "accept"));
}

loss_set loss_rule_accepted_by_app(struct netd *n, const char *app)
{
	return loss_rule_accepted_in(supervisor_get_status_json(
		supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app)));
}

/*
 * COMPAT(0.6): its notes have no kinds. The first match decides, and the others are costs or late losses. Its note about IP
 * options is left out, because it also covers IPV6_MTU, which name servers set.
 */
static enum error_kind kind_of_old_note(json_t *note)
{
	static const struct {
		const char *text;
		enum error_kind kind;
	} known[] = {
		{"link leads out of the data directory", KIND_DATA_LINK},
		{"the file attributes '", KIND_FILE_ATTRIBUTES},
		{"the target's file system lacks them", KIND_FILE_ATTRIBUTES},
		{"Dovecot identifies", KIND_FILE_IDENTITY},
		{"temporary file", KIND_TEMPORARY_FILES},
		{"arrives with the suffix", KIND_TEMPORARY_FILES},
		{"has other content", KIND_FILE_DIFFERS},
		{"holds a lease", KIND_FILE_DIFFERS},
		{"session keyring", KIND_PROCESS_ATTRIBUTE},
		{"another exit signal", KIND_PROCESS_ATTRIBUTE},
		{"F_NOTIFY", KIND_PROCESS_ATTRIBUTE},
		{"is reading this directory", KIND_PENDING_INPUT},
		{"socket's error queue", KIND_PENDING_INPUT},
		{"socket's pending error", KIND_PENDING_INPUT},
		{"unread datagrams from outside", KIND_PENDING_INPUT},
		{"the unread packets of a raw", KIND_PENDING_INPUT},
		{"IP_MULTICAST_IF", KIND_SOCKET_OPTION},
		{"SO_REUSEPORT group", KIND_SOCKET_OPTION},
		{"hard links to this socket", KIND_SOCKET_OPTION},
		{"the path of the chroot", KIND_SOCKET_OPTION},
		{" ECN", KIND_PERFORMANCE},
		{"during the freeze were dropped", KIND_PERFORMANCE},
	};
	const char *reason = field_text(note, "reason");
	struct rlimit limit;

	for (size_t i = 0; i < ARRAY_SIZE(known); i++)
		if (strstr(reason, known[i].text))
			return known[i].kind;
	if (strstr(reason, "RLIMIT_CPU") && procfs_limit((pid_t)field_int(note, "pid"), RLIMIT_CPU, &limit) &&
	    limit.rlim_cur != RLIM_INFINITY)
		return KIND_CPU_TIME;
	return field_true(note, "lost") ? KIND_CONNECTIONS : KIND_ENVIRONMENT;
}

static void classify_old_notes(json_t *notes)
{
	json_t *note;
	size_t i;

	json_array_foreach(notes, i, note) if (!field_string(note, "kind"))
		error_set_kind(note, kind_of_old_note(note));
}

bool loss_rule_admits(json_t *refusals, json_t *notes, loss_set accepted)
{
	classify_old_notes(notes);
	blockers_sort(refusals, notes, accepted);
	return !json_array_size(refusals);
}

static void record(struct netd *n, const char *app, json_t *note, loss_set accepted)
{
	const bool is_accepted = kind_is_accepted(error_kind_of(note), accepted);
	const bool is_expected = is_accepted && accepted != ALL_LOSSES;
	const char *path = field_text(note, "path");
	json_auto_t *cause = json_sprintf("%s%s%s", path, *path ? ": " : "", field_text(note, "reason"));
	json_auto_t *detail = json_sprintf("%s, %s", field_text(note, "kind"),
					   is_expected	 ? "accepted"
					   : is_accepted ? "because the application could not stay"
							 : "not accepted");

	history_record(&(struct event){.group = is_expected ? EVENTS_ROUTINE : EVENTS_RARE,
				       .important = !is_expected,
				       .type = service_find(&n->sets, app) ? "service" : "app",
				       .object = app,
				       .event = "state-lost",
				       .node = member_own_node_name(n->member),
				       .cause = json_string_value(cause),
				       .detail = json_string_value(detail)});
}

json_t *loss_rule_conclude(struct netd *n, const char *app, loss_set accepted, json_t *answer)
{
	json_t *notes = json_object_get(app_state_losses_finish_and_add_to_reply(app, answer), "notes"),
	       *note;
	bool is_recorded[KIND_COUNT] = {};
	size_t i;

	classify_old_notes(notes);
	json_array_foreach(notes, i, note)
	{
		const enum error_kind kind = error_kind_of(note);

		if (kind == KIND_UNDECLARED_FILES) /* --data would now adopt another node's directory */
			json_object_set_new(
				note, "remedy",
				json_sprintf("the files stay on %s, so copy them if they are needed",
					     member_own_node_name(n->member)));
		if (is_recorded[kind] ||
		    !(kind_is_note(kind) ? kind_is_loss(kind) : field_true(note, "lost")))
			continue;
		is_recorded[kind] = true;
		record(n, app, note, accepted);
		if (!kind_is_accepted(kind, accepted))
			json_object_set(answer, "unaccepted_loss", json_object_get(note, "reason"));
	}
	return answer;
}
