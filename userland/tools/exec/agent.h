/* SPDX-License-Identifier: GPL-2.0 */
/* The agent runs one command for a client and relays its stdio, signals and exit status (channel.h). */
#ifndef SSI_EXEC_AGENT_H
#define SSI_EXEC_AGENT_H

#define AGENT_TEXT_SIZE 800

/* Serves the client on `fd`, and returns an exit status. The command is logged unless `origin` is NULL. */
int agent_serve(int fd, const char *origin);
/* Formats a command for the log, with quotes and with escapes for all bytes that are not printable ASCII. */
const char *agent_describe(const char *const *argv, char text[AGENT_TEXT_SIZE]);

#endif
