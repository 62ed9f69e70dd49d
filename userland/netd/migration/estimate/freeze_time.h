/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A linear model of the freeze of a migration, as pure functions. It has three layers: unit costs measured
 * on a reference machine, the speed of the two nodes and their network, and corrections learned from earlier
 * migrations.
 */
#ifndef SSI_FREEZE_TIME_H
#define SSI_FREEZE_TIME_H

#include <stdint.h>

enum freeze_time_part {
	FREEZE_TIME_BASE, /* what every migration costs */
	FREEZE_TIME_PROCESSES,
	FREEZE_TIME_MEMORY,
	FREEZE_TIME_CONNECTIONS,
	FREEZE_TIME_FILES,
	FREEZE_TIME_PARTS
};

/* The work that is done while the application is frozen. */
struct freeze_time_workload {
	uint64_t processes, threads, mappings;
	uint64_t memory;	/* bytes that are dumped, sent and restored */
	uint64_t copied_memory; /* bytes that were pre-copied, of which only the page tables are read */
	uint64_t connections;
	bool fast_path;
	uint64_t descriptors; /* other than connections */
	uint64_t data_files;  /* entries in --data directories that are examined */
	uint64_t data_bytes;  /* bytes of them that are read */
	uint64_t data_sent;   /* bytes of them that are known to need sending */
};

struct freeze_time_cpu_and_link_speed {
	double slowness;	/* CPU time relative to the reference machine */
	unsigned int link_mbit; /* speed of the slower network interface, or 0 if unknown */
};

/* What a node has learned. A zeroed structure corrects nothing. */
struct freeze_time_corrections {
	double excess[FREEZE_TIME_PARTS]; /* a part takes 1 + excess times as long as modelled */
	unsigned int migrations;	  /* counts only the first few */
};

struct freeze_time_prediction {
	double ms;
	double part_ms[FREEZE_TIME_PARTS];
};

struct freeze_time_prediction freeze_time_estimate(const struct freeze_time_workload *work,
						   const struct freeze_time_cpu_and_link_speed *nodes,
						   const struct freeze_time_corrections *history);
/* Corrects later estimates towards the measurement of the migration that had this `estimate`. */
void freeze_time_update_corrections(struct freeze_time_corrections *history,
				    const struct freeze_time_prediction *estimate, double measured_ms);
enum freeze_time_part freeze_time_dominant_part(const struct freeze_time_prediction *estimate);
const char *freeze_time_part_name(enum freeze_time_part part);

#endif
