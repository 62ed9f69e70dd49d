/* SPDX-License-Identifier: GPL-2.0 */
/* CRIU's image format: two magic numbers followed by length-prefixed protobuf messages. See criu_rpc.h. */
#ifndef SSI_CKPT_CRIU_IMAGE_H
#define SSI_CKPT_CRIU_IMAGE_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "ckpt/criu/criu_rpc.h"

#define CRIU_IMAGE	   0x54564319U
#define CRIU_IMAGE_MM	   0x57492820U
#define CRIU_IMAGE_CORE	   0x55053847U
#define CRIU_IMAGE_FILES   0x56303138U
#define CRIU_IMAGE_FDINFO  0x56213732U
#define CRIU_IMAGE_IDS	   0x54432030U
#define CRIU_IMAGE_FS	   0x51403912U
#define CRIU_IMAGE_TREE	   0x50273030U
#define CRIU_IMAGE_STREAM  0x51465506U
#define CRIU_IMAGE_PAGEMAP 0x56084025U

/* Reads a whole file. The caller frees `data`, even on failure. Returns 0 or -errno. */
int criu_image_read_whole_file(int dir, const char *name, unsigned char **data, size_t *size);

/* Checks and skips the magic numbers. Returns -EPROTO if the image is not of this kind. */
int criu_image_check_and_skip_magic(struct protobuf_reader *file, uint32_t kind);
/* Reads the next message. Returns 1, 0 at the end, or -EPROTO. */
int criu_image_next_entry(struct protobuf_reader *file, struct protobuf_reader *out);

/*
 * Loads a single-message image. The message points into `data`, which the caller frees even on failure.
 * Returns 0 or -errno.
 */
int criu_image_load_single_entry(int dir, const char *name, uint32_t kind, unsigned char **data,
				 struct protobuf_reader *message);

/* Helpers for the `put` callback below. They return 0 or -EIO. */
int criu_image_write_magic(FILE *f, uint32_t kind);
int criu_image_write_entry(FILE *f, const void *message, size_t len);

/* Atomically replaces the named file with the output of `put`. Returns 0 or -errno. */
int criu_image_replace_file(int dir, const char *name, int (*put)(FILE *f, const void *arg), const void *arg);
/* Like criu_image_replace_file(), for a single-message image. */
int criu_image_replace_file_with_one_entry(int dir, const char *name, uint32_t kind, const void *message,
					   size_t len);

#endif
