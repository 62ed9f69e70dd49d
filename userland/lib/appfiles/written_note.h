/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A service's record of undeclared directories (run/app/written/written.h) stays on the node's disk until the cluster has
 * it. If the node is cut off or fails meanwhile, netd finds the note afterwards. The supervisor writes it, and netd
 * removes it. The file has the service's name, and contains a JSON array.
 */
#ifndef SSI_WRITTEN_NOTE_H
#define SSI_WRITTEN_NOTE_H

#define WRITTEN_NOTES "/var/lib/netssi/written"

#endif
