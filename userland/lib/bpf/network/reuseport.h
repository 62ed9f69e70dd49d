/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Manages the BPF program that selects a socket in an SO_REUSEPORT group (bpf/ports/choose_sock.bpf.c).
 * Selection is based on a per-socket ID that is preserved across migration. The maps are pinned next to those
 * of dip_bpf.h, so the setup outlives the process. Not thread-safe.
 */
#ifndef SSI_REUSEPORT_H
#define SSI_REUSEPORT_H

#include <stdint.h>

#include "bpf/ports/reuseport.h"

struct reuseport;

/*
 * Loads the programs with the maps pinned in `dir`, creating the maps if needed. Returns 0, or -errno if
 * the kernel lacks support.
 */
int reuseport_open(struct reuseport **out, const char *dir);
void reuseport_close(struct reuseport *r); /* accepts NULL */

/*
 * Calls `fn` for each UDP socket or TCP listener in this network namespace that was bound with
 * SO_REUSEPORT. Returns 0 or -errno.
 */
typedef void reuseport_fn(void *arg, const struct reuseport_sock *s);
int reuseport_each(const struct reuseport *r, int proto, reuseport_fn *fn, void *arg);

/* Returns true if the socket is already registered as *m. */
bool reuseport_is(const struct reuseport *r, const struct reuseport_member *m,
		  const struct reuseport_sock *s);
/* Registers the socket `fd` with the BPF program and fills in *m. Returns 0 or -errno. */
int reuseport_join(const struct reuseport *r, int fd, const struct reuseport_sock *s,
		   struct reuseport_member *m);
/* Attaches the selection program to the socket's reuseport group. */
int reuseport_attach(const struct reuseport *r, int fd);
/*
 * Get or set the members of a group. -ENOENT means that the group has no entry and the kernel's default
 * selection applies.
 */
int reuseport_get(const struct reuseport *r, const struct reuseport_key *k, struct reuseport_group *g);
int reuseport_set(const struct reuseport *r, const struct reuseport_key *k, const struct reuseport_group *g);
/* Deletes the groups for which `keep` returns false. */
typedef bool reuseport_keep_fn(void *arg, const struct reuseport_key *k);
void reuseport_prune(const struct reuseport *r, reuseport_keep_fn *keep, void *arg);

/* Get or set the ID of a socket; 0 means none. These functions do not need reuseport_open(). */
uint64_t reuseport_id(int fd);
void reuseport_id_set(int fd, uint64_t id);

#endif
