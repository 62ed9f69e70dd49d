/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Write tracking with asynchronous userfaultfd protection (Linux 6.7). The kernel removes a page's protection
 * at the first write, without waking anybody. PAGEMAP_SCAN lists the unprotected pages and protects them again
 * in one step. Closing the userfaultfd ends the tracking, so the death of its holder harms nothing.
 */
#ifndef SSI_CKPT_MEMORY_PROTECT_H
#define SSI_CKPT_MEMORY_PROTECT_H

#include <limits.h>
#include <linux/fs.h>
#include <stdint.h>
#include <sys/types.h>

#include "userland/lib/kernel/procfs.h"

#define PAGE_EXISTS (PAGE_IS_PRESENT | PAGE_IS_SWAPPED)

/*
 * inject.c. Makes the process create `n` userfaultfds with the given additional features, and takes them over.
 * The process stops for a moment. Returns false if that was not possible.
 */
#define PROTECT_FDS_MAX 3
bool write_protect_create_uffds_in_process(pid_t pid, uint64_t features, int *fds, int n);
bool write_protect_enable_uffd_features(int uffd, uint64_t features);

/*
 * Registers one mapping, which may have grown up to `limit`, where the next one begins. Returns 0 or -errno, which is
 * -EAGAIN if the mapping has other bounds by now. After a success, all of its pages count as written.
 */
int write_protect_register_mapping(int uffd, pid_t pid, uint64_t start, uint64_t end, uint64_t limit);
/* Also protects the addresses that have no page, which allocates their page tables. */
bool write_protect_range_including_holes(int uffd, uint64_t start, uint64_t end);

/* Returns an fd for the process's present address space, or -1. */
int pagemap_open(pid_t pid);
/* The same for its contents. */
int proc_mem_open(pid_t pid);
/* Returns false if the kernel is configured so that such an fd cannot read a mapping without PROT_READ. */
bool proc_mem_can_read_prot_none(void);
/* Returns false after an exit or an exec. Such an address space scans as unchanged. */
bool pagemap_is_address_space_alive(int pagemap);
bool pagemap_is_uffd_registered(int pagemap, uint64_t address);
/* Returns true if at least `pages` pages exist. */
bool pagemap_has_at_least_pages(int pagemap, uint64_t start, uint64_t end, uint64_t pages);
/* Counts the pages that a dump would copy. */
uint64_t pagemap_count_pages_to_dump(int pagemap, uint64_t start, uint64_t end);
/* Looks for pages that MADV_GUARD_INSTALL has replaced. */
bool pagemap_has_guard_pages(int pagemap, uint64_t start, uint64_t end);

/*
 * Lists the shared mappings of an address space, even after its process has exited. Only `maps` must be set. At the end
 * of a complete list, errno is ENOENT.
 */
struct shared_mappings_iterator {
	int maps;
	struct procfs_map map;
	char path[PATH_MAX];
};
int proc_maps_open(pid_t pid);
bool shared_mappings_next(struct shared_mappings_iterator *list);

/* Calls `fn` for each region that `query` selects. Returns 0 or -errno. */
typedef void pagemap_fn(void *arg, const struct page_region *region);
int pagemap_scan(int pagemap, uint64_t start, uint64_t end, struct pm_scan_arg query, pagemap_fn *fn,
		 void *arg);

#endif
