/* SPDX-License-Identifier: GPL-2.0 */
/*
 * TLS for a lane. The library in CRIU must not depend on OpenSSL, so this code is also built as CIPHER_LIBRARY, which only
 * a CRIU with lanes loads. CRIU would take a name that ends in ".so" for a plugin.
 */
#ifndef SSI_CKPT_LANE_CIPHER_H
#define SSI_CKPT_LANE_CIPHER_H

#include <sys/types.h>

#include "userland/lib/proto/relay/handoff.h"

#define CIPHER_LIBRARY "ssi-cipher.so.1"

/* Both functions block, and return a positive byte count unless they fail. */
struct byte_channel {
	ssize_t (*read)(void *arg, void *data, size_t len);
	ssize_t (*write)(void *arg, const void *data, size_t len);
	void *arg;
	const char *failure; /* OpenSSL's reason for a failed handshake */
};

/*
 * Makes the handshake over `wire`, which must not move, and sets `plain` to the encrypted channel. It lasts as long as the
 * process. Calls must not overlap.
 */
typedef bool lane_cipher_fn(struct byte_channel *plain, struct byte_channel *wire,
			    const struct handed *handed);
__attribute__((visibility("default"))) lane_cipher_fn lane_cipher_begin;

#endif
