/* SPDX-License-Identifier: GPL-2.0 */
/* Filters: who counts, sums or mirrors the bytes of a stream. All may sleep. */
#ifndef DYNSTREAM_CARRIER_FILTER_H
#define DYNSTREAM_CARRIER_FILTER_H

#include <linux/types.h>
#include <ssi/carrier.h>

struct carrier_filter;
struct carrier_owner;
struct net;
struct seq_file;
struct span;

enum filter_way { FILTER_OUT, FILTER_IN, FILTER_WAYS };

/* Or an ERR_PTR(). */
struct carrier_filter *filter_create(const struct ssi_carrier_filter *arg);
void filter_destroy(struct carrier_filter *f);
void filter_result(struct carrier_filter *f, struct ssi_carrier_result *result);
/* Bytes of the stream `number` of a carrier have passed its end; `first` is the number of the first. */
void filters_see(const struct carrier_owner *carrier, u64 number, enum filter_way way, u64 first,
		 const struct span *bytes);
/* A line for each of this namespace. */
void filters_show(struct seq_file *seq, const struct net *net);

#endif
