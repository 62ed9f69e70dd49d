/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps an application's localhost pointing to its home node, wherever it runs. The home node is the node
 * where it was first started, or the one shared by all applications with the same --home.
 */
#ifndef SSI_RUN_HOME_H
#define SSI_RUN_HOME_H

/*
 * Call before starting the application. Unless this is the home node, registers it with ssi-streams: at once
 * with `wait`, otherwise shortly after the start.
 */
void home_begin(bool wait);
/*
 * Call before the application resumes on this node. Registers it with ssi-streams, which then forwards its
 * localhost connections to the home node. The registration is renewed if ssi-streams restarts. Without
 * `streams_expected`, the absence of ssi-streams is normal and is not reported.
 */
void home_register(bool streams_expected);
/* Unregisters the application when it no longer runs on this node. */
void home_unregister(void);

#endif
