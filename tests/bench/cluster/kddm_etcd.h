/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A minimal gRPC client for etcd: sequential unary calls on one unencrypted HTTP/2 connection. It uses no
 * gRPC library, so that client overhead does not slow down the baseline.
 */
#ifndef SSI_BENCH_KDDM_ETCD_H
#define SSI_BENCH_KDDM_ETCD_H

#include <stdint.h>

struct etcd;

struct etcd *etcd_connect(const char *address, uint16_t port); /* Returns NULL and sets errno on failure. */
/* Like etcd_connect(), but uses etcd's JSON gateway over one HTTP/1.1 connection. */
struct etcd *etcd_connect_json(const char *address, uint16_t port);
void etcd_close(struct etcd *e);
/*
 * Create `key` in a transaction unless it exists. Returns 1 if created, 0 if it exists, or -1 with errno
 * set.
 */
int etcd_create(struct etcd *e, const char *key, const char *value);

#endif
