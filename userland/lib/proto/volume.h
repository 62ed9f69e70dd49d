/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The interface between netd and ssi-volume, which carries out the steps that may block on a disk. ssi-volume
 * reads one order from standard input. It prints the reason for a failure, the result of a probe, or that it has
 * repaired the file system.
 */
#ifndef SSI_PROTO_VOLUME_H
#define SSI_PROTO_VOLUME_H

#include <netinet/in.h>
#include <stdint.h>
#include <stdio.h>

/* Not below /var/lib/netssi, which is deleted when the package is purged. */
#define VOLUME_STATE_DIR "/var/lib/netssi-volumes"
#define VOLUME_RUN_DIR	 "/run/netssi/volumes"
#define VOLUME_MOUNT	 VOLUME_RUN_DIR "/mount" /* used only in private mount namespaces */
/* After a growth, ext4 would otherwise zero unused inode tables, which punches holes into the images. */
#define VOLUME_MOUNT_OPTIONS "noinit_itable"
/* SQLite commits by removing its journal, and by default does not sync the directory afterwards. */
#define VOLUME_MOUNT_FLAGS (MS_NODEV | MS_NOSUID | MS_DIRSYNC)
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
#define VOLUME_EXIT_DAMAGED 5 /* the exit status if the copy does not have the volume's content */
#define VOLUME_EXIT_MOUNTED \
	6 /* the exit status if VOLUME_CHOOSE would have to change a mounted file system */

#define VOLUME_VERIFY_CHUNK_BYTES (4ULL << 30)
#define VOLUME_REASON_SIZE	  221
#define VOLUME_FILES_SIZE	  512
#define VOLUME_BLOCK		  4096

#define VOLUME_GAPS_MAX 64

struct volume_gap {
	uint64_t first : 40, blocks : 24;
};

/* The unreadable blocks of a copy, in ascending order. */
struct volume_gaps {
	uint32_t count, blocks;
	struct volume_gap at[VOLUME_GAPS_MAX];
};

static inline uint64_t volume_gap_sector(struct volume_gap gap)
{
	return (uint64_t)gap.first * (VOLUME_BLOCK / 512);
}

enum volume_side { SIDE_OWNER, SIDE_MIRROR, VOLUME_SIDES };

enum volume_step {
	VOLUME_WAIT,
	/* ssi-volume carries out these steps. Each can be repeated. */
	VOLUME_PROBE,	/* print the bytes that are available for a copy, and its sector size */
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
	VOLUME_TRY_MOUNT, /* prove that the file system can be used; an owner first repairs recorded errors */
	VOLUME_COMPARE,	  /* netd begins VOLUME_SCAN for the next chunk */
	/* ssi-volume carries out these beside the other steps. */
	VOLUME_WATCH,  /* keep NUMBER.evidence up to date, until netd exits */
	VOLUME_SCAN,   /* compare the next chunk, and print the members of a struct volume_scan_result */
	VOLUME_SERVE,  /* answer the mirror's scan */
	VOLUME_CHOOSE, /* restore saved versions, and print the numbers of restored and of changed blocks */
	VOLUME_SURVEY, /* read the whole copy, and print the members of a struct volume_survey_result */
	/* These are further steps of ssi-volume. */
	VOLUME_OMIT,	/* begin a generation for a new mirror that omits the gaps, and print its UUID */
	VOLUME_UNPAUSE, /* let a paused resynchronization run */
	/* netd carries out these steps, which change the record. */
	VOLUME_GO_ALONE, /* this copy becomes the only current one */
	VOLUME_PAIR,	 /* agree on a new session */
	VOLUME_CONFIRM,	 /* the mirror has caught up */
	VOLUME_REPLACE,	 /* choose another node for the mirror, or none */
	VOLUME_RECREATE, /* let the mirror forget its history */
	VOLUME_ANNOUNCE, /* record that this copy is about to be attached again */
	VOLUME_PART,	 /* the mirror stops being current, so that the owner may disconnect without a hold */
	VOLUME_ADVANCE,	 /* record the result of a comparison */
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
	uint64_t position;     /* at which a comparison begins */
	uint32_t generation;   /* of this copy in the record; 0 accepts any */
	uint32_t parent;       /* netd's PID */
	bool consents;	       /* a disconnect may use the other node's consent */
	bool seeded;	       /* DRBD compares new copies only where either has data */
	bool barriers;	       /* a copy has a volatile write cache */
	bool sha256;	       /* COMPAT(0.6): always true; its ssi-volume otherwise uses BLAKE2b */
	bool limits_rate;      /* of a comparison */
	uint32_t nodes[VOLUME_SIDES];
	uint32_t epoch, saved, settled; /* see struct volume_findings */
	uint32_t chosen;		/* a node */
	bool only_compares;
	bool rewrites; /* a resynchronization does not read the mirror, which may have bad sectors */
	bool pauses;   /* the session compares the generations, but copies nothing */
	uint64_t base; /* if not 0, a new mirror begins with this generation, and does not ask for the gaps */
	struct volume_gaps gaps;
};

/* The numbers count blocks. */
struct volume_scan_result {
	uint32_t saved;	  /* in all scans of this epoch */
	uint32_t unsaved; /* they differ, and stay as they are */
	uint32_t unreadable[VOLUME_SIDES];
	char files[VOLUME_FILES_SIZE];
};

struct volume_survey_result {
	uint32_t used; /* the unreadable blocks that may have data */
	struct volume_gaps gaps;
	char files[VOLUME_FILES_SIZE];
};

/* What the watcher has last found out about an attached copy. */
struct volume_evidence {
	uint64_t devices[2]; /* the dev_t of the data and of the metadata */
	uint32_t generation; /* is stored with the copy, and rises while the copy is written */
	bool synchronous;    /* every completed write is durable */
	bool flush_failed;   /* the watcher's flush has consumed an error that DRBD will not see */
	bool unlinked;	     /* a file was deleted or replaced, so the copy ends when it is detached */
	bool mounted;	     /* when the next two fields were read */
	bool has_errors;     /* ext4 has recorded an error */
	bool unused;	     /* COMPAT(0.6): keeps the layout that its netd and its watchers have */
	char damage[VOLUME_REASON_SIZE];
	bool marks_gaps; /* DRBD's stored bitmap asks for one of the order's gaps */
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
 *   NUMBER.evidence a struct volume_evidence; the watcher holds a lock on NUMBER.watch
 *   NAME.device     a symlink to the DRBD device
 *   NAME.options    a symlink to the mount options
 */
static inline struct volume_path volume_run_file(unsigned int number, const char *suffix)
{
	struct volume_path p;

	snprintf(p.path, sizeof(p.path), VOLUME_RUN_DIR "/%u.%s", number, suffix);
	return p;
}

static inline struct volume_path volume_link(const char *name, const char *suffix)
{
	struct volume_path p;

	snprintf(p.path, sizeof(p.path), VOLUME_RUN_DIR "/%.63s.%s", name, suffix);
	return p;
}

static inline struct volume_path volume_device_link(const char *name)
{
	return volume_link(name, "device");
}

#endif
