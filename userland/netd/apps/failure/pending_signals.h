/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Signals for suspended applications. They are stored with the application's copy, so they survive restarts and elections,
 * and the compare-and-set that resumes the application fails if a signal has been added meanwhile.
 */
#ifndef SSI_PENDING_SIGNALS_H
#define SSI_PENDING_SIGNALS_H

#include "userland/netd/tables/records/suspended_table.h"

struct netd;

/* Stores a signal from 1 to 64 for the application whose copy is `app`. */
void pending_signal_add(struct netd *n, const struct kddm_object *app, int sig, kddm_done_fn *done,
			void *arg);

enum pending_signals { SIGNALS_NONE, SIGNALS_PENDING, SIGNALS_UNDELIVERABLE };
/* Passes the signals to the frozen application on this node. Call repeatedly while the result is SIGNALS_PENDING. */
enum pending_signals pending_signals_deliver(struct netd *n, const char *name);

#endif
