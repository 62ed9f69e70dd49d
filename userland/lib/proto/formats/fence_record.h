/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The record through which netd tells ssi-fence how long this node's applications may run. Both map the file
 * FENCE_RECORD, so neither ever waits for the other. ssi-fence outlives an upgrade of netd, so the record
 * may only be extended at its end.
 */
#ifndef SSI_FENCE_RECORD_H
#define SSI_FENCE_RECORD_H

#include <stdatomic.h>
#include <stdint.h>
#include <sys/types.h>

#define FENCE_RECORD "/run/netssi/fence"
/* No other node can replace the applications. ssi-fence thaws them and exits. */
#define FENCE_NO_DEADLINE 0

struct fence_record {
	_Atomic uint32_t changes;     /* a futex, raised after each change */
	_Atomic uint32_t watchdog_s;  /* the longest time from a ping of `watchdog` to the reset */
	_Atomic int64_t deadline_ns;  /* CLOCK_MONOTONIC time by which the applications must be frozen */
	_Atomic int32_t watchdog_err; /* set by ssi-fence: 0 or -errno; -ERANGE: the timeout is unsupported */
	char watchdog[64];	      /* path of the device, or "" */
	_Atomic bool
		kill_due; /* the applications of an ended incarnation may still exist, so nothing is thawed */
	uint64_t incarnation;  /* netd's own: that of the running applications; 0 if it does not matter */
	_Atomic int32_t guard; /* the PID of ssi-fence */
	bool is_suspended;     /* netd's own: it is not yet decided which of those applications continue */
	_Atomic int32_t route_guard; /* COMPAT(0.6): its netd expects the PID of ssi-fence here */
};

/* Each party locks one byte of the file for as long as it runs. */
enum fence_party { FENCE_NETD, FENCE_GUARD };

struct fence_file {
	struct fence_record *record;
	int fd;
};

/* Creates and maps the file. Returns 0, -EAGAIN if another process is already this party, or -errno. */
int fence_file_open(struct fence_file *f, enum fence_party party);
/* Returns the PID of the other party, or 0 if it does not run. */
pid_t fence_party_pid(const struct fence_file *f, enum fence_party party);
void fence_wake(struct fence_record *r);
/* Sets the deadline and wakes ssi-fence. */
void fence_set_deadline(struct fence_record *r, int64_t deadline_ns);
/* Sleeps until `changes` differs from `seen`, a signal arrives or CLOCK_MONOTONIC reaches `until_ns`. */
void fence_await_change(struct fence_record *r, uint32_t seen, int64_t until_ns);

#endif
