/* SPDX-License-Identifier: GPL-2.0 */
/*
 * SHA-256 digests of files, in hex. Digests are cached by device, inode, size and ctime, so each file is
 * read only once. Thread safe.
 */
#ifndef SSI_DIGEST_H
#define SSI_DIGEST_H

#include <stddef.h>

#define DIGEST_SIZE 65 /* including the NUL */

/* `fd` must be a regular file open for reading; its offset is not changed. Returns 0 or -errno. */
int digest_of(int fd, char out[DIGEST_SIZE]);
/* Incremental interface. digest_end() frees the context and returns 0 or -errno. */
struct digest_sum;
struct digest_sum *digest_begin(void);
void digest_add(struct digest_sum *d, const void *data, size_t size);
int digest_end(struct digest_sum *d, char out[DIGEST_SIZE]);
/* Checks the syntax of a digest. Digests from other nodes become part of a path and must be validated. */
bool digest_is_valid(const char *text);

#endif
