/* SPDX-License-Identifier: GPL-2.0 */
/* Tells the history about the commands of root. */
#ifndef SSI_CTL_NOTE_H
#define SSI_CTL_NOTE_H

#include "ctl.h"

struct ctl_auditor {
	/* Returns the request's note, or NULL. Its fields "object" and "actor" are logged. */
	json_t *(*begin)(const char *cmd, json_t *args, pid_t pid);
	void (*succeeded)(json_t *note, json_t *result);
};

void ctl_set_auditor(struct ctl_server *c, const struct ctl_auditor *auditor);
/* Returns the note for the batch that makes the command's change. `r` and the result may be NULL. */
json_t *ctl_request_note(const struct ctl_request *r);
/* Returns "" if the actor is unknown. `r` may be NULL. */
const char *ctl_request_actor(const struct ctl_request *r);
/* Returns true if an unanswered command has a note that matches. */
bool ctl_any_running_note(const struct ctl_server *c, bool (*matches)(json_t *note));

#endif
