/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Compute the data of `netctl top` from two samples of the cluster. Rates are derived from the difference
 * between the samples. This code does not use the terminal.
 */
#ifndef SSI_TOP_VIEW_H
#define SSI_TOP_VIEW_H

#include <jansson.h>
#include <stdint.h>

/* One sample: netd's replies, each a JSON array, or NULL if the request failed. */
struct top_sample {
	int64_t at_ms; /* time of the sample, from any monotonic clock */
	json_t *status, *nodes, *apps, *ps, *ports, *port_states, *moves, *load, *app_load, *services;
};

void top_sample_free(struct top_sample *l);

/*
 * Return a JSON object with these members:
 *
 * condition, problem
 * nodes  [node state role apps cpu memory bytes_in_s bytes_out_s cpu_load? memory_load? cpu_pressure?]
 * apps   [app node state health? cpu memory processes cpu_pressure?]
 * services [service app node? state reason?] for the services and instances that have no application
 * ports  [vip port proto app node state? note? packets_in_s packets_out_s bytes_in_s bytes_out_s]
 * moves  as in `netctl moves`
 *
 * `cpu` is a percentage of one CPU. Nodes are sorted by name, and applications and ports by descending
 * load.
 */
json_t *top_view(const struct top_sample *before, const struct top_sample *now);

#endif
