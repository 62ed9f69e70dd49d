// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/commands/advice.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"

static bool matches(const char *pattern, const char *text)
{
	return !fnmatch(pattern, text, FNM_EXTMATCH);
}

/* ---- the words of systemctl, docker, kubectl and pcs ---- */

#define SERVICE "?(service |services |resource |container |app |rollout )"
#define NODE	"?(node |nodes |cluster )"
#define DELETE	"@(rm|remove|del|delete|destroy)"
#define LIST	"@(ls|list|show|status|inspect)"

const char *advice_equivalent(const char *command)
{
	static const struct {
		const char *theirs, *ours;
	} names[] = {
		{"@(remove|node?(s) " DELETE ")", "leave"},
		{NODE "@(drain|cordon|standby|maintenance)", "drain"},
		{NODE "@(resume|undrain|uncordon|unstandby|unmaintenance)", "resume"},
		{"node?(s) add", "join"},
		{"@(cluster|swarm) @(init|setup)", "init"},
		{"@(poweroff|halt|cluster stop)", "shutdown"},
		{"@(info|health|quorum|cluster-info|cluster?( status))", "status"},
		{"@(config|property|settings)", "set"},
		{"constraint", "rules"},
		{"events", "history"},
		{"@(cp|scp)", "push"},
		{"run", "ssi-run"},
		{SERVICE "@(log|logs|journal|tail|attach)", "logs"},
		{SERVICE "scale", "service set NAME --instances N"},
		{SERVICE "@(update|edit|patch|change|modify|set-property)", "service set"},
		{SERVICE "@(add|create|deploy|run)", "service add"},
		{SERVICE "@(start|enable|unmask|cleanup|reset-failed)", "service start"},
		{SERVICE "@(stop|disable|mask)", "service stop"},
		{SERVICE "?(try-)restart", "service restart"},
		{SERVICE "reload", "service reload"},
		{SERVICE "@(rollback|undo|revert)", "service rollback"},
		{SERVICE "@(show|status|ps|inspect|describe|cat|is-active)", "service show"},
		{SERVICE DELETE, "service del"},
		{SERVICE "@(ls|list|list-units)", "services"},
		{SERVICE "@(move|migrate|relocate)", "migrate"},
		{SERVICE "@(kill|signal)", "signal"},
		{SERVICE "@(pause|freeze)", "freeze"},
		{SERVICE "@(unpause|unfreeze|thaw)", "thaw"},
		{SERVICE "@(exec|shell|enter)", "enter"},
		{"@(rmi|image?(s) " DELETE ")", "image del"},
		{"?(image )pull", "service restart NAME --pull"},
		{"volume?(s) @(add|create)", "volume create"},
		{"volume?(s) @(resize|extend)", "volume grow"},
		{"volume?(s) " DELETE, "volume del"},
		{"vip?(s) @(add|create)", "vip add"},
		{"vip?(s) " DELETE, "vip del"},
		{"port?(s) " DELETE, "port del"},
		{"image?(s) " LIST, "images"},
		{"volume?(s) " LIST, "volumes"},
		{"vip?(s) " LIST, "vips"},
		{"port?(s) " LIST, "ports"},
		{"@(get node?(s)|node?(s) " LIST ")", "nodes"},
		{"?(get )@(pods|containers|apps)", "apps"},
		{"?(get )@(svc|services|deployments|resource?(s))", "services"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		if (matches(names[i].theirs, command))
			return names[i].ours;
	return nullptr;
}

bool advice_is_publish(const char *word, const char *next)
{
	return !strcmp(word, "-p") && next && matches("[0-9]*([0-9.:-])?(/tcp|/udp)", next);
}

/* ---- names of another kind ---- */

static const struct object_kind {
	enum value_kind value;
	const char *list, *field, *noun;
} kinds[] = {
	{VALUE_SERVICE, "services", "service", "a service"},
	{VALUE_APP, "apps", "app", "an application"},
	{VALUE_NODE, "nodes", "node", "a node"},
	{VALUE_VOLUME, "volumes", "volume", "a volume"},
};

static const struct netctl *watched;

static bool exists(const struct object_kind *kind, const char *name)
{
	json_auto_t *answer = nullptr;
	json_t *row;
	size_t i;

	netdclient_call(kind->list, nullptr, nullptr, nullptr, &answer);
	json_array_foreach(json_object_get(answer, "result"), i, row)
	{
		if (field_equals(row, kind->field, name))
			return true;
	}
	return false;
}

/* Returns NULL if `name` is of the expected kind, or of none. */
static const struct object_kind *other_kind(enum value_kind expected, const char *name)
{
	const struct object_kind *k, *end = kinds + ARRAY_SIZE(kinds);

	for (k = kinds; k < end && k->value != expected; k++)
		;
	if (k == end || exists(k, name))
		return nullptr;
	for (k = kinds; k < end; k++)
		if (k->value != expected && exists(k, name))
			return k;
	return nullptr;
}

/* Returns the command that does the same for this kind of object, or NULL. */
static const char *counterpart(enum value_kind kind)
{
	static const struct {
		const char *typed;
		enum value_kind kind;
		const char *instead;
	} commands[] = {
		{"leave", VALUE_SERVICE, "service del"},
		{"resume", VALUE_SERVICE, "service start"},
		{"resume", VALUE_APP, "thaw"},
		{"@(drain|volume move)", VALUE_SERVICE, "migrate"},
		{"@(drain|volume move)", VALUE_APP, "migrate"},
		{"exec", VALUE_SERVICE, "enter"},
		{"exec", VALUE_APP, "enter"},
		{"enter", VALUE_NODE, "exec"},
		{"migrate", VALUE_NODE, "drain"},
		{"migrate", VALUE_VOLUME, "volume move"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(commands); i++)
		if (commands[i].kind == kind && matches(commands[i].typed, watched->command->name))
			return commands[i].instead;
	return nullptr;
}

/* The error may have another cause, so its remedy stays unless another command is clearly meant. */
static const char *amend(int error, const char *remedy)
{
	static char text[4096];

	for (int i = 0; i < NETCTL_ARGS && (error == KIND_FAILED || error == KIND_NO_SUCH_APP); i++) {
		const enum value_kind value = watched->command->args[i].kind;
		const enum value_kind expected = value == VALUE_WHAT	? VALUE_APP
						 : value == VALUE_NODES ? VALUE_NODE
									: value;
		const char *name = watched->arg[i];
		const bool is_name = name && !matches("@(all|auto|*[,:/]*)", name);
		const struct object_kind *k = is_name ? other_kind(expected, name) : nullptr;

		if (!k || (expected == VALUE_SERVICE && k->value == VALUE_APP)) /* netd explains this case */
			continue;
		if (i == 0 && counterpart(k->value))
			snprintf(text, sizeof(text), "%s is %s, so use `netctl %s`", name, k->noun,
				 counterpart(k->value));
		else
			snprintf(text, sizeof(text), "%s%s%s is %s (see `netctl %s`)", remedy,
				 *remedy ? "; " : "", name, k->noun, k->list);
		return text;
	}
	return remedy;
}

void advice_watch(const struct netctl *c)
{
	watched = c;
	if (c->command != &cmd_service_add && c->command != &cmd_volume_create) /* these take a new name */
		print_amend_next_error(amend);
}
