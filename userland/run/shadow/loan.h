/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lends the epoch of a shadow to a migration to the shadow's node. A last round first brings the shadow up to date, because
 * the inbox applies everything after that round in the migration's freeze. rounds.c reports the events below.
 */
#ifndef SSI_RUN_LOAN_H
#define SSI_RUN_LOAN_H

#include <stdint.h>

bool loan_is_wanted(void);
/* Returns true while the tracker, the data sender and the outbox serve a migration. */
bool loan_is_granted(void);
/* The inbox has confirmed a round or, if the loan is granted, the dump of the migration. */
void loan_on_confirmed(uint64_t bytes);
/* A round could not begin or was skipped. */
void loan_on_obstacle(const char *why);
/* Returns true if the migration cannot continue without the stream, so that the epoch must end. */
bool loan_on_broken(const char *why);
/* Fails the pending request, if there is one. */
void loan_end(const char *why);
/* Ends a loan that is not granted yet. */
void loan_withdraw(void);
void loan_requester_gone(unsigned int conn);

#endif
