/* SPDX-License-Identifier: GPL-2.0 */
/* Reads whom the clients of this network namespace's listening UNIX sockets see in SO_PEERCRED. */
#ifndef SSI_LISTENER_USERS_H
#define SSI_LISTENER_USERS_H

#include "bpf/loopback/listener_user.h"

typedef void listener_user_fn(void *arg, const struct listener_user *user);

/* Loads the BPF iterator, which is slow. Returns false if this node cannot run it. */
bool listener_users_prepare(void);
/* Calls `fn` for each listening socket, or for none if listener_users_prepare() has not succeeded. */
void listener_users_each(listener_user_fn *fn, void *arg);

#endif
