/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The interface between netd and ssi-volume, which carries out the steps that may block on a disk. ssi-volume
 * reads one order from standard input. It prints the reason for a failure, or the result of a probe.
 */
#ifndef SSI_PROTO_VOLUME_H
#define SSI_PROTO_VOLUME_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* Not below /var/lib/netssi, which is deleted when the package is purged. */
#define VOLUME_STATE_DIR "/var/lib/netssi-volumes"
#define VOLUME_RUN_DIR	 "/run/netssi/volumes"
#define VOLUME_MOUNT	 VOLUME_RUN_DIR "/mount" /* used only in private mount namespaces */
/* After a growth, ext4 would otherwise zero unused inode tables, which punches holes into the images. */
#define VOLUME_MOUNT_OPTIONS "noinit_itable"
/* Applications see only this directory of the file system, because many programs reject lost+found. */
#define VOLUME_CONTENT "data"

/* A volume's number is its DRBD minor and its TCP port on every node. */
#define VOLUME_FIRST 29000
#define VOLUMES_MAX  1000

#define VOLUME_NAME_SIZE   64
#define VOLUME_DEVICE_SIZE 128 /* DRBD's limit */
#define VOLUME_FROM_SIZE   512
#define VOLUME_SECRET_SIZE 49

#define VOLUME_BYTES_MIN (16LL << 20)
#define VOLUME_BYTES_MAX (256LL << 40)

#define VOLUME_EXIT_DISK    3 /* the exit status if the copy cannot be flushed */
#define VOLUME_EXIT_UNGROWN 4 /* the exit status if a growth has failed and the copy has its former size */

enum volume_step {
	VOLUME_WAIT,
	/* ssi-volume carries out these steps. Each can be repeated. */
	VOLUME_PROBE,	/* print the bytes that are available for a copy */
	VOLUME_CREATE,	/* allocate a copy */
	VOLUME_ATTACH,	/* configure the DRBD device */
	VOLUME_CONNECT, /* begin a session with the other copy */
	VOLUME_ISOLATE, /* disconnect, and flush the copy */
	VOLUME_PROMOTE, /* make the device writable */
	VOLUME_SPLIT,	/* isolate and promote, for a restore that may still be discarded */
	VOLUME_RESUME,	/* complete the held writes */
	VOLUME_GROW,
	VOLUME_DEMOTE,
	VOLUME_EVICT, /* disconnect, resume and demote; the application must never run again */
	VOLUME_DETACH,
	VOLUME_ERASE,
	/* netd carries out these steps, which change the record. */
	VOLUME_GO_ALONE, /* this copy becomes the only current one */
	VOLUME_PAIR,	 /* agree on a new session */
	VOLUME_CONFIRM,	 /* the mirror has caught up */
	VOLUME_REPLACE,	 /* choose another node for the mirror, or none */
	VOLUME_RECREATE, /* let the mirror forget its history */
};

union volume_address {
	struct sockaddr sa;
	struct sockaddr_in in;
	struct sockaddr_in6 in6;
};

struct volume_ends {
	union volume_address own, other;
};

/* The two programs can be of different releases during an upgrade, so only append to this structure. */
struct volume_order {
	uint64_t id, bytes;
	uint32_t step, number;
	uint32_t lease_ms;
	bool owner;
	bool stale; /* the copy is not current, and may be created again if its files are missing */
	char name[VOLUME_NAME_SIZE];
	char device[VOLUME_DEVICE_SIZE]; /* "": an image file */
	char from[VOLUME_FROM_SIZE];	 /* a directory with the initial content, or "" */
	struct volume_ends ends;
	char secret[VOLUME_SECRET_SIZE];
	uint64_t bytes_before; /* the size of this copy in the record */
	uint64_t version;      /* of the record */
};

struct volume_path {
	char path[256];
};

/*
 * The files of a volume in VOLUME_RUN_DIR:
 *
 *   NUMBER.order    the last order, which is locked while ssi-volume runs
 *   NUMBER.id       a symlink to the volume's ID, while the DRBD minor belongs to netssi
 *   NUMBER.data     a symlink to the backing device, and NUMBER.meta to that of DRBD's metadata
 *   NUMBER.ends     the addresses of the last session
 *   NUMBER.user     a symlink to the name of the application that was last allowed to mount the volume
 *   NUMBER.ungrown  a symlink to the version of the record whose growth has failed
 *   NAME.device     a symlink to the DRBD device
 */
static inline struct volume_path volume_run_file(unsigned int number, const char *suffix)
{
	struct volume_path p;

	snprintf(p.path, sizeof(p.path), VOLUME_RUN_DIR "/%u.%s", number, suffix);
	return p;
}

static inline struct volume_path volume_device_link(const char *name)
{
	struct volume_path p;

	snprintf(p.path, sizeof(p.path), VOLUME_RUN_DIR "/%.63s.device", name);
	return p;
}

#endif
