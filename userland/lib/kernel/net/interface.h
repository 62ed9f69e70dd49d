/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Describes an interface so that another node can find the equivalent one by subnet: {"name", "networks":
 * ["ADDRESS/PREFIX"...]}.
 */
#ifndef SSI_INTERFACE_H
#define SSI_INTERFACE_H

#include <jansson.h>

json_t *interface_json(unsigned int index);
/*
 * Returns the index of the local interface in one of the listed subnets, or else of the one with the same
 * name, or 0.
 */
unsigned int interface_find(json_t *o);

#endif
