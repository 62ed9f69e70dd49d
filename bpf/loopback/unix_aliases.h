/* SPDX-License-Identifier: GPL-2.0 */
/* The maps of unix_aliases.bpf.c. */
#ifndef SSI_BPF_UNIX_ALIASES_H
#define SSI_BPF_UNIX_ALIASES_H

#include <linux/types.h>

#define UNIX_ALIAS_PREFIX "\0netssi/" /* eight bytes, which 16 hexadecimal digits follow */
#define UNIX_ALIAS_BYTES  24
#define UNIX_NAME_BYTES	  108

struct unix_alias {
	char text[UNIX_ALIAS_BYTES];
};

/* A path's `len` excludes the NUL. The rest of `text` is zero. */
struct unix_real_name {
	__u32 scope; /* the value of an application's cgroup in `guests`, or 0 for the node's own programs */
	__u32 type, len;
	char text[UNIX_NAME_BYTES];
};

/* Access rule for a socket of an application away from its home node: it admits root, this home and this owner. */
struct unix_guard {
	__u32 home, owner;
};

#endif
