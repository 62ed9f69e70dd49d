/* SPDX-License-Identifier: GPL-2.0 */
/* The record that bpf/migrate/open_sockets.bpf.c writes for each open socket of a process. */
#ifndef SSI_OPEN_SOCKET_H
#define SSI_OPEN_SOCKET_H

#include <linux/types.h>

struct open_socket {
	__u64 inode;
	__u32 dev;  /* kernel encoding: 12-bit major, 20-bit minor */
	__u32 mode; /* st_mode, as in struct stat */
	__s32 fd;
	__u16 family, protocol; /* family is 0 if the socket's details are unknown */
	__be16 port, peer;	/* IP only: local and remote port, or 0 if there is none */
	__u8 state;		/* TCP_LISTEN etc.; also used by non-TCP sockets */
	__u8 type;		/* SOCK_STREAM etc. */
	__u8 pad[6];
};

#endif
