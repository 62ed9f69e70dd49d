/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reports the UNIX sockets that the application serves while it is away from its home node, so that the
 * other programs of its home find them (userland/streams/names/README.md).
 */
#ifndef SSI_RUN_SERVED_SOCKETS_H
#define SSI_RUN_SERVED_SOCKETS_H

/* Schedules a report, because the sockets may have changed. */
void served_sockets_report(void);
/* Sends a report now. */
void served_sockets_send(void);
/* Cancels a scheduled report. */
void served_sockets_stop(void);

#endif
