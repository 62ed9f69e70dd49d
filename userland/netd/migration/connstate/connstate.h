/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The state of an application's connections that CRIU does not migrate: their connection tracking entries and
 * their ECN mode. Migrations (connstate_transfer.h) and checkpoints call these functions in order:
 *
 *   source  connstate_export_accepted()  once the ports are on hold, so that no client can connect any more
 *           connstate_export_opened()    once the application is frozen
 *           connstate_export_loopback()  once it is dumped, if the target may track connections
 *   target  connstate_import()           before the restore, which passes packets through the firewall
 *           connstate_complete()         after the restore, before any packet is released
 *   either  connstate_forget()           on the node where the application does not continue
 *
 * Functions that return int return 0 or -errno. Event loop thread only.
 */
#ifndef SSI_CONNSTATE_H
#define SSI_CONNSTATE_H

#include <jansson.h>

#include "connstate_record.h"

struct netd;

/* On both nodes: appends the losses that this node would cause to the connections of the application's ports. */
void connstate_check_ports(struct netd *n, const char *app, json_t *losses);
/* On the source: appends the blockers and losses of the flows that exist now. */
void connstate_check_flows(struct netd *n, const char *app, json_t *found);
/* The export functions append to `records`. */
int connstate_export_accepted(struct netd *n, const char *app, struct connstate_records *records);
int connstate_export_opened(struct netd *n, const char *app, struct connstate_records *records);
int connstate_export_loopback(struct netd *n, const char *app, struct connstate_records *records);
/*
 * Creates the entries of the records from index `first` on, unless this node tracks no connections. Fails with -EOPNOTSUPP if
 * this node would not translate the packets of an entry with NAT.
 */
int connstate_import(struct netd *n, const struct connstate_records *records, size_t first);
/*
 * Restores ECN, creates the entries that the source could not supply, and deletes those of the connections that have not
 * arrived.
 */
[[nodiscard]] int connstate_complete(struct netd *n, const char *app,
				     const struct connstate_records *records);
/* Deletes the entries that nothing else on this node needs, and empties `records`. */
void connstate_forget(struct netd *n, struct connstate_records *records);

/* A checkpoint has the records in a file of its image directory. */
[[nodiscard]] int connstate_write_file(const struct connstate_records *records, const char *dir);
[[nodiscard]] int connstate_read_file(struct connstate_records *records, const char *dir);

#endif
