/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps a start from using a data directory that another node has taken over.
 *
 * After a migration, the source replaces the directory with a link to the target. A crash or a full or
 * read-only disk can prevent that. The source therefore records the departure before the target may run the
 * application, and deletes the record only when the link is on disk or the migration has been rolled back.
 */
#ifndef SSI_DATA_DEPARTURE_H
#define SSI_DATA_DEPARTURE_H

#include <stdbool.h>

#define DATA_DEPARTURE_DIR "/var/lib/netssi"

/* Returns 0 if a record can probably be written, or -errno. */
int data_departure_possible(void);
/* Returns 0 when the record is on disk, or -errno. */
int data_departure_record(const char *dir, const char *node);
void data_departure_forget(const char *dir);

struct data_departure {
	char reason[192], remedy[256];
};
/* Returns true if `dir` or a directory above or below it has a record, and describes the record in `d`. */
bool data_departure_pending(const char *dir, struct data_departure *d);

#endif
