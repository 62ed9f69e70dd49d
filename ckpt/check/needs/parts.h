/* SPDX-License-Identifier: GPL-2.0 */
/* The parts of ckpt_list_target_requirements() that only needs.c calls. */
#ifndef SSI_CKPT_NEEDS_PARTS_H
#define SSI_CKPT_NEEDS_PARTS_H

#include <jansson.h>
#include <sys/types.h>

#define DIGEST_BYTES 112 /* that netd may add to the entry of a read-only file */

/* What a list is for, and whether the processes run while it is made. */
enum needs_scope {
	NEEDS_OF_LOGS,	    /* only the files that a restore may create */
	NEEDS_OF_MIGRATION, /* or of a checkpoint */
	NEEDS_OF_SHADOW,    /* the scan spares the connections; see inner_spare_connections() */
	NEEDS_OF_FROZEN_ROUND,
};

/* Returns a new list. */
json_t *target_list_used_files(const pid_t *pids, char *const *data, enum needs_scope scope);
void target_require_image(json_t *files);
/* needs_kernel.c. Adds the ports, interfaces and virtual files. */
void target_require_kernel_objects(json_t *list, const pid_t *pids);
/* needs_network.c */
void target_require_network_settings(json_t *list, const pid_t *pids, enum needs_scope scope);
/* needs_services.c. Adds the daemons that UNIX datagram sockets are connected to. The list must have the files. */
void target_require_unix_services(json_t *list, const pid_t *pids);

#endif
