/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Abstract names belong to a node's network namespace, so they cannot be given to one application alone. An application's
 * name is therefore held for it on the nodes of its home's other applications, and other clients are turned away.
 */
#ifndef SSI_STREAMS_ABSTRACT_H
#define SSI_STREAMS_ABSTRACT_H

#include <jansson.h>

/* Return {APP: list} with the abstract listening sockets of the applications that are at home here. It is borrowed. */
json_t *abstract_at_home(void);
/* May the client of the accepted connection fd reach a server of this home, which is another node? */
bool abstract_admits(const char *home, int fd);

#endif
