/* SPDX-License-Identifier: GPL-2.0 */
/* Reads /proc/drbd. Unlike DRBD's netlink requests, this never waits for a lock that a hung disk can hold. */
#ifndef SSI_DRBD_STATE_H
#define SSI_DRBD_STATE_H

#include <stdint.h>
#include <stdio.h>

#define DRBD_PROC "/proc/drbd"

enum drbd_disk {
	DRBD_ABSENT,	   /* there is no such device, or the peer's disk is unknown */
	DRBD_DISKLESS,	   /* detached after an I/O error */
	DRBD_INCONSISTENT, /* new, or partly resynchronized */
	DRBD_OUTDATED,
	DRBD_CONSISTENT, /* attached again, so the peer may have newer data */
	DRBD_UP_TO_DATE,
};

enum drbd_link { DRBD_STANDALONE, DRBD_CONNECTING, DRBD_SYNCING, DRBD_CONNECTED };

struct drbd_state {
	enum drbd_disk disk, peer_disk;
	enum drbd_link link;
	bool primary, peer_primary;
	bool held;	   /* I/O is suspended */
	bool compares;	   /* an online verification is running */
	bool flush_failed; /* DRBD never flushes this disk again, but still calls it up to date */
	bool paused;	   /* the resynchronization */
	uint64_t unsynced_bytes;
};

/* Fills in the states of the minors from `first` to `first + n - 1`. `f` may be NULL. */
void drbd_state_parse(FILE *f, unsigned int first, unsigned int n, struct drbd_state *states);
/* Returns 0 or -errno. Without the module, all devices are absent. */
int drbd_state_read(unsigned int first, unsigned int n, struct drbd_state *states);
/* Returns true if ext4 is mounted from the device in any mount namespace. */
bool drbd_is_mounted(unsigned int minor);

#endif
