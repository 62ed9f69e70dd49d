/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps an application's localhost pointing to its home node, wherever it runs. The home node is the node
 * where it was first started, or the one shared by all applications with the same --home.
 */
#ifndef SSI_RUN_HOME_H
#define SSI_RUN_HOME_H

#include <stddef.h>

/*
 * Call before starting the application. Unless this is the home node, registers it with ssi-streams. Returns 0, or
 * -ECANCELED after printing the cause.
 */
int home_begin(void);
/* Unless this is the home node, waits until ssi-streams serves requests. Returns 0 or -errno. */
int home_await_relay(char *error, size_t size);
/*
 * Call before the application resumes on this node. Registers it with ssi-streams, which then forwards its
 * localhost connections to the home node. The registration is renewed if ssi-streams restarts. Without
 * `streams_expected`, the absence of ssi-streams is normal and is not reported.
 */
void home_register(bool streams_expected);
/* Unregisters the application when it no longer runs on this node. */
void home_unregister(void);
/* Returns an fd for made_files_set_covers(), or -1. Call it before the application's namespaces are destroyed. */
int home_open_covers(void);

#endif
