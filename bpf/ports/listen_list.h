/* SPDX-License-Identifier: GPL-2.0 */
/* The VIPs of `ssi-run --listen`. Running supervisors have stored this structure, so its layout must not change. */
#ifndef SSI_BPF_LISTEN_LIST_H
#define SSI_BPF_LISTEN_LIST_H

#include <ssi/dip.h>

#define LISTEN_MAX	  16
#define LISTEN_GROUPS_MAP "dip_listen"

/* The list is empty for `--listen localhost`. */
struct listen_list {
	union dip_addr addr[LISTEN_MAX];
	__u8 family[LISTEN_MAX]; /* DIP_INET or DIP_INET6; 0 in unused entries */
};

static inline int listen_list_has(const struct listen_list *list, __u8 family, const union dip_addr *addr)
{
	for (int i = 0; i < LISTEN_MAX && list->family[i]; i++)
		if (list->family[i] == family && list->addr[i].a64[0] == addr->a64[0] &&
		    list->addr[i].a64[1] == addr->a64[1])
			return 1;
	return 0;
}

#endif
