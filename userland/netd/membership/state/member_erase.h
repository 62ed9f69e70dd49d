/* SPDX-License-Identifier: GPL-2.0 */
/* Erases deleted values of the replicated tables from this node's disk. */
#ifndef SSI_MEMBER_ERASE_H
#define SSI_MEMBER_ERASE_H

struct member;

/* Call when a secret has left the tables; see kddm_raft_erase_old_values(). */
void member_erase_old_values(struct member *m);

#endif
