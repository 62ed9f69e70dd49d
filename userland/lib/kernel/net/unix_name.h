/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_UNIX_NAME_H
#define SSI_UNIX_NAME_H

#include <stddef.h>

/*
 * Returns true if a UNIX socket of any type, in any network namespace, is bound to `last` in the directory
 * `above` (an O_PATH fd is enough). Returns false if the file is missing or stale. The socket's owner does
 * not notice the check.
 */
bool unix_name_taken(int above, const char *last);
/* The same for an absolute path. */
bool unix_path_taken(const char *path);

/*
 * Like unix_name_taken(), for an abstract name in this network namespace. Each socket type (SOCK_STREAM,
 * ...) has its own set of names. `name` may contain NUL bytes and excludes the leading one.
 */
#define UNIX_ABSTRACT_MAX 107
bool unix_abstract_taken(int type, const char *name, size_t len);

/* Returns false if the kernel lacks the BPF hooks for userland/streams/names/aliases.h, which Linux has since 6.7. */
bool unix_names_can_have_aliases(void);

#endif
