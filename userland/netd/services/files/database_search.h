/* SPDX-License-Identifier: GPL-2.0 */
/* Finds SQLite databases among undeclared files. An open one blocks a migration with --data, so it needs a volume. */
#ifndef SSI_SERVICES_DATABASE_SEARCH_H
#define SSI_SERVICES_DATABASE_SEARCH_H

#include <jansson.h>

/* Returns the first of `dirs` with a database, or NULL. The disk may be slow, so call this in a worker thread. */
json_t *database_search_dirs(json_t *dirs);

#endif
