/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tracks the applications that run on this node but have another home node, whose localhost they keep
 * using. See also bpf/loopback/loopback_call.h.
 */
#ifndef SSI_STREAMS_GUESTS_H
#define SSI_STREAMS_GUESTS_H

#include <stdint.h>

/*
 * Record the home of `app` until away_app_forget() is called or its supervisor closes `sock`. cgroup is an fd
 * of the application's cgroup. `home_only` overrides the mode stay. Return 0, -EALREADY if the
 * application uses only this node's localhost, or another -errno.
 */
int away_app_note(const char *app, const char *home, bool home_only, int cgroup, int sock);
void away_app_forget(const char *app);
bool away_apps_any(void);
/* Is fn true for any application other than `except`? */
bool away_apps_match(const char *except, bool (*fn)(const char *app, const void *arg), const void *arg);
/* Convert between a home node's name and the number that the BPF programs use for it. 0 is this node. */
const char *away_app_home(uint32_t number);
uint32_t away_app_number(const char *home);
/* Return the home of an application that runs on this node. */
const char *away_app_home_of(const char *app);
/* The same for the programs in the cgroup with this ID. */
const char *away_app_home_of_cgroup(uint64_t cgroup);
/* Return the name of the application that the BPF programs know by this slot, or "". */
const char *away_app_in_slot(uint32_t slot);

/*
 * Send the application's supervisor a file that lists the sockets of its home; see names/lists.h.
 * If `file` is -1, the supervisor applies its current list again. Return 0 or -errno.
 */
int away_app_send_names(const char *app, int file);
/* Record that the application's supervisor has sent STREAMS_SERVES. */
void away_app_reports_sockets(const char *app);
/* Ask these supervisors for STREAMS_SERVES again. */
void away_apps_ask_serves(void);

#endif
