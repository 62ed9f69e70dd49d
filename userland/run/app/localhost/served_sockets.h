/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reports the UNIX sockets that the application serves while it is away from its home node, so that programs
 * there reach them also after a reboot (userland/streams/unix/announce.h).
 */
#ifndef SSI_RUN_SERVED_SOCKETS_H
#define SSI_RUN_SERVED_SOCKETS_H

/* Schedules a report, because the sockets may have changed. */
void served_sockets_report(void);
/* Cancels a scheduled report. */
void served_sockets_stop(void);

#endif
