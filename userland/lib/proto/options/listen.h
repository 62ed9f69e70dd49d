/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The option --listen. The supervisor stores the list in an extended attribute of the application's cgroup before any
 * socket exists, so netd and ssi-streams know it during a restore and before the supervisor has reconnected.
 */
#ifndef SSI_LISTEN_H
#define SSI_LISTEN_H

#include <arpa/inet.h>
#include <string.h>
#include <sys/xattr.h>

#include "bpf/ports/listen_list.h"

#define LISTEN_XATTR "user.netssi.listen"

/* Parses addresses and the word "localhost", separated by commas. */
static inline bool listen_list_parse(const char *text, struct listen_list *out)
{
	int n = 0;

	*out = (struct listen_list){0};
	do {
		const size_t len = strcspn(text, ",");
		char word[INET6_ADDRSTRLEN] = "";

		if (len >= sizeof(word))
			return false;
		memcpy(word, text, len);
		text += len;
		if (!strcmp(word, "localhost"))
			continue;
		if (n == LISTEN_MAX ||
		    inet_pton(strchr(word, ':') ? AF_INET6 : AF_INET, word, &out->addr[n]) != 1)
			return false;
		out->family[n++] = strchr(word, ':') ? DIP_INET6 : DIP_INET;
	} while (*text++);
	return true;
}

/* Returns false if the cgroup's application has no --listen. */
static inline bool listen_list_of_cgroup(int cgroup_fd, struct listen_list *out)
{
	return fgetxattr(cgroup_fd, LISTEN_XATTR, out, sizeof(*out)) == sizeof(*out);
}

#endif
