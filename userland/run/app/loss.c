// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/loss.h"

#include <stdio.h>
#include <string.h>

#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/supervisor/loss_note.h"
#include "userland/lib/util/log.h"
#include "userland/run/app/control.h"
#include "userland/run/app/run.h"

void run_loss(enum error_kind kind, const char *what, int err, const char *remedy)
{
	json_auto_t *notes = nullptr;
	char reason[LOSS_REASON_MAX];

	snprintf(reason, sizeof(reason), "%s%s%s", what, err ? ": " : "", err ? strerror(-err) : "");
	log_warn("%s: %s", run.opts.name, reason);
	notes = json_pack("[o]", loss_note(kind, reason, remedy));
	supervisor_event(EVENT_OF(loss, .notes = notes));
}
