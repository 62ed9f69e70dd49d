/* SPDX-License-Identifier: GPL-2.0 */
/* What the units of common packages do not say. Each result may be NULL. */
#ifndef SSI_PACKAGED_H
#define SSI_PACKAGED_H

/*
 * Returns the data directory, as the package's configuration sets it. `pgdata` is the unit's variable PGDATA,
 * which the RHEL family uses for PostgreSQL, or "".
 */
char *packaged_data(const char *unit, const char *pgdata);
/* Returns the directory with the configuration. */
char *packaged_configuration(const char *unit);
/* Returns the server, if the unit starts it through a script. */
char *packaged_program(const char *unit);

/* Returns the user to which the program switches. Unlike the other results, the caller must not free it. */
const char *packaged_user(const char *unit);

#endif
