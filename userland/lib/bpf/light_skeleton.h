/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Loads a light skeleton (NAME.lskel.h), whose programs the kernel relocates. libbpf would read and index the
 * kernel's BTF for each object, which takes 35 ms and 10 MB. Such an object must have no exported global
 * variables, because bpftool and libbpf disagree on their interface unless the versions match.
 */
#ifndef SSI_LIGHT_SKELETON_H
#define SSI_LIGHT_SKELETON_H

#include <errno.h>
#include <sys/mman.h>

#include "userland/lib/bpf/kept_programs.h"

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

/*
 * Like light_skeleton_load(), but shares the programs with the whole node; see kept_programs.h. The caller may
 * use only `progs`, and the programs must keep no state between their runs.
 */
#define light_skeleton_share(name)                                                                      \
	({                                                                                              \
		struct name *shared_ = name##__open();                                                  \
		const size_t n_ = sizeof(shared_->progs) / sizeof(int);                                 \
		if (shared_ && !kept_programs_open(#name, name##_DIGEST, (int *)&shared_->progs, n_)) { \
			name##__destroy(shared_);                                                       \
			shared_ = light_skeleton_load(name);                                            \
			if (shared_)                                                                    \
				kept_programs_pin(#name, name##_DIGEST, (int *)&shared_->progs, n_);    \
		}                                                                                       \
		shared_;                                                                                \
	})

/* Maps the only value of a BPF_F_MMAPABLE array, which replaces global variables. Returns NULL with errno set. */
static inline void *light_skeleton_map_value(int map, size_t size)
{
	void *value = mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, map, 0);

	return value == MAP_FAILED ? nullptr : value;
}

#endif
