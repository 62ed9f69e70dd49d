// SPDX-License-Identifier: GPL-2.0
/* Checks for node-local UDP services on loopback. */
#include "loopback_services.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/options/per_node.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/netd.h"
#include "userland/netd/streams/homes.h"

/* Probe with bind(), which fails if the port is in use. */
static bool is_free(int family, const void *addr, socklen_t len)
{
	_close_ int fd = socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	return fd >= 0 && (bind(fd, addr, len) == 0 || errno == EADDRNOTAVAIL);
}

bool loopback_udp_port_is_taken(const char *where)
{
	struct sockaddr_in6 six = {.sin6_family = AF_INET6};
	struct sockaddr_in in = {.sin_family = AF_INET};
	char text[INET6_ADDRSTRLEN];
	unsigned short port;

	if (sscanf(where, "[%45[0-9a-f:]]:%hu", text, &port) == 2 &&
	    inet_pton(AF_INET6, text, &six.sin6_addr) == 1) {
		six.sin6_port = htons(port);
		return !is_free(AF_INET6, &six, sizeof(six));
	}
	if (sscanf(where, "%45[0-9.]:%hu", text, &port) == 2 && inet_pton(AF_INET, text, &in.sin_addr) == 1) {
		in.sin_port = htons(port);
		return !is_free(AF_INET, &in, sizeof(in));
	}
	return true;
}

/* Such a server is reached from every node that has no server of its own on the port. */
static bool has_server_with_same_home(struct netd *n, const char *client, uint16_t port)
{
	struct app_record app;

	return tables_read_app_record(&n->sets, client, &app, nullptr) &&
	       *homes_route(n, app_home_node(n, &app),
			    (struct localhost_port){.proto = IPPROTO_UDP, .port = port})
			.app;
}

/* A per-node service of a node other than the home stays behind. */
static bool is_relayed(struct netd *n, const struct prepare_request *request, uint16_t port)
{
	const char *declared = field_string(json_object_get(request->desc, "settings"), PER_NODE_OPTION);

	return node_localhost_mode(n) != STREAMS_STAY &&
	       (!per_node_has_port(declared, port, true) || request->from_home ||
		has_server_with_same_home(n, request->move.app, port));
}

void loopback_omit_relayed_from_requirements(struct netd *n, const struct prepare_request *request)
{
	json_t *files = request->files;
	const char *where;
	json_t *service;
	void *next;

	json_object_foreach_safe(files, next, where, service)
	{
		const char *port = *where == ':' ? strrchr(where, ':') + 1 : nullptr;

		/* COMPAT(0.6): its supervisor lists the services for a shadow too. */
		if (port && (request->shadow || is_relayed(n, request, (uint16_t)atoi(port))))
			json_object_del(files, where);
	}
}
