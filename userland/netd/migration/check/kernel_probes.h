/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Checks the entries "*TEXT" of a ckpt_list_target_requirements() list. Their field "kind" says what this node tries out, and
 * unknown kinds pass:
 *
 *   socket     socket() accepts the three "arguments".
 *   route      A socket with the address "from" can connect to the address TEXT.
 *   interface  The interface TEXT has this "index".
 *   limit      A process can get this "hard" limit on the "resource".
 *   netlink    No netlink socket of the "protocol" has this "port".
 *   service    A UNIX socket is bound to the path TEXT.
 *   name       A file exists whose path is not UTF-8. "hex" has its bytes.
 */
#ifndef SSI_MIGRATION_KERNEL_PROBES_H
#define SSI_MIGRATION_KERNEL_PROBES_H

#include <jansson.h>

/* Routes and services are checked only with `connections`, because a checkpoint is restored without them. */
void move_check_requirement_by_probing(json_t *refusals, const char *text, json_t *need, bool connections);

#endif
