/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tracks the applications that run on this node but have another home node, whose localhost they keep
 * using. See also bpf/loopback_call.h.
 */
#ifndef SSI_STREAMS_GUESTS_H
#define SSI_STREAMS_GUESTS_H

#include <stdbool.h>
#include <stdint.h>

/*
 * Record the home of `app` until guest_forget() is called or its supervisor closes `sock`. cgroup is an fd
 * of the application's cgroup. Return 0, -EALREADY if the home is this node, or another -errno.
 */
int guest_note(const char *app, const char *home, int cgroup, int sock);
void guest_forget(const char *app);
bool guests_any(void);
/* Convert between a home's name and the number that the BPF programs use for it. 0 is this node. */
const char *guest_home(uint32_t number);
uint32_t guest_number(const char *home);
/* Return the home of an application that runs on this node. */
const char *guest_home_of(const char *app);

/*
 * Send the application's supervisor a file that lists the listening sockets on its home node; see names.h.
 * Return 0 or -errno.
 */
int guest_tell(const char *app, int file);
/* Call fn for each application with a remote home, unless guest_asks() has deferred it. */
void guests_ask(int64_t now_ms, void (*fn)(const char *app, const char *home));
/*
 * Defer the next query to the application's home node until again_ms. Return false if the application is
 * not here or has a different home.
 */
bool guest_asks(const char *app, const char *home, int64_t again_ms);

#endif
