/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Flow tracing. trace.c records the traced flows on this node, and trace_cmd.c implements the command,
 * which polls all nodes. Runs on the event loop thread.
 */
#ifndef SSI_TRACE_H
#define SSI_TRACE_H

#include <jansson.h>

#include <ssi/dip.h>

struct netd;

int trace_start(struct netd *n); /* call after datapath_start() */
/* Stop all traces. Must be called while the BPF programs are still loaded. */
void trace_stop(struct netd *n);

/* Called by trace.c. */
void trace_cmd_start(struct netd *n);

#endif
