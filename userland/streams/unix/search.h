/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reconnects proxy endpoints that have no carrier. The home side locates the application and opens a
 * carrier to it. The application's side waits for that, and checks that the home instance still exists.
 */
#ifndef SSI_STREAMS_SEARCH_H
#define SSI_STREAMS_SEARCH_H

#include <stdint.h>

struct endpoint;

/* h is a HOME or APP endpoint without a carrier. Return false if it was finished and has been freed. */
bool search_peer(struct endpoint *h);
/*
 * Open a carrier to the home node of a local application, even if it has no connection there yet; see
 * names.h.
 */
void search_home_of(const char *app, const char *home);
/* Send the netd queries that are due. Return the time of the next call. */
int64_t search_turn(int64_t now_ms);

#endif
