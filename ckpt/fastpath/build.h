/* SPDX-License-Identifier: GPL-2.0 */
/* Creates sockets from the fast path's image. */
#ifndef SSI_CKPT_FASTPATH_BUILD_H
#define SSI_CKPT_FASTPATH_BUILD_H

#include "ckpt/fastpath/image.h"

struct builder {
	const struct fastpath_image *image;
	bool connects;	     /* false for a checkpoint that is restored without its connections */
	uint32_t elapsed_ms; /* added to the timestamp clocks */
	struct builder_profile {
		bool known;
		uint32_t options; /* bit mask of the options that differ from this node's defaults */
		uint32_t rcvbuf;  /* of a new socket */
	} profile[FASTPATH_PROFILES];
};

/* The image must be valid. */
void builder_init(struct builder *b, const struct fastpath_image *im, bool connects);
/* Returns a socket that is connected and in repair mode, or shut down, or -errno. */
int builder_socket(struct builder *b, const struct fastpath_connection *c, bool cloexec);

#endif
