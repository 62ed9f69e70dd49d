/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Linearizability checker for the history of one register. It searches for an order of the operations that
 * is consistent with real time and with their results (Wing and Gong), and never revisits a combination of
 * completed operations and register state (Lowe). Registers are independent, so each key is checked
 * separately. The checker has no side effects.
 *
 * Values are numbers, and each is written at most once in a history. The value 0 means absent.
 */
#ifndef SSI_TEST_LINEAR_H
#define SSI_TEST_LINEAR_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

enum linear_kind {
	LINEAR_READ,  /* returned `value` */
	LINEAR_WRITE, /* wrote `value` unconditionally */
	LINEAR_CAS,   /* wrote `value` if the register held `expect` */
};

enum linear_outcome {
	LINEAR_DONE,
	LINEAR_REFUSED, /* CAS only: the register held another value */
	LINEAR_UNKNOWN, /* took effect at some time after `begin`, or never */
};

struct linear_op {
	uint64_t begin, end; /* `end` is meaningless if the outcome is unknown */
	uint32_t kind, outcome;
	uint64_t expect, value;
};

enum linear_verdict {
	LINEAR_YES,
	LINEAR_NO,
	LINEAR_TOO_HARD, /* the search exceeded `limit` states */
};

/* The register is initially absent. Reads with an unknown outcome are ignored. */
enum linear_verdict linear_check(const struct linear_op *ops, size_t n, size_t limit);

#ifdef __cplusplus
}
#endif
#endif
