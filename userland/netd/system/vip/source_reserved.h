/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Manages net.ipv4.ip_local_reserved_ports, which holds the operator's list plus the ephemeral ports that
 * this node has not leased. The operator's list is saved in a file, so that --cleanup or a netd started
 * after a crash can restore it. Changes that others make meanwhile count as the operator's. Event loop
 * thread only.
 */
#ifndef SSI_SOURCE_RESERVED_H
#define SSI_SOURCE_RESERVED_H

#include <stdint.h>

#define PORT_WORDS (65536 / 64)

struct port_map {
	uint64_t word[PORT_WORDS];
};

static inline void port_map_add(struct port_map *m, uint16_t port)
{
	m->word[port / 64] |= 1ull << port % 64;
}

static inline bool port_map_has(const struct port_map *m, uint16_t port)
{
	return m->word[port / 64] >> port % 64 & 1;
}

/* Returns a malloc'ed string in the kernel's format, such as "1-10,20". */
char *port_map_text(const struct port_map *m);

/*
 * Reserves `foreign` in addition to the operator's ports, and stores the union in `closed`. Returns 0 or
 * -errno.
 */
int source_reserved_set(const struct port_map *foreign, struct port_map *closed);
/* Restores the operator's list. Returns 1 if it was restored, 0 if there was nothing to do, or -errno. */
int source_reserved_restore(void);
/* Reads net.ipv4.ip_local_port_range. */
void source_range(uint16_t *low, uint16_t *high);

#endif
