/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lets the tc programs start connections through the tunnel. The client's node needs a lease for the server (link/port_ask.h),
 * and the server's node takes a SYN only if its ports are certainly free. Both add their map entries and report the connection
 * in a ring, without waking ssi-streams.
 */
#ifndef SSI_STREAMS_TUNNEL_CALLS_H
#define SSI_STREAMS_TUNNEL_CALLS_H

/* Add the reported connections to the table of split connections. */
void tunnel_calls_catch_up(void);
/*
 * The same, and the table then stays complete until tunnel_calls_turn(), because SYNs go through ssi-streams. This must precede
 * any change to the entries of a connection that uses the tunnel, since a new connection can take them over.
 */
void tunnel_calls_pause(void);
/* Call this before each wait. */
void tunnel_calls_turn(void);

#endif
