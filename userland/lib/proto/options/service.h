/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The definition of a service, a JSON object that netctl builds, netd stores and ssi-run executes:
 *
 *   options  array: the words of the options as the operator wrote them; see option_words.h
 *   command  array: the program and its arguments; may be empty for an image or a unit
 *   env      {NAME: VALUE}: the environment. The values are secret.
 *   unit     only with --unit: {"name","options","command","env"}, the translation of a systemd unit. The
 *            three fields above extend or replace it. "sandbox" and "omitted" list the settings that are kept and not
 *            kept. With "probe", each start takes the environment and the sandbox from systemd (run/unit/probe.h),
 *            which also expands "command", and "after" and "before" list the units of After= and Before=.
 *            "requires" lists the units whose stop also stops this one. Each start translates
 *            such a unit again, and takes only --data from the stored "options".
 *            "filters" lists the settings of the cgroup, and "refused" the omitted protections that no option names.
 *   node     only with --node: the node of the first start
 *   data     array: the resolved paths of the --data directories
 *   volume   only with --volume: the name of the volume
 *   after    only with --after: the sorted names of the services
 *   min_healthy_ms  only with --min-healthy
 *   drain_timeout_ms  only with --drain-timeout
 *
 * "data", "volume" and the translation are derived from what the operator wrote, and are never a difference on their own
 * (tools/service/service_written.h). A change of the unit is found by translating it again, so a release that changes the
 * "options", "command", "sandbox", "after" or "before" of a translation makes the next `service add` restart the service.
 * A translation that release 0.3 has stored lacks "probe", and starts as it is. One of release 0.4 lacks "requires",
 * and one before release 0.7 lacks "filters" and "refused".
 *
 * Readers bring the stored forms of earlier releases up to date with conversions.h.
 *
 * For a start, netd adds these fields:
 *
 *   kept     the fields of netd/tables/records/kept_table.h
 *   written  only on the node that has them: the undeclared directories of earlier runs
 *   generation  that of the service; the hello repeats it
 *   update   true if --try is only to print the live options (run/update.h) as its last line
 *   courier  true for the application of netd/services/courier.c, which then has that key in its settings
 *
 * ssi-run reads a definition in three modes:
 *
 *   ssi-run --service APP    Starts the instance APP like `ssi-run --detach`, with the definition on stdin and
 *                            all messages on stdout. The supervisor leaves restarts to netd.
 *   ssi-run --try APP        Does what precedes that start: looks up the user and the program, or gets the image.
 *   ssi-run --describe NAME  Only checks the definition, and prints {"rules","share","data","env","options"}. "env"
 *                            has the variables of the files that the additional field "env_files" lists. "options"
 *                            are to be appended, and depend on the field "stored"; see run/image/volumes.h.
 */
#ifndef SSI_SERVICE_H
#define SSI_SERVICE_H

#include <jansson.h>
#include <string.h>

#define SERVICE_START_OPTION	"--service"
#define SERVICE_TRY_OPTION	"--try"
#define SERVICE_DATA_FOLLOWS	"data_follows" /* for a trial: the --data directories will move to this node */
#define SERVICE_COURIER		"carrier"
#define DEFAULT_HOSTNAME	"default-hostname" /* in the settings; see run/app/setup/host_name.h */
#define SERVICE_DESCRIBE_OPTION "--describe"
#define SERVICE_DESCRIBE_FD	3 /* has the definition, because stdin may be one of the files */

/* netctl and ssi-run print this when --shadow is turned on. */
#define SHADOW_NOTE                                                                                      \
	"note: after a node failure, %s resumes from the last round of its shadow: the work since that " \
	"round is repeated, and later writes in --data directories are lost even if they were synced"

/* Removes the fields that only order the starts, so that a change of them restarts nothing. */
static inline void service_remove_ordering(json_t *definition)
{
	json_object_del(definition, "after");
	json_object_del(definition, "min_healthy_ms");
	json_object_del(definition, "drain_timeout_ms");
}

/* Returns the last line of ssi-run's messages, which names the cause of a failure. Modifies `messages`. */
static inline const char *service_failure(char *messages)
{
	size_t len = strlen(messages);
	const char *line;

	while (len && messages[len - 1] == '\n')
		messages[--len] = '\0';
	line = strrchr(messages, '\n') ? strrchr(messages, '\n') + 1 : messages;
	line += strncmp(line, "ssi-run: ", strlen("ssi-run: ")) ? 0 : strlen("ssi-run: ");
	return line + (strncmp(line, "error: ", strlen("error: ")) ? 0 : strlen("error: "));
}

#endif
