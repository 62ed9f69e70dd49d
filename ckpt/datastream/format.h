/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The records of the stream. Each has a header and `len` bytes of payload, in the byte order of the nodes. A PATH
 * is NUL-terminated, and its first component is RECORD_COPY or RECORD_SPARE.
 */
#ifndef SSI_DATASTREAM_FORMAT_H
#define SSI_DATASTREAM_FORMAT_H

#include <stdint.h>

#define RECORD_COPY	   "c"
#define RECORD_SPARE	   "s"
#define RECORD_CHUNK	   (256 << 10) /* the most content that one record carries or describes */
#define RECORD_PAYLOAD_MAX (1 << 20)

enum record_type {
	/* From the sender. */
	RECORD_HELLO = 1, /* a: the number of directories; payload: the key of the checksums */
	RECORD_MAKE,	  /* PATH, and a symlink's target; a: file type; b: device number, or a file's size */
	RECORD_LINK,	  /* the existing PATH and the new PATH; a: 0, or 1 + the directory of the former */
	RECORD_RENAME,	  /* the same, within one directory */
	RECORD_REMOVE,	  /* PATH; a directory must be empty */
	RECORD_OPEN,	  /* PATH, which the next four types refer to; a: a tag; b: a regular file's size */
	RECORD_DATA,	  /* a: offset; payload: content */
	RECORD_HOLE,	  /* a: offset; b: length */
	RECORD_SUMS,	  /* a: offset; b: length; payload: a checksum for each block */
	RECORD_ATTRS,	  /* struct data_stream_file_attrs, and then the extended attributes (attributes.h) */
	RECORD_VERIFY,	  /* struct file_verification_digest and PATH */
	RECORD_COMMIT,	  /* a: 1 to flush the copies to disk */
	RECORD_END,
	/* From the receiver. */
	RECORD_OLD,   /* after HELLO: the directory has an old copy, from which MAKE fills regular files */
	RECORD_NEED,  /* after SUMS: a range differs; a: offset; b: length; payload: the tag */
	RECORD_DONE,  /* after HELLO, COMMIT and END; a: the features of the receiver */
	RECORD_ERROR, /* payload: the message */
};

/* COMPAT(0.6): its sender needs this feature before a RECORD_LINK names another directory. */
#define RECORD_LINKS_ACROSS 1

struct data_stream_record_header {
	uint16_t type;
	uint16_t dir; /* the number of the data directory */
	uint32_t len;
	uint64_t a, b;
};

struct data_stream_file_attrs {
	uint64_t reserved; /* bytes to preallocate */
	int64_t mtime_s;
	uint32_t mtime_ns, uid, gid, mode;
};

#endif
