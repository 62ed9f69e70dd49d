/* SPDX-License-Identifier: GPL-2.0 */
/* Locate the CRIU binary that this node uses for migration, and check its version. */
#ifndef SSI_CRIU_PROGRAM_H
#define SSI_CRIU_PROGRAM_H

#include "userland/lib/proto/tested_criu.h"

struct criu_program {
	char path[256];			 /* as configured in netd.conf */
	char version[CRIU_VERSION_SIZE]; /* empty if CRIU cannot be run */
	bool too_old;			 /* this version cannot dump TCP sockets on the running kernel */
	bool untested;			 /* it is newer than CRIU_NEWEST_TESTED */
};

void criu_program_probe(struct criu_program *criu);

#endif
