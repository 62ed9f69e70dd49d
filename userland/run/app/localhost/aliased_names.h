/* SPDX-License-Identifier: GPL-2.0 */
/* Finds the names of UNIX sockets that a migration would make unreachable on a kernel without aliases. */
#ifndef SSI_RUN_ALIASED_NAMES_H
#define SSI_RUN_ALIASED_NAMES_H

#include <jansson.h>
#include <sys/types.h>

/*
 * Adds the losses on this node to `notes`, and the names that the target must check to `needs`, under the key "=names":
 *
 *   paths      {PATH: null} for the sockets of other programs outside the temporary directories
 *   abstract   {TYPE HEX: {name, shared}}, where `shared` means that the target's socket with this name will do
 *   ends       {TYPE HEX: {name}} for the abstract names of the connections within the application
 *
 * `split_conns` lists the application's connections to other programs. `target` may be NULL.
 */
void aliased_names_check(const pid_t *pids, json_t *needs, json_t *notes, json_t *split_conns,
			 const char *target);

#endif
