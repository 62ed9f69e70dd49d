// SPDX-License-Identifier: GPL-2.0
/*
 * Measures how many ports are in use. The sockstat counters are cheap, and sockets are dumped only if those
 * are high.
 */
#include "ephemeral_int.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MIGRATION_PAUSE_NS 2000000000ULL
#define DUMP_PAUSE_FACTOR  20 /* pause for this multiple of the socket dump time */

unsigned int ephemeral_count_netns_sockets(const struct ephemeral_ports *s)
{
	unsigned int n = 0;

	for (int i = 0; i < 2; i++) {
		char text[1024];
		ssize_t len = pread(s->sockstat[i], text, sizeof(text) - 1, 0);

		text[len > 0 ? len : 0] = '\0';
		for (const char *at = text; (at = strstr(at, " inuse ")); at++)
			n += strtoul(at + strlen(" inuse "), nullptr, 10);
		for (const char *at = text; (at = strstr(at, " tw ")); at++)
			n += strtoul(at + strlen(" tw "), nullptr, 10);
	}
	return n;
}

static void count_fn(void *arg, const struct sockdiag_sock *d)
{
	struct ephemeral_ports *s = arg;

	if (s->state[d->port / BLOCK_PORTS] != NONE)
		port_map_add(d->proto == IPPROTO_TCP ? &s->tcp : &s->udp, d->port);
}

int ephemeral_scan_used_ports(struct ephemeral_ports *s)
{
	static const int protos[] = {IPPROTO_TCP, IPPROTO_UDP};
	uint64_t began = uv_hrtime();
	unsigned int tcp = 0, udp = 0;
	int err = 0;

	memset(&s->tcp, 0, sizeof(s->tcp));
	memset(&s->udp, 0, sizeof(s->udp));
	for (int i = 0; i < 2 && !err; i++)
		err = sockdiag_dump(s->dp->diag, protos[i], SOCKDIAG_ALL, count_fn, s);
	for (unsigned int b = ephemeral_range_first_block(s); b < ephemeral_range_end_block(s) && !err; b++) {
		tcp += (unsigned int)__builtin_popcountll(s->tcp.word[b] & ~s->closed.word[b]);
		udp += (unsigned int)__builtin_popcountll(s->udp.word[b] & ~s->closed.word[b]);
	}
	s->used = tcp > udp ? tcp : udp;
	s->count_at_ns = uv_hrtime() + DUMP_PAUSE_FACTOR * (uv_hrtime() - began);
	s->counted = !err;
	return err;
}

int ephemeral_count_used_ports_in_block(const struct ephemeral_ports *s, unsigned int block)
{
	return __builtin_popcountll(s->tcp.word[block] | s->udp.word[block]);
}

/* With thousands of sockets, a count during a migration's freeze would delay the migration's next step. */
static bool may_count(const struct ephemeral_ports *s)
{
	return uv_hrtime() >= s->count_at_ns + (s->dp->deferred ? MIGRATION_PAUSE_NS : 0);
}

void ephemeral_update_port_usage(struct ephemeral_ports *s)
{
	unsigned int at_most;

	s->have = 0;
	for (unsigned int b = ephemeral_range_first_block(s); b < ephemeral_range_end_block(s); b++)
		for (unsigned int port = b * BLOCK_PORTS; s->state[b] == OURS && port < (b + 1) * BLOCK_PORTS;
		     port++)
			s->have += port >= s->low && port <= s->high &&
				   !port_map_has(&s->closed, (uint16_t)port);
	at_most = ephemeral_count_netns_sockets(s);
	if (2 * at_most < s->have)
		s->used = at_most;
	else if (may_count(s) && ephemeral_scan_used_ports(s))
		s->used = at_most;
}
