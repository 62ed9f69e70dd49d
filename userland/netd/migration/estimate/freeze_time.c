// SPDX-License-Identifier: GPL-2.0
/* See freeze_time.h. */
#include "freeze_time.h"

/* Milliseconds per unit on the reference machine. `make bench SUITE=migrate` shows how well they fit. */
#define BASE_MS		   10.0
#define PROCESS_MS	   2.0
#define THREAD_MS	   0.6
#define MAPPING_MS	   0.035
#define MEMORY_MB_MS	   3.0
#define COPIED_MB_MS	   0.1
#define CONNECTION_MS	   0.3
#define FAST_CONNECTION_MS 0.025
#define DESCRIPTOR_MS	   0.1
#define DATA_FILE_MS	   0.01
#define DATA_MB_MS	   0.5

#define MB 1e6
/*
 * The probe of the nodes can be far off, as it is in an emulator. The first migrations therefore set the
 * scale of all parts. There are two of them, because the very first one finds cold caches.
 */
#define EARLY		2
#define EARLY_ERROR_MAX 8.0
/*
 * Each later migration moves the dominant part by GAIN of the error. Errors are limited to a factor of ERROR_MAX,
 * so that one stalled migration cannot put the next estimate off by a factor of two.
 */
#define GAIN	  0.5
#define ERROR_MAX 2.5

static double max(double a, double b)
{
	return a > b ? a : b;
}

struct freeze_time_prediction freeze_time_estimate(const struct freeze_time_workload *w,
						   const struct freeze_time_cpu_and_link_speed *nodes,
						   const struct freeze_time_corrections *history)
{
	const double cpu_ms[FREEZE_TIME_PARTS] = {
		[FREEZE_TIME_BASE] = BASE_MS,
		[FREEZE_TIME_PROCESSES] = (double)w->processes * PROCESS_MS + (double)w->threads * THREAD_MS +
					  (double)w->mappings * MAPPING_MS,
		[FREEZE_TIME_MEMORY] =
			(double)w->memory / MB * MEMORY_MB_MS + (double)w->copied_memory / MB * COPIED_MB_MS,
		[FREEZE_TIME_CONNECTIONS] =
			(double)w->connections * (w->fast_path ? FAST_CONNECTION_MS : CONNECTION_MS),
		[FREEZE_TIME_FILES] = (double)w->descriptors * DESCRIPTOR_MS +
				      (double)w->data_files * DATA_FILE_MS +
				      (double)w->data_bytes / MB * DATA_MB_MS,
	};
	const uint64_t sent[FREEZE_TIME_PARTS] = {
		[FREEZE_TIME_MEMORY] = w->memory, [FREEZE_TIME_FILES] = w->data_sent};
	struct freeze_time_prediction d = {0};

	for (int p = 0; p < FREEZE_TIME_PARTS; p++) {
		double ms = cpu_ms[p] * nodes->slowness;

		if (nodes->link_mbit)
			ms = max(ms, (double)sent[p] * 8 / (nodes->link_mbit * 1e3));
		d.part_ms[p] = ms * (1 + history->excess[p]);
		d.ms += d.part_ms[p];
	}
	return d;
}

static double clamp(double ratio, double limit)
{
	return ratio > limit ? limit : max(ratio, 1 / limit);
}

void freeze_time_update_corrections(struct freeze_time_corrections *history,
				    const struct freeze_time_prediction *estimate, double measured_ms)
{
	double largest = estimate->part_ms[freeze_time_dominant_part(estimate)], error;
	bool early = history->migrations < EARLY;

	if (!(largest > 0 && measured_ms > 0))
		return;
	error = clamp(measured_ms / estimate->ms, early ? EARLY_ERROR_MAX : ERROR_MAX);
	for (int p = 0; p < FREEZE_TIME_PARTS; p++) {
		double change = early ? error : 1 + GAIN * (error - 1) * estimate->part_ms[p] / largest;

		history->excess[p] = (1 + history->excess[p]) * change - 1;
	}
	history->migrations += early;
}

enum freeze_time_part freeze_time_dominant_part(const struct freeze_time_prediction *estimate)
{
	enum freeze_time_part largest = FREEZE_TIME_BASE;

	for (enum freeze_time_part p = FREEZE_TIME_BASE; p < FREEZE_TIME_PARTS; p++)
		if (estimate->part_ms[p] > estimate->part_ms[largest])
			largest = p;
	return largest;
}

const char *freeze_time_part_name(enum freeze_time_part part)
{
	static const char *const names[FREEZE_TIME_PARTS] = {"base", "processes", "memory", "connections",
							     "files"};

	return names[part];
}
