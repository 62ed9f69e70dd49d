/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Loads a light skeleton (NAME.lskel.h), whose programs the kernel relocates. libbpf would read and index the
 * kernel's BTF for each object, which takes 35 ms and 10 MB. Such an object must have no exported global
 * variables, because bpftool and libbpf disagree on their interface unless the versions match.
 */
#ifndef SSI_LIGHT_SKELETON_H
#define SSI_LIGHT_SKELETON_H

#include <errno.h>

#define LIGHT_SKELETON_ATTEMPTS 5 /* the verifier fails with EAGAIN if a signal is pending */

/* Returns the loaded skeleton, or NULL with errno set. */
#define light_skeleton_load(name)                                   \
	({                                                          \
		int attempts_ = LIGHT_SKELETON_ATTEMPTS;            \
		struct name *loaded_;                               \
		do                                                  \
			loaded_ = name##__open_and_load();          \
		while (!loaded_ && errno == EAGAIN && --attempts_); \
		loaded_;                                            \
	})

#endif
