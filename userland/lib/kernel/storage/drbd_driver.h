/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Identifies the DRBD driver by the first line of /proc/drbd. DRBD 9 calls itself 8.4.11 if it offers the netlink
 * interface of 8.4, and marks this in ways that have changed before. Only the exact line of the tested driver
 * therefore counts as tested.
 */
#ifndef SSI_DRBD_DRIVER_H
#define SSI_DRBD_DRIVER_H

#define DRBD_DRIVER_LINE_SIZE	 128
#define DRBD_DRIVER_WARNING_SIZE 384
#define DRBD_DRIVER_REMEDY                                                                              \
	"boot that node with a kernel that has its own DRBD 8.4, or take its copies away with `netctl " \
	"volume move`"

enum drbd_driver_kind {
	DRBD_DRIVER_NONE, /* the module is not loaded */
	DRBD_DRIVER_TESTED,
	DRBD_DRIVER_UNTESTED,	  /* volumes use it, with a warning */
	DRBD_DRIVER_INCOMPATIBLE, /* it has another netlink interface */
};

struct drbd_driver {
	enum drbd_driver_kind kind;
	char line[DRBD_DRIVER_LINE_SIZE]; /* printable ASCII */
};

struct drbd_driver drbd_driver_parse(const char *text);
struct drbd_driver drbd_driver_read(void);
/* Describes the untested or incompatible driver that has this `line`. */
void drbd_driver_warning(const char *node, const char *line, char text[DRBD_DRIVER_WARNING_SIZE]);

#endif
