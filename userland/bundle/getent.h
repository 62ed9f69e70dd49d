/* SPDX-License-Identifier: GPL-2.0 */
/* Runs the host's getent, which has the host's glibc and name services. */
#ifndef SSI_BUNDLE_GETENT_H
#define SSI_BUNDLE_GETENT_H

/* Returns the output, which is "" for an unknown key, or NULL if getent cannot run. The caller frees it. */
char *getent_query(const char *database, const char *key);

#endif
