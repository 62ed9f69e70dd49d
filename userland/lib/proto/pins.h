/* SPDX-License-Identifier: GPL-2.0 */
/* The limit of the port-add and port-del requests, which netctl export must observe. */
#ifndef SSI_PINS_H
#define SSI_PINS_H

#define PIN_RANGE 256 /* maximum ports per request and VIP */

#endif
