/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Runs bpf/files/names.bpf.c. A kernel function takes only 38 such programs, so all applications share this one. It is
 * pinned (kept_programs.h), so its subscriptions and unread reports pass to the next caller.
 */
#ifndef SSI_NAME_PROBE_H
#define SSI_NAME_PROBE_H

#include <sys/types.h>

#include "bpf/files/names.h"

/* Returns an fd that is readable while reports wait, or -1. The other functions do nothing after a failure. */
int name_probe_start(int (*on_report)(void *unused, void *report, size_t length));
void name_probe_drain(void);

/* Returns the PID namespace in the reports about the application whose PID 1 is `init`, or 0. */
__u32 name_probe_subscribe(pid_t init, __u64 creator);
void name_probe_unsubscribe(__u32 pid_namespace);
/* Returns zeros if there is none. */
struct names_subscription name_probe_find_subscription(__u32 pid_namespace);

#endif
