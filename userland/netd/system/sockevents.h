/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reads the ring buffer in which the cgroup BPF programs report application sockets being bound and closed.
 * Event loop thread only.
 */
#ifndef SSI_SOCKEVENTS_H
#define SSI_SOCKEVENTS_H

#include <uv.h>

#include <ssi/dip.h>

struct dip_bpf;
struct sockevents;

struct sockevents_ops {
	void (*event)(void *arg, const struct dip_event *ev);
	/* Called after the last event of a burst. */
	void (*burst_done)(void *arg);
	/* Called if the ring buffer overflowed. All sockets must be rescanned. */
	void (*lost)(void *arg);
};

int sockevents_open(struct sockevents **out, uv_loop_t *loop, struct dip_bpf *bpf,
		    const struct sockevents_ops *ops, void *arg);
void sockevents_close(struct sockevents *h);

#endif
