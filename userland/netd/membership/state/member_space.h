/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tells the cluster that this node's state directory is full. The replicated log has preallocated space, so
 * its writes fail much later than those of images and of the services' output.
 */
#ifndef SSI_MEMBER_SPACE_H
#define SSI_MEMBER_SPACE_H

#include <stdint.h>

struct member;

void member_space_start(struct member *m);
bool member_node_disk_is_full(struct member *m, uint32_t node);

#endif
