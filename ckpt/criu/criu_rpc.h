/* SPDX-License-Identifier: GPL-2.0 */
/* The subset of CRIU's RPC (protobuf wire format) that criu.c needs. CRIU's images use the same encoding. */
#ifndef SSI_CKPT_CRIU_RPC_H
#define SSI_CKPT_CRIU_RPC_H

#include <stddef.h>
#include <stdint.h>

enum criu_req_field {
	CRIU_REQ_TYPE = 1,
	CRIU_REQ_OPTS = 2,
	CRIU_REQ_NOTIFY_SUCCESS = 3,
	CRIU_REQ_KEEP_OPEN = 4
};
enum criu_req_type {
	CRIU_DUMP = 1,
	CRIU_RESTORE = 2,
	CRIU_NOTIFY = 6,
	CRIU_VERSION = 10,
	CRIU_SINGLE_PRE_DUMP = 13
};
enum criu_opts_field {
	CRIU_OPTS_IMAGES_DIR_FD = 1,
	CRIU_OPTS_PID = 2,
	CRIU_OPTS_EXT_UNIX_SK = 4,
	CRIU_OPTS_TCP_ESTABLISHED = 5,
	CRIU_OPTS_SHELL_JOB = 7,
	CRIU_OPTS_FILE_LOCKS = 8,
	CRIU_OPTS_LOG_LEVEL = 9,
	CRIU_OPTS_LOG_FILE = 10,
	CRIU_OPTS_NOTIFY_SCRIPTS = 12,
	CRIU_OPTS_PARENT_IMG = 14,
	CRIU_OPTS_TRACK_MEM = 15,
	CRIU_OPTS_LINK_REMAP = 18,
	CRIU_OPTS_RST_SIBLING = 26,
	CRIU_OPTS_INHERIT_FD = 27,
	CRIU_OPTS_MANAGE_CGROUPS_MODE = 34,
	CRIU_OPTS_GHOST_LIMIT = 35,
	CRIU_OPTS_IRMAP_SCAN_PATHS = 36,
	CRIU_OPTS_EXTERNAL = 37,
	CRIU_OPTS_TCP_SKIP_IN_FLIGHT = 46,
	CRIU_OPTS_TCP_CLOSE = 52,
	CRIU_OPTS_NETWORK_LOCK = 64,
};
enum criu_inherit_field { CRIU_INHERIT_KEY = 1, CRIU_INHERIT_FD = 2 };
#define CRIU_CG_IGNORE	       0
#define CRIU_NETWORK_LOCK_SKIP 3

struct protobuf_writer {
	char data[32768];
	size_t len;
	bool failed; /* the buffer overflowed */
};

void protobuf_put_varint_field(struct protobuf_writer *m, unsigned int field, uint64_t value);
void protobuf_put_string_field(struct protobuf_writer *m, unsigned int field, const char *text);
void protobuf_put_nested_message(struct protobuf_writer *m, unsigned int field,
				 const struct protobuf_writer *inner);

/* The unread part of a message, and one decoded field. */
struct protobuf_reader {
	const unsigned char *at, *end;
};

struct protobuf_field {
	unsigned int number;
	uint64_t value;		      /* for varint fields */
	struct protobuf_reader bytes; /* for all other wire types */
};

/* Decodes the next field. Returns 1, 0 at the end, or -EPROTO. */
int protobuf_decode_next_field(struct protobuf_reader *r, struct protobuf_field *f);
/* Returns a non-repeated field of a message, or all zeros if it is absent. */
struct protobuf_field protobuf_get_field(struct protobuf_reader message, unsigned int number);

struct criu_rpc_response {
	uint64_t type;
	bool success;
	char script[32]; /* name of the notification point */
	uint64_t pid;
	uint16_t major, minor, sublevel; /* the answer to CRIU_VERSION */
};

int criu_rpc_parse_response(const char *data, size_t len, struct criu_rpc_response *out);

#endif
