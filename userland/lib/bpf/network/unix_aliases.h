/* SPDX-License-Identifier: GPL-2.0 */
/* Loads bpf/loopback/unix_aliases.bpf.c and fills its maps. The programs last until the process exits. */
#ifndef SSI_UNIX_ALIASES_H
#define SSI_UNIX_ALIASES_H

#include <stdint.h>

#include "bpf/loopback/unix_aliases.h"

/* Returns false if the kernel lacks the hooks, which Linux has since 6.7. The other functions then do nothing. */
bool unix_aliases_load(void);
/* Gives the programs of a cgroup their own names. The home 0 ends that. */
void unix_aliases_set_scope(uint64_t cgroup, uint32_t scope, uint32_t home);
/* Makes a socket that is bound to `alias` appear under `name`. Returns false on failure. */
bool unix_aliases_show(const struct unix_alias *alias, const struct unix_real_name *name);
/* Sends the clients of `name` to `alias`, or no longer if that is NULL. */
void unix_aliases_divert(const struct unix_real_name *name, const struct unix_alias *alias);
/* Refuses the clients of `name` that `guard` does not admit, or no longer if that is NULL. */
void unix_aliases_guard(const struct unix_real_name *name, const struct unix_guard *guard);

#endif
