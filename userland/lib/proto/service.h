/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The definition of a service, a JSON object that netctl builds, netd stores and ssi-run executes:
 *
 *   options  array: options of ssi-run, which only ssi-run interprets
 *   command  array: the program and its arguments; may be empty for an image or a unit
 *   env      {NAME: VALUE}: the environment. The values are secret.
 *   unit     only with --unit: {"name","options","command","env"}, the translation of a systemd unit. The
 *            three fields above extend or replace it.
 *   node     only with --node: the node of the first start
 *   data     array: the resolved paths of the --data directories
 *
 * ssi-run reads a definition in two modes:
 *
 *   ssi-run --service APP    Starts the instance APP like `ssi-run --detach`, with the definition on stdin and
 *                            all messages on stdout. The supervisor leaves restarts to netd.
 *   ssi-run --describe NAME  Only checks the definition, and prints {"rules","share","data","env"}. "env" has
 *                            the variables of the files that the additional field "env_files" lists.
 */
#ifndef SSI_SERVICE_H
#define SSI_SERVICE_H

#include <string.h>

#define SERVICE_START_OPTION	"--service"
#define SERVICE_DESCRIBE_OPTION "--describe"
#define SERVICE_DESCRIBE_FD	3 /* has the definition, because stdin may be one of the files */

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
