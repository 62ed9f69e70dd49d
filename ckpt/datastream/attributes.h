/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The payload of RECORD_ATTRS: struct data_stream_file_attrs, and then for each extended attribute its name with a NUL, the
 * length of its value in 32 bits, and the value. ACLs are extended attributes. The fds may have O_PATH.
 */
#ifndef SSI_DATASTREAM_ATTRIBUTES_H
#define SSI_DATASTREAM_ATTRIBUTES_H

#include <stdint.h>
#include <sys/stat.h>
#include <sys/types.h>

/* Fills `payload`, which has RECORD_PAYLOAD_MAX bytes. Returns the length or -errno. */
ssize_t file_attrs_serialize(int fd, const struct stat *st, char *payload);
/*
 * Returns 0 or -errno. Sets *unsupported if the file system lacks a kind of extended attribute; the check before
 * the migration has reported that.
 */
int file_attrs_apply_serialized(int fd, const char *payload, size_t len, bool *unsupported);
/* Hashes the extended attributes, except for those that a security module may set differently on each node. */
uint64_t file_attrs_hash_xattrs(int fd);

#endif
