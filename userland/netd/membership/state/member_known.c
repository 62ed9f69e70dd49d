// SPDX-License-Identifier: GPL-2.0
/*
 * Stores the addresses of the other members in STATE_DIR/peers. A restarted node can use them before any
 * node has contacted it, even if it has lost its log or its key is outdated.
 */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "userland/netd/membership/member_int.h"
#include "userland/lib/util/log.h"

struct member_known {
	char address[NODES_MAX][TRANSPORT_ADDRESS_MAX]; /* TCP addresses */
	size_t n;
	bool changed; /* the `nodes` table has changed */
};

static void peers_path(const struct member *m, char out[256])
{
	snprintf(out, 256,
		 "%s/"
		 "peers",
		 m->state_dir);
}

void member_known_addresses_add(struct member *m, const char *address)
{
	struct member_known *k = m->known;

	if (k->n < NODES_MAX && !transport_tcp_normalize_address(address, 0, k->address[k->n]))
		k->n++;
}

void member_known_addresses_load(struct member *m)
{
	char path[256], line[TRANSPORT_ADDRESS_MAX];
	FILE *f;

	m->known->n = 0;
	peers_path(m, path);
	f = fopen(path, "re");
	if (!f)
		return;
	while (fgets(line, sizeof(line), f)) {
		line[strcspn(line, "\n")] = 0;
		member_known_addresses_add(m, line);
	}
	fclose(f);
}

const char *member_known_addresses_get_nth(const struct member *m, size_t i)
{
	return m->known->n ? m->known->address[i % m->known->n] : nullptr;
}

/* Get a node's TCP listen address, which exists even if the cluster uses TIPC. */
static bool tcp_of(const struct member *m, const struct node_info *info, char out[TRANSPORT_ADDRESS_MAX])
{
	const char *colon = strrchr(m->id.tcp, ':');
	uint16_t port = colon ? (uint16_t)atoi(colon + 1) : MEMBER_PORT;
	const unsigned char *b = (const unsigned char *)&info->ipv4;
	char host[INET6_ADDRSTRLEN];

	if (!transport_tcp_normalize_address(info->address, 0, out))
		return true;
	if (info->ipv4)
		snprintf(host, sizeof(host), "%u.%u.%u.%u", b[0], b[1], b[2], b[3]);
	else
		inet_ntop(AF_INET6, info->ipv6, host, sizeof(host));
	return !transport_tcp_normalize_address(host, port, out);
}

static void save_addresses(struct member *m)
{
	char text[NODES_MAX * TRANSPORT_ADDRESS_MAX] = "", path[256], before[sizeof(text)] = "";
	struct member_known *s = m->known;
	const struct kddm_object *obj;
	size_t len = 0;

	for (size_t i = 0; i < s->n; i++)
		len += (size_t)snprintf(before + len, sizeof(before) - len, "%s\n", s->address[i]);
	len = s->n = 0;
	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		if (info->state == NODE_LEFT || info->number == m->self || s->n == NODES_MAX ||
		    !tcp_of(m, info, s->address[s->n]))
			continue;
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%s\n", s->address[s->n++]);
	}
	peers_path(m, path);
	if (strcmp(text, before) && keys_file_write(path, text) < 0)
		log_warn("cannot write %s", path);
}

static void nodes_inserted(void *arg, const struct kddm_object *obj)
{
	struct member *m = arg;

	m->known->changed = true;
}

static void nodes_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	nodes_inserted(arg, obj);
}

static void nodes_reset(void *arg)
{
	nodes_inserted(arg, nullptr);
}

static const struct kddm_observer_ops nodes_linker = {
	.insert = nodes_inserted,
	.update = nodes_updated,
	.remove = nodes_inserted,
	.reset = nodes_reset,
};

void member_known_addresses_init(struct member *m)
{
	m->known = must(calloc(1, sizeof(*m->known)));
	kddm_add_observer(m->nodes, &nodes_linker, m);
}

void member_known_addresses_save_changes(struct member *m)
{
	if (!member_consensus_is_running(m) || !member_has_caught_up(m) || !m->known->changed)
		return;
	m->known->changed = false;
	save_addresses(m);
}
