/* SPDX-License-Identifier: GPL-2.0 */
/* Filters count, checksum or mirror the data of a stream. All functions may sleep. */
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

/* Returns the filter or an ERR_PTR(). */
struct carrier_filter *filter_create(const struct ssi_carrier_filter *arg);
void filter_destroy(struct carrier_filter *f);
void filter_result(struct carrier_filter *f, struct ssi_carrier_result *result);
/*
 * Pass data that was read from or written to the end of stream `number` to the matching filters. `first` is
 * the stream offset of the data.
 */
void filters_observe(const struct carrier_owner *carrier, u64 number, enum filter_way way, u64 first,
		     const struct span *bytes);
/* Print one line for each filter in this network namespace. */
void filters_show(struct seq_file *seq, const struct net *net);

#endif
