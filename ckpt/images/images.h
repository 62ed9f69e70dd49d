/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Image directories: creating and removing them, streaming them, and chaining pre-copy iterations. All
 * paths are absolute.
 */
#ifndef SSI_CKPT_IMAGES_H
#define SSI_CKPT_IMAGES_H

#include <stddef.h>
#include <stdint.h>

#include "ckpt/error.h"

#define CKPT_LOG_DUMP	   "dump.log"
#define CKPT_LOG_RESTORE   "restore.log"
#define CKPT_FIRST	   "inventory.img" /* the first image that a restore opens */
#define CKPT_FIRST_PENDING "first"	   /* its temporary name until CRIU is ready to read it */
#define CKPT_FASTPATH	   "fastpath.img"  /* TCP connections that were hidden from CRIU */
#define CKPT_SHM_OMITTED   "shm-omitted"   /* the files in /dev/shm that the memory stream carries */
/* A round of a shadow: the frames that would end each stream. Only a takeover passes them to the receivers. */
#define CKPT_MEMORY_END ".memory-end"
#define CKPT_DATA_END	".data-end"

/* Creates an empty directory and any missing parents. Returns 0 or -errno. */
int ckpt_image_dir_create(const char *dir);
/*
 * Removes a directory with its files and pre-copy iterations. If `dir` is a symlink, removes only the link.
 */
void ckpt_image_dir_remove(const char *dir);
/* Returns the number of bytes that ckpt_send_images() would send. */
uint64_t ckpt_image_dir_count_bytes_to_send(const char *dir);

/* ---- streaming ---- */

/* Called periodically with the bytes transferred so far and the total. */
typedef void ckpt_progress_fn(void *arg, uint64_t bytes, uint64_t of);
/*
 * Lets a sender start while the directory is still being written. It sends the images of each process as
 * CRIU closes them. It asks for permission before CRIU's remaining images, before all other files, and before
 * the end marker.
 */
enum ckpt_pause { CKPT_IMAGES, CKPT_OTHERS, CKPT_END };
struct ckpt_image_send_gate {
	bool (*may)(void *arg, enum ckpt_pause before);
	int fd; /* becomes readable when may(CKPT_IMAGES) has its answer */
};
/*
 * Send or receive the files of a directory, excluding subdirectories and logs. Each file is encoded as
 *
 *   be32 name length | name | be64 size | data | be32 crc32c
 *
 * A zero length ends the stream, and the receiver acknowledges success with one byte. `fd` stays open.
 * `gate` and `progress` may be NULL. Both functions return 0, or -errno with a message in `error`;
 * -ECANCELED means that the gate refused.
 */
int ckpt_send_images(int fd, const char *dir, const struct ckpt_image_send_gate *gate,
		     ckpt_progress_fn *progress, void *arg, char error[CKPT_ERROR_MAX]);
int ckpt_receive_images(int fd, const char *dir, ckpt_progress_fn *progress, void *arg, uint64_t *bytes,
			char error[CKPT_ERROR_MAX]);
/* Passes the same stream to `sink`, without compression. Each piece of a file begins at a multiple of the page size. */
typedef void ckpt_sink_fn(void *arg, const char *data, size_t len);
int ckpt_encode_images(const char *dir, ckpt_sink_fn *sink, void *arg, char error[CKPT_ERROR_MAX]);

/* ---- pre-copy iterations ---- */

/*
 * A pre-copy iteration (round) holds images taken while the processes kept running. The iterations are
 * stored in DIR/1, DIR/2, and so on. Each is the parent of the next, and the last is the parent of the
 * final images in DIR, which are incomplete without them.
 */
#define CKPT_PARENT "parent" /* symlink created by CRIU or precopy_round_create_parent_symlink() */
/* Builds the path of an iteration's directory. Iteration 0 is DIR itself. */
void precopy_round_build_dir_path(char *out, size_t size, const char *dir, unsigned int round);
/*
 * Builds the relative parent path that CRIU needs for images in DIR or, if `inner` is set, in an
 * iteration's directory.
 */
void precopy_round_build_parent_path(char *out, size_t size, unsigned int before, bool inner);
/* Returns true if the iteration has memory images and not just data directories. */
bool precopy_round_has_memory_images(const char *dir, unsigned int round);
/* Makes iteration `before` the parent of `round`. Returns 0 or -errno. */
int precopy_round_create_parent_symlink(const char *dir, unsigned int round, unsigned int before);
/*
 * Truncates the bulk data of an iteration that has been sent. It can still be the parent of a dump, but not
 * of a restore.
 */
void precopy_round_truncate_sent_data(const char *dir, unsigned int round);

#endif
