/* SPDX-License-Identifier: GPL-2.0 */
/* Keeps the file of lib/proto/relay/away_ports.h up to date. */
#ifndef SSI_NETD_AWAY_PORTS_H
#define SSI_NETD_AWAY_PORTS_H

struct netd;

/* Return 0 or -errno. */
int remote_ports_file_start_updates(struct netd *n);
/* Remove the file after this node has left its cluster. */
void remote_ports_file_remove(void);

#endif
