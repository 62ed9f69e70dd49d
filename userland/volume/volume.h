/* SPDX-License-Identifier: GPL-2.0 */
/* The parts of ssi-volume. Unless stated otherwise, a function returns 0, or -1 after it has printed the reason. */
#ifndef SSI_VOLUME_H
#define SSI_VOLUME_H

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "userland/lib/kernel/storage/drbd_state.h"
#include "userland/lib/proto/volume.h"
#include "userland/lib/util/cleanup.h"

#define RESOURCE_PREFIX	 "netssi-" /* the volume's number follows */
#define FS_BLOCK	 VOLUME_BLOCK
#define RATE_LIMITED_KIB (64 << 10) /* per second */

/* ---- tool.c ---- */

/* Only the first failure is printed. */
__attribute__((format(printf, 1, 2))) int fail(const char *fmt, ...);
#define WORDS(...) ((const char *const[]){__VA_ARGS__, nullptr})
/* Returns the exit status, and prints nothing. */
int tool_status(const char *const *argv);
int tool_run(const char *const *argv);
/* Returns all that the program has printed, even if it has failed. */
FILE *tool_output(const char *const *argv);
/* Returns the last line that the latest program printed. */
const char *tool_last_line(void);
/* Reads the first block, past the page cache. Prints nothing, and returns false on failure. */
bool read_first_block(const char *path, uint8_t block[FS_BLOCK]);
/* Returns true if the first 4 KiB of the file contain `text`. */
bool file_contains(const char *path, const char *text);
int replace_symlink(const char *target, const char *path);

/* ---- drbd.c ---- */

struct volume_path drbd_device(unsigned int number);
int drbd_attach(unsigned int number, uint64_t bytes);
int drbd_connect(const struct volume_order *o);
/*
 * Tries to disconnect with the peer's consent, which marks the mirror as outdated instead of holding the owner's
 * writes. DRBD 8.4 never completes a flush that is in progress when it begins to hold writes.
 */
void drbd_outdate_mirror(unsigned int number);
int drbd_unpause(unsigned int number);
/* Clears the bitmap of a disconnected copy, and begins a generation that no existing mirror has. */
int drbd_forget_mirror(unsigned int number);
int drbd_disconnect(unsigned int number);
int drbd_promote(unsigned int number, bool force);
/* Waits a few seconds for the file system to be unmounted. */
int drbd_demote(unsigned int number);
int drbd_resume(unsigned int number);
/* `is_zero` says that the added space contains only zeros. */
int drbd_resize(unsigned int number, uint64_t bytes, bool is_zero);
/* Begins to mark the blocks that differ between these offsets. The next handshake overwrites them on the mirror. */
int drbd_compare(const struct volume_order *o, uint64_t start, uint64_t end);
/* Completes the held writes without the mirror, and releases the device. */
int drbd_evict(unsigned int number);
int drbd_down(unsigned int number);

/* ---- backing.c ---- */

struct volume_path backing_file(const struct volume_order *o, const char *name);
/* Returns the bytes that a new copy may have, or -1. */
int64_t backing_room(const struct volume_order *o);
/* Returns the sector size that a new copy would have, or 0 if it is unknown. */
int backing_sector_bytes(const struct volume_order *o);
int backing_create(const struct volume_order *o);
/*
 * Provides the devices NUMBER.data and NUMBER.meta, which vanish at the exit unless DRBD has opened them. Returns
 * the size to attach, -1, or -VOLUME_EXIT_DAMAGED.
 */
int64_t backing_open(const struct volume_order *o);
int backing_flush(unsigned int number);
/* Allocates the image, including any holes that discards have punched into it. */
int backing_allocate(const struct volume_order *o);
int backing_grow(const struct volume_order *o);
/* Gives DRBD the new size of a mirror's image. The added zeros are never compared. */
int backing_resize_mirror(const struct volume_order *o);
/* Frees what a failed backing_grow() has allocated. Returns false if DRBD already uses some of that space. */
bool backing_undo_growth(const struct volume_order *o);
int backing_erase(const struct volume_order *o);

/* ---- metadata.c ---- */

/* Returns the size of the metadata for a copy of `bytes`. */
uint64_t metadata_bytes(uint64_t bytes);
bool metadata_is_valid(const uint8_t block[FS_BLOCK]);
/* Returns the size with which DRBD can attach the copy, which is at most `wanted` for a new copy. */
uint64_t metadata_copy_bytes(const uint8_t block[FS_BLOCK], uint64_t wanted);
/* Records a larger size in the metadata of a detached copy, without marking the added blocks. */
int metadata_grow(const char *device, uint64_t bytes);
/* Makes DRBD compare only the blocks in which this image or the other new copy has data. */
int metadata_seed(const struct volume_order *o, const char *meta);
/* Makes a new mirror ask for all blocks except the order's gaps. */
int metadata_seed_without_gaps(const struct volume_order *o, const char *meta);
/* Prints nothing, and returns true if in doubt. */
bool metadata_marks_gaps(const struct volume_order *o);
/* Returns the generation from which the bitmap records the changes. */
uint64_t metadata_bitmap_base(const uint8_t block[FS_BLOCK]);

/* ---- evidence.c ---- */

/* Returns -VOLUME_EXIT_DAMAGED if the attached copy is not the one that the record describes. */
int evidence_check(const struct volume_order *o);
/* Ends the copy's watcher, and returns a lock that keeps a new one from starting. */
int evidence_displace_watcher(unsigned int number);
int evidence_watch(const struct volume_order *o);

/* ---- filesystem.c ---- */

struct superblock {
	uint64_t id, written_kib;
	bool has_errors;
};

/* Returns false if the first block of `path` cannot be read. */
bool filesystem_read(const char *path, struct superblock *out);
/* Returns true if the file system on `path` was made for this volume. */
bool filesystem_belongs(const char *path, uint64_t id);
int filesystem_make(const char *path, uint64_t id, uint64_t bytes);
/* Creates the directory that applications see, as a copy of `from` unless that is "". */
int filesystem_fill(const char *device, const char *from);
int filesystem_grow(const char *device, uint64_t bytes);
/* Only an owner repairs the file system. Any other copy fails with -VOLUME_EXIT_DAMAGED. */
int filesystem_try(const struct volume_order *o);
/* Writes all earlier changes to their final places, so that the disk can be read without the journal. */
int filesystem_checkpoint(unsigned int number);
/* Turns flushes on if the volume is mounted without them. */
int filesystem_use_barriers(unsigned int number);

/* ---- scan_mirror.c, scan_owner.c, versions.c ---- */

int scan_compare(const struct volume_order *o);
int scan_serve(const struct volume_order *o);
int versions_choose(const struct volume_order *o);
void versions_remove(const struct volume_order *o, uint32_t before_epoch);

/* ---- survey.c ---- */

int survey_run(const struct volume_order *o);
int survey_omit_gaps(const struct volume_order *o);

/* ---- hook.c ---- */

int hook_install(void);
void hook_uninstall(void);
bool system_is_stopping(void);
/* Returns the exit status. */
int hook_main(char **argv);

#endif
