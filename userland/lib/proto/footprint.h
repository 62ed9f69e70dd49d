/* SPDX-License-Identifier: GPL-2.0 */
/* The memory that an application needs on the node that restores it, as its supervisor measures it. */
#ifndef SSI_PROTO_FOOTPRINT_H
#define SSI_PROTO_FOOTPRINT_H

#include <stdint.h>

#include "userland/lib/util/json_fields.h"

/* All in bytes. The images are in a tmpfs until the restore has ended. */
struct footprint {
	uint64_t resident;  /* after the restore; a page that stays shared counts once */
	uint64_t dumped;    /* the pages in the images if CRIU copies all memory */
	uint64_t untracked; /* the pages in the images if there is a memory stream */
	uint64_t files;	    /* the deleted files in the images */
};

static inline json_t *footprint_to_json(struct footprint f)
{
	return json_pack("{sI sI sI sI}", "resident", (json_int_t)f.resident, "dumped", (json_int_t)f.dumped,
			 "untracked", (json_int_t)f.untracked, "files", (json_int_t)f.files);
}

static inline struct footprint footprint_from_json(json_t *o)
{
	return (struct footprint){(uint64_t)field_int(o, "resident"), (uint64_t)field_int(o, "dumped"),
				  (uint64_t)field_int(o, "untracked"), (uint64_t)field_int(o, "files")};
}

#endif
