/* SPDX-License-Identifier: GPL-2.0 */
/* Delays a command's reply until its change is in effect, because the operator's next command may run on any node. */
#ifndef SSI_MEMBER_APPLIED_H
#define SSI_MEMBER_APPLIED_H

struct member;

/*
 * Calls `done` when every node that is up has applied all entries that this node has applied, or with -ETIMEDOUT after
 * half a second. The entries are committed in both cases.
 */
void member_await_all_applied(struct member *m, void (*done)(void *arg, int status), void *arg);

#endif
