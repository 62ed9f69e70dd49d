/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Handlers for the migration and checkpoint requests of lib/proto/supervisor/message_list.h, and the hooks that the rest
 * of ssi-run calls.
 */
#ifndef SSI_RUN_MIGRATE_H
#define SSI_RUN_MIGRATE_H

#include "userland/lib/proto/supervisor/message.h"
#include "userland/run/app/control.h"
#include "userland/run/app/run.h"

#define SUPERVISOR_OP(id, name, type, ...) \
	void migrate_##id(struct supervisor_request rq, const struct type *args, int fd);
#include "userland/lib/proto/supervisor/message_list.h"

/*
 * Called when a connection from netd closes. Resumes the application if it was frozen only on behalf of
 * that connection.
 */
void migrate_requester_gone(unsigned int conn);

extern const struct migration_hooks migrate_hooks;

#endif
