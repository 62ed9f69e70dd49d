/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The replicated table `volumes`, keyed by name. A record decides which copies are current and which node may write.
 * Records survive the failure of any node, and every change is a compare-and-set; see volumes/volume_rules.h.
 */
#ifndef SSI_VOLUME_TABLE_H
#define SSI_VOLUME_TABLE_H

#include "objects.h"
#include "userland/lib/proto/volume.h"

#define VOLUME_FORMER_MAX 16

enum volume_phase : uint8_t {
	VOLUME_ALONE = 1, /* only the owner's copy is current, and the copies must not connect */
	VOLUME_SYNCING,	  /* the copies may connect, and the mirror catches up */
	VOLUME_MIRRORED,  /* both copies are current, so the owner must not write without the mirror */
	VOLUME_HANDOVER,  /* like VOLUME_ALONE, but a migration can still return to the previous owner */
	VOLUME_DELETING,
};

enum volume_fault : uint8_t {
	COPY_WORKS,
	COPY_FAILED, /* the disk has reported an error, or the copy cannot be attached or mounted */
	COPY_HANGS,  /* the disk has completed no request for a lease */
	COPY_DAMAGED, /* the copy lacks the recorded content; this stays until the copy is created again or chosen */
};

/* What a node has last reported about its copy. */
struct volume_copy_status {
	enum volume_fault failed;
	uint8_t synced_percent; /* owner, in VOLUME_SYNCING */
	uint8_t used_percent;	/* owner: of the blocks or the inodes, whichever is higher */
	char error[VOLUME_REASON_SIZE];
};

struct volume_copy {
	uint64_t bytes; /* 0 until the node has created the copy */
	uint32_t node;	/* 0: there is no such copy */
	uint32_t generation : 30; /* the copy has stored this number, so it is a restored snapshot if it has a lower one */
	uint32_t reattached : 1; /* since the last session; a recent snapshot would still have its generation */
	uint32_t synchronous : 1; /* every completed write is durable */
	char device[VOLUME_DEVICE_SIZE];
	struct volume_copy_status report;
};

enum volume_verify_cause : uint32_t {
	VERIFY_NONE,
	VERIFY_SCHEDULED,
	VERIFY_REATTACHED,
	VERIFY_REQUESTED,
	VERIFY_DRY_RUN
};

struct volume_verification {
	uint64_t position, differing_bytes; /* so far */
	uint64_t ended_ms;	 /* Unix time of the last result, or else of the volume's creation */
	uint64_t repaired_bytes; /* the last result */
	uint32_t results;	 /* the number of completed verifications */
	enum volume_verify_cause cause;
};

/* The result of the last search for data outside the volume. */
struct volume_outside {
	uint64_t subject; /* the `app_since_ms` of that time, 1 for the directory `from`, or 0 without a result */
	char lines[400];
};

/* What the verifications have found. The numbers count blocks. */
struct volume_findings {
	uint64_t unsaved, unsaved_so_far; /* they still differ */
	struct volume_unreadable {
		uint32_t node, blocks;
		uint32_t so_far;    /* replaces `blocks` when the verification is complete */
	} unreadable[VOLUME_SIDES]; /* by the roles during the verification */
	uint32_t epoch;		    /* selects the file of saved versions */
	uint32_t saved, settled;    /* its entries, and those on which the operator has decided */
	uint32_t kept;		    /* the node whose version of the latest entries is in use */
	uint32_t undecided;	    /* 0, or 1 + the chunk whose differences could not be saved */
	uint32_t unused;
	char files[VOLUME_FILES_SIZE]; /* printable UTF-8 */
};

/* The result of the owner's last survey. */
struct volume_survey {
	uint64_t base; /* see struct volume_order; 0 from the first session on */
	uint32_t node; /* 0: there is no result */
	uint32_t used; /* the unreadable blocks that may have data */
	struct volume_gaps gaps;
};

/* Follows VOLUME_PART. The ID of a real session is odd. */
#define VOLUME_SESSION_ENDS 2

struct volume_table_record {
	uint64_t id; /* random, so that a later volume with this name never uses an old copy */
	uint64_t bytes;
	uint64_t session;      /* the only connection that the copies may begin */
	uint64_t since_ms;     /* Unix time at which the mirror stopped being current */
	uint64_t app_since_ms; /* with `app`, identifies the application that has last claimed the volume */
	uint64_t generation;   /* of the cluster; the record may be outdated after `netctl recover` */
	uint32_t number;
	enum volume_phase phase;
	uint8_t copies; /* wanted: 1 or 2 */
	uint8_t yields; /* `netctl volume move` takes the owner's copy away */
	uint8_t seeded; /* the copies have never connected, and know which of their blocks have data */
	struct volume_copy owner, mirror;
	struct volume_copy next;	    /* is to replace the mirror */
	uint16_t former[VOLUME_FORMER_MAX]; /* nodes that have yet to erase a copy */
	char app[APP_NAME_MAX];
	char from[VOLUME_FROM_SIZE];
	/* A stored record may end before any of the following fields, which then read as 0. */
	struct volume_verification verification;
	uint64_t fsck_ms; /* Unix time at which errors of the file system were last repaired */
	struct volume_findings findings;
	uint32_t sector_bytes; /* of the copies; 0 if unknown */
	uint32_t retries;      /* counts `netctl volume retry` */
	struct volume_outside outside;
	struct volume_survey survey;
};
static_assert(sizeof(struct volume_table_record) == 3344);

extern const struct kddm_set_descriptor volumes_type;

/* Results are valid until control returns to the loop, and are NULL if there is no such volume. */
const struct kddm_object *volume_find(const struct replicated_tables *sets, const char *name);
/* Returns the volume that the application has claimed. */
const struct kddm_object *volume_find_by_app(const struct replicated_tables *sets, const char *app);
/* Returns the node of the application that uses the volume, or 0. */
uint32_t volume_node_of_using_app(const struct replicated_tables *sets, const struct volume_table_record *v);
/* Adds a write of `v` that is conditional on `obj`. It removes a deleted volume that no node has any more. */
[[nodiscard]] int volume_batch_add_put_or_remove(struct kddm_batch *b, const struct replicated_tables *sets,
						 const struct kddm_object *obj,
						 const struct volume_table_record *v);

static inline const struct volume_table_record *volume_record_of_object(const struct kddm_object *obj)
{
	return obj ? (const struct volume_table_record *)obj->value : nullptr;
}

#endif
