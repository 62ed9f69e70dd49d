/* SPDX-License-Identifier: GPL-2.0 */
/* POSIX ACLs as JSON: {"access": ENTRIES, "default": ENTRIES}. An entry is [tag, permissions, ID], as in the kernel. */
#ifndef SSI_ACLS_H
#define SSI_ACLS_H

#include <jansson.h>

/* Returns NULL if the file has no ACL. */
json_t *acls_read(const char *path);
/* Replaces the file's ACLs, including those that it has inherited. `acls` may be NULL. Returns 0 or -errno. */
int acls_apply(int fd, json_t *acls);

#endif
