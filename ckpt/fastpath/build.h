/* SPDX-License-Identifier: GPL-2.0 */
/* Creates sockets from the fast path's image. The functions return -errno on failure. */
#ifndef SSI_CKPT_FASTPATH_BUILD_H
#define SSI_CKPT_FASTPATH_BUILD_H

#include "ckpt/fastpath/image.h"

/* Each thread has its own builder. */
struct fastpath_socket_builder {
	const struct fastpath_image *image;
	uint32_t elapsed_ms; /* added to the timestamp clocks */
	bool is_precopy;     /* another node still owns the ports */
	/* NULL for a new socket. Otherwise, the socket has its options, and was connected with this state. */
	const struct tcp_export_state *before;
	struct builder_profile {
		bool known;
		uint32_t options; /* bit mask of the options that differ from this node's defaults */
		uint32_t rcvbuf;  /* of a new socket */
	} profile[FASTPATH_PROFILES];
};

typedef int fastpath_step_fn(struct fastpath_socket_builder *b, int fd,
			     const struct fastpath_image_tcp_connection *c);

/* Raises the limit on open files for `sockets` more. Returns how many of them fit. */
size_t fastpath_raise_open_file_limit(size_t sockets);

/* Returns a socket for one of the functions below. */
int fastpath_builder_create_socket(bool ipv6);
/* Frees the socket's address pair without sending a packet. The socket stays bound, and is in repair mode. */
int fastpath_builder_disconnect(int fd);
/* Returns false if the peer certainly has no address of this node. */
bool fastpath_builder_peer_may_be_local(const struct tcp_export_state *s);
/* The image must be valid. */
void fastpath_builder_init(struct fastpath_socket_builder *b, const struct fastpath_image *im);
/* A builder that works for a long time must call this, or its timestamp clocks would fall behind. */
void fastpath_builder_update_clock(struct fastpath_socket_builder *b);
/* Restores the connection, and leaves the socket in repair mode. */
int fastpath_builder_restore_connection(struct fastpath_socket_builder *b, int fd,
					const struct fastpath_image_tcp_connection *c);
/* Sets the options that ssi_core does not import, and connects the socket in repair mode. */
int fastpath_builder_connect_for_module_import(struct fastpath_socket_builder *b, int fd,
					       const struct fastpath_image_tcp_connection *c);
/* Restores only the options. The connection is lost, or an older ssi_core imports it later. */
int fastpath_builder_restore_sockopts_only(struct fastpath_socket_builder *b, int fd,
					   const struct fastpath_image_tcp_connection *c);

#endif
