/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A sender with an abstract name may talk to several sockets on this node. It then has several endpoints, but only one socket
 * can have the name, and a connected one accepts only its peer's replies. An unconnected socket therefore takes the name,
 * and passes each reply to the endpoint that is connected to its source. The endpoints have aliases.
 */
#ifndef SSI_STREAMS_SHARED_NAMES_H
#define SSI_STREAMS_SHARED_NAMES_H

#include "userland/lib/proto/relay/streams.h"

struct endpoint;

bool shared_name_exists(const struct streams_name *name);
/* The name must be free. Return false on failure. */
bool shared_name_open(const struct streams_name *name);
/* Close the socket that has the name, if there is one. */
void shared_name_close(const struct streams_name *name);
/* The endpoint is about to lose its socket. The name is closed with its last endpoint. */
void shared_name_leave(const struct endpoint *h);
/* Read all replies before a dump, whatever the buffer space. */
void shared_names_collect(void);
/* Resume reading where buffer space was lacking. Return true if that was so anywhere. */
bool shared_names_resume(void);

#endif
