/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps verified BPF programs for all supervisors of a node, because verifying them is the largest part of a
 * migration's set-up. The first user pins them, and they stay until a reboot or `netd --cleanup`. A pin's name
 * contains the digest of its object, so a process never runs the programs of another build.
 */
#ifndef SSI_KEPT_PROGRAMS_H
#define SSI_KEPT_PROGRAMS_H

#include <stddef.h>

#define KEPT_PROGRAMS "/sys/fs/bpf/netssi-kept-" /* followed by OBJECT-DIGEST-INDEX */

/* Opens all `n` programs of an object. After a failure, the caller closes the fds that have been set. */
bool kept_programs_open(const char *object, const char *digest, int *fds, size_t n);
/* Replaces the pins of other builds. A failure only makes the next user load the programs again. */
void kept_programs_pin(const char *object, const char *digest, const int *fds, size_t n);
/* Unpins all programs. Returns their number or -errno. */
int kept_programs_remove(void);

#endif
