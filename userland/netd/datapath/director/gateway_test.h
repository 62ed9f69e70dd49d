/* SPDX-License-Identifier: GPL-2.0 */
/*
 * For VIPs in mode `auto`, tests whether the gateways deliver packets for the shared MAC to this node. Private
 * to flood.c. Event loop thread only.
 */
#ifndef SSI_GATEWAY_TEST_H
#define SSI_GATEWAY_TEST_H

#include "director_entries.h"

/* Within this time, a gateway fails the test of a new VIP. */
#define GATEWAY_FIRST_RESULT_MS 1400

struct gateway_test;

/* Returns NULL if memory runs out. */
struct gateway_test *gateway_test_new(struct datapath *dp);
void gateway_test_free(struct gateway_test *t);
/* Starts, continues or ends the test of the VIP with this index. Call when the VIP may have changed. */
void gateway_test_update(struct gateway_test *t, int index, bool wanted);
bool gateway_test_has_gateways(const struct gateway_test *t, int index);

/* Returns true if the entry is the result of this test. The test between the nodes always records a rate. */
static inline bool gateway_test_has_failed(const struct way_entry *e)
{
	return e->way == WAY_DIRECTOR && !e->rate;
}

#endif
