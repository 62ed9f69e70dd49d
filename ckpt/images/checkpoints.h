/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Checkpoints: images stored as numbered versions in a directory. Unless stated otherwise, functions that
 * return int return 0, or -errno with a message in `error` if they have that parameter.
 */
#ifndef SSI_CKPT_CHECKPOINTS_H
#define SSI_CKPT_CHECKPOINTS_H

#include <jansson.h>
#include <stdint.h>

#include "ckpt/error.h"

struct ckpt_sealed {
	unsigned int number;
	uint64_t bytes; /* bytes written for this version */
	uint32_t crc;	/* checksum of its manifest */
};
/* Checks that the directory can hold another version, and stores the next version number in `number`. */
int ckpt_check_dir(const char *dir, unsigned int *number, char error[CKPT_ERROR_MAX]);
/*
 * Writes the manifest `about`, extended with the checksums of the files in `dir` and its pre-copy
 * iterations. After syncing, renames `dir` to `to` or to the next free number.
 */
int ckpt_seal(const char *dir, const char *to, json_t *about, struct ckpt_sealed *out,
	      char error[CKPT_ERROR_MAX]);
/* Loads a version into `dir`, using symlinks for large files. Fails if the checkpoint is corrupt. */
int ckpt_load(const char *from, const char *dir, unsigned int *rounds, uint64_t *bytes,
	      char error[CKPT_ERROR_MAX]);
/* Removes old versions of this application until `keep` remain, counting `newest`. */
void ckpt_prune(const char *dir, const char *app, unsigned int newest, unsigned int keep);
/*
 * Prepares an incremental checkpoint on top of version `before`, whose manifest must have checksum `crc`.
 * Hard-links that version's images into the empty directory `dir` as pre-copy iterations. Returns their
 * number, or 0 if a full checkpoint is needed: the version is gone, is on another file system, or the chain
 * has grown too large.
 */
int ckpt_share(const char *before, uint32_t crc, const char *dir);
/*
 * Returns true if the directory's file system supports symbolic links, which chain the pre-copy iterations,
 * and hard links, which share them with the next version.
 */
bool ckpt_links(const char *dir);

#endif
