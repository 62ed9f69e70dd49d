/* SPDX-License-Identifier: GPL-2.0 */
/* Decides when to stop pre-copy. The size of the last iteration predicts the size of the next. */
#ifndef SSI_MOVE_CONVERGE_H
#define SSI_MOVE_CONVERGE_H

#include <stdint.h>

#define ROUNDS_MAX 8

enum enough {
	ENOUGH_NOT,    /* run another iteration */
	ENOUGH_SMALL,  /* the rest takes no longer to send than an iteration takes to start */
	ENOUGH_STEADY, /* the application dirties memory as fast as it is sent */
	ENOUGH_LIMIT,  /* ROUNDS_MAX was reached */
};

/*
 * `memory` is the application's size in bytes before the first iteration. `sent` holds the bytes sent by
 * each of the `n` iterations so far (at most ROUNDS_MAX).
 */
enum enough move_converge(uint64_t memory, const uint64_t *sent, unsigned int n);
/* Returns the expected size of the next iteration. */
uint64_t move_converge_left(const uint64_t *sent, unsigned int n);
const char *move_converge_name(enum enough e);

#endif
