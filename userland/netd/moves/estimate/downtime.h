/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A linear model of the downtime of a migration, as pure functions. It has three layers: unit costs measured
 * on a reference machine, the speed of the two nodes and their network, and corrections learned from earlier
 * migrations.
 */
#ifndef SSI_DOWNTIME_H
#define SSI_DOWNTIME_H

#include <stdbool.h>
#include <stdint.h>

enum downtime_part {
	DOWNTIME_BASE, /* what every migration costs */
	DOWNTIME_PROCESSES,
	DOWNTIME_MEMORY,
	DOWNTIME_CONNECTIONS,
	DOWNTIME_FILES,
	DOWNTIME_PARTS
};

/* The work that is done while the application is frozen. */
struct downtime_work {
	uint64_t processes, threads, mappings;
	uint64_t memory;	/* bytes that are dumped, sent and restored */
	uint64_t copied_memory; /* bytes that were pre-copied, of which only the page tables are read */
	uint64_t connections;
	bool fast_path;
	uint64_t descriptors; /* other than connections */
	uint64_t data_files;  /* entries in --data directories */
	uint64_t data_bytes;  /* size of those that have changed */
};

struct downtime_nodes {
	double slowness;	/* CPU time relative to the reference machine */
	unsigned int link_mbit; /* speed of the slower network interface, or 0 if unknown */
};

/* What a node has learned. A zeroed structure corrects nothing. */
struct downtime_history {
	double excess[DOWNTIME_PARTS]; /* a part takes 1 + excess times as long as modelled */
	unsigned int migrations;       /* counts only the first few */
};

struct downtime {
	double ms;
	double part_ms[DOWNTIME_PARTS];
};

struct downtime downtime_estimate(const struct downtime_work *work, const struct downtime_nodes *nodes,
				  const struct downtime_history *history);
/* Corrects later estimates towards the measurement of the migration that had this `estimate`. */
void downtime_learn(struct downtime_history *history, const struct downtime *estimate, double measured_ms);
enum downtime_part downtime_dominant(const struct downtime *estimate);
const char *downtime_part_name(enum downtime_part part);

#endif
