/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Remembers the UNIX sockets over which the application has exchanged descriptors or urgent bytes with other programs.
 * Neither can cross nodes, and a server's next client is likely to need them too.
 */
#ifndef SSI_RUN_DESCRIPTORS_H
#define SSI_RUN_DESCRIPTORS_H

#include <jansson.h>

/*
 * Adds a loss to `notes` for each such socket that still exists, unless `target` is the node on which the exchange took place.
 * It also adds one for each such connection in `split_conns`, the list of those to other programs, which may be NULL.
 */
void descriptors_add_losses(json_t *notes, json_t *split_conns, const char *target);

/* Call before the program starts or resumes. `earlier` is borrowed, and is NULL or the export of the previous node. */
void descriptors_begin(json_t *earlier);
json_t *descriptors_export(void);

#endif
