/* SPDX-License-Identifier: GPL-2.0 */
/* One reachability test of a VIP on this node; see reach.h. */
#ifndef SSI_REACH_TEST_H
#define SSI_REACH_TEST_H

#include <jansson.h>

#include "userland/netd/datapath/director/director_entries.h"

struct reach_test {
	int tap; /* socket that watches the interface, or -1 */
	uint64_t filtered_until_ms;
	uint32_t node; /* the tester */
	struct link_entry link;
	bool resolves;
	uint64_t probes;
};

/* Watching the interface costs a little, and gives the following tests the cause of a failure. */
void reach_test_watch(struct reach_test *t, const struct vip *v, bool on);
/* Returns the REACH_REQUEST for `node`. `rank` is the number of testers that precede this node. */
json_t *reach_test_begin(struct reach_test *t, struct datapath *dp, const struct vip *v, uint32_t node,
			 size_t rank, bool doubt);
/* Returns false if the tester was not ready. An unanswered test, whose `answer` is NULL, has FAULT_PEER. */
bool reach_test_end(struct reach_test *t, struct datapath *dp, const struct vip *v, json_t *answer,
		    struct fault_entry *result);

#endif
