/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Measures this node's load when a node sends the request "load" {"window_ms"}. Nothing is measured
 * otherwise. CPU time and pressure are averages since the previous request, or over a new short interval if
 * that request is older than `window_ms`. The reply is a sample:
 *
 *   {"cpus", "memory_total", "platform", USAGE, "probes":{NAME:VALUE}, "probe_error"?, "draining",
 *    "apps":{APP:{USAGE}}}
 *
 * USAGE is "cpu" in CPUs, "memory" in bytes, and "cpu_pressure", "memory_pressure" and "io_pressure" as the
 * fraction of time in which some task was stalled.
 */
#ifndef SSI_PLACE_LOAD_H
#define SSI_PLACE_LOAD_H

#include <jansson.h>

struct netd;

int node_load_register_peer_handler(struct netd *n);
/* Starts a measurement and returns the previous sample (borrowed), or NULL if there is no recent one. */
json_t *node_load_get_sample_and_refresh(struct netd *n);

#endif
