/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The application's host name. Programs name their data, locks and identities after it, so it never changes. Without
 * --hostname, it is the name that a service or its data has had before, or else that of the node of the first start.
 */
#ifndef SSI_RUN_HOST_NAME_H
#define SSI_RUN_HOST_NAME_H

/* Adds DEFAULT_HOSTNAME to the settings. Call it before netd can read the hello. */
void host_name_choose(void);
/* Returns the name for the namespaces that are about to be created. */
const char *host_name_for_namespaces(void);
/* Returns the line that this node's /etc/hosts needs to resolve the name, or "". It is valid until the next call. */
const char *host_name_entry(void);
/* Shows the name in /etc/hostname and /etc/hosts of a program without an image. Returns 0, or -errno after an error. */
int host_name_provide(void);
/* Call once the data is on this node. Takes the name that the data has, or else gives it the current one. */
void host_name_match_data(void);

#endif
