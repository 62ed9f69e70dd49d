/* SPDX-License-Identifier: GPL-2.0 */
/* Checks whether the ssi_core module can export and import TCP connections. */
#ifndef SSI_CONNS_H
#define SSI_CONNS_H

/*
 * Returns the ssi/conn.h format version that the module uses, or 0 if no module with this feature is
 * available.
 */
int conns_format(void);
/* Returns true if the module imports into sockets that are already connected in repair mode. */
bool conns_take_prepared(void);

#endif
