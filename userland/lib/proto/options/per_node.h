/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The option --per-node, a list of PORT, PORT/udp and absolute paths that are separated by commas. The supervisor passes it
 * to ssi-streams in an extended attribute of the application's cgroup. A list may be NULL.
 */
#ifndef SSI_PER_NODE_H
#define SSI_PER_NODE_H

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "bpf/loopback/loopback_call.h"

#define PER_NODE_OPTION	   "per-node"
#define PER_NODE_XATTR	   "user.netssi.per-node"
#define PER_NODE_TEXT_MAX  1024
#define PER_NODE_NAMES_MAX 16

struct per_node_name {
	const char *text; /* not terminated */
	size_t len;
	uint16_t port; /* 0 for a path or an invalid name */
	bool udp;
};

/* Reads the first name, and advances *list. Returns false at the end of the list. */
static inline bool per_node_next(const char **list, struct per_node_name *out)
{
	const char *text = *list;
	size_t digits;
	long port;

	if (!text)
		return false;
	digits = strspn(text, "0123456789");
	port = digits && digits <= 5 ? strtol(text, nullptr, 10) : 0;
	*out = (struct per_node_name){text, strcspn(text, ","), 0, false};
	out->udp = out->len == digits + 4 && !strncmp(text + digits, "/udp", 4);
	if (port <= UINT16_MAX && (out->udp || out->len == digits))
		out->port = (uint16_t)port;
	*list = text[out->len] ? text + out->len + 1 : nullptr;
	return true;
}

static inline bool per_node_is_valid(const char *list)
{
	struct per_node_name name;

	for (int n = 1; per_node_next(&list, &name); n++)
		if (n > PER_NODE_NAMES_MAX ||
		    !(name.port || (*name.text == '/' && name.text[name.len - 1] != '/')))
			return false;
	return true;
}

/* The built-in ports count too. */
static inline bool per_node_has_port(const char *list, uint16_t port, bool udp)
{
	struct per_node_name name;

	while (per_node_next(&list, &name))
		if (name.port == port && name.udp == udp)
			return true;
	return loopback_is_node_service(port, udp);
}

/* A name also covers the paths below it. The built-in paths do not count; see relay/local_services.h. */
static inline bool per_node_has_path(const char *list, const char *path)
{
	struct per_node_name name;

	while (per_node_next(&list, &name))
		if (*name.text == '/' && !strncmp(path, name.text, name.len) &&
		    (!path[name.len] || path[name.len] == '/'))
			return true;
	return false;
}

#endif
