/* SPDX-License-Identifier: GPL-2.0 */
/* After a node has left its cluster, each subsystem releases its part of the machine in the background. */
#ifndef SSI_NETD_DEPARTURE_H
#define SSI_NETD_DEPARTURE_H

struct netd;

/* `remaining` is NULL, or names something that was not released in time. */
typedef void departure_done_fn(void *arg, const char *remaining);

/* Makes the supervisors that relay for an application on another node exit at their next "discard", as after a drain. */
void departure_release_relays(struct netd *n);
/* Calls `done` when all subsystems have finished, unless netd shuts down first. */
void departure_await(struct netd *n, departure_done_fn *done, void *arg);

#endif
