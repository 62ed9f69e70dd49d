// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU during a restore, to receive the memory stream and to give its pages to the restored
 * processes without copying them. See ckpt/memory/target/plan.h.
 *
 * A private area is inherited along the forks that lead to its process. That process moves it into the staging area's
 * part of CRIU's region. When the restorer has finished, remote calls move each range over the empty mapping that
 * CRIU has created, and protect its parts (ckpt/memory/target/layout.h). memory_segments.c handles the shared areas.
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/rseq.h>
#include <linux/sched.h>
#include <stdarg.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/ptrace.h>
#include <sys/uio.h>

#include "ckpt/criu/adopt.h"
#include "ckpt/criu/criu.h"
#include "ckpt/datadir/data.h"
#include "ckpt/events/tracee.h"
#include "ckpt/images/images.h"
#include "ckpt/memory/target/layout.h"
#include "ckpt/memory/target/plan.h"
#include "ckpt/memory/target/receiver.h"
#include "ckpt/preload/memory/memory.h"
#include "ckpt/preload/plugin.h"
#include "ckpt/preload/record.h"
#include "userland/lib/kernel/procfs.h"
#include "ckpt/task/remote.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/grow.h"

#define MOVE (MREMAP_MAYMOVE | MREMAP_FIXED)

static struct received_memory_area *areas; /* NULL without a memory stream */
static struct memory_placement_plan plan;
static struct memory_plan_descendants *heirs;
static struct vma_deferred_mprotect_list layout;
static struct received_memory_area store;
/* Shared with all children, and indexed like the plan: the address of a process's part of the region. */
static uint64_t *placed;
static const struct memory_placement_plan_entry *self; /* the process that this one becomes, or NULL */

[[noreturn]] static void give_up(const char *what)
{
	dprintf(STDERR_FILENO, "%s: %s\n", what, strerror(errno));
	_exit(1);
}

/* ---- receiving ---- */

/* The file is next to this library. Without it, netd relays the memory. */
static lane_cipher_fn *load_cipher(void)
{
	char path[PATH_MAX];
	void *library;
	Dl_info own;

	if (!dladdr(&areas, &own))
		return nullptr;
	snprintf(path, sizeof(path), "%.*s" CIPHER_LIBRARY, (int)(basename(own.dli_fname) - own.dli_fname),
		 own.dli_fname);
	library = dlopen(path, RTLD_NOW);
	return library ? (lane_cipher_fn *)dlsym(library, "lane_cipher_begin") : nullptr;
}

/* The source reports a failure, and the restore is then abandoned. */
static void receive(void)
{
	_close_ int posix_dir = open(CKPT_SHM, O_PATH | O_DIRECTORY | O_CLOEXEC);

	areas = must(calloc(MEMORY_AREAS, sizeof(*areas)));
	if (memory_receive_stream(MEMORY_STREAM_FD, posix_dir, areas, load_cipher) < 0)
		_exit(1);
	close(MEMORY_STREAM_FD);
}

static void load_plan(void)
{
	errno = -(memory_plan_load(&plan, criu_get_image_dir())
			  ?: memory_plan_fits_received_areas(&plan, areas) ? 0
									   : -EPROTO);
	if (errno)
		give_up(MEMORY_PLAN_FILE);
	placed = mmap(nullptr, (plan.n + 1) * sizeof(*placed), PROT_READ | PROT_WRITE,
		      MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (placed == MAP_FAILED)
		give_up("mmap");
	plan_each(e, &plan)
		if (e->kind == PLAN_STORE) { /* it stays in CRIU */
			store = areas[e->area];
			areas[e->area] = (struct received_memory_area){0};
		}
	heirs = memory_plan_build_descendant_lists(&plan);
	shm_segments_adopt_received(&plan, areas);
}

/* CRIU reads the process tree before any image of a process. */
static void prepare_restore(void)
{
	static bool prepared;

	if (prepared)
		return;
	prepared = true;
	if (areas)
		load_plan();
	errno = -vma_merge_split_mappings_in_images(&layout, criu_get_image_dir(), &plan);
	if (errno)
		give_up("the images of the mappings");
}

void memory_receive_or_restore_on_image_open(const char *path)
{
	const int saved = errno;

	/* The first image is a FIFO, which is written only after the end of the stream. */
	if (!areas && strcmp(path, CKPT_FIRST) == 0 && getenv(MEMORY_STREAM_ENV))
		receive();
	else if (strcmp(path, "pstree.img") == 0 && getenv(ADOPT_ENV))
		prepare_restore();
	else if (placed)
		shm_segments_replace_memfd_on_image_open(path);
	errno = saved;
}

const struct received_memory_area *memory_get_worker_pages_area(void)
{
	return &store;
}

/* ---- passing the private areas down ---- */

enum passing { PASS_BEFORE_FORK, PASS_IN_CHILD, PASS_IN_PARENT };

/* A process has an area if it is the last one in its line of forks to have inherited it. */
static uint32_t generation, inherited_by[MEMORY_AREAS];

static char *base_of(uint32_t area)
{
	return inherited_by[area] == generation ? areas[area].base : nullptr;
}

static void pass_area(uint32_t area, enum passing step)
{
	if (!base_of(area))
		return;
	madvise(base_of(area), areas[area].pages * MEMORY_PAGE,
		step == PASS_BEFORE_FORK ? MADV_DOFORK : MADV_DONTFORK);
	if (step == PASS_IN_CHILD)
		inherited_by[area]++;
}

static void pass_areas(const struct memory_placement_plan_entry *child, enum passing step)
{
	const struct memory_plan_descendants *wanting = &heirs[child ? (size_t)(child - plan.entry) : plan.n];

	for (size_t i = 0; i < wanting->n; i++)
		plan_each_range(r, &plan, wanting->process[i])
			pass_area(r->area, step);
	generation += step == PASS_IN_CHILD;
}

/* The restorer unmaps the areas in all other processes. If CRIU kept them, each write would copy a page. */
static void release_areas(void)
{
	for (size_t i = 0; i < MEMORY_AREAS; i++)
		if (areas[i].base)
			received_area_free(&areas[i]);
}

EXPORTED long syscall(long number, ...)
{
	static long (*real)(long, ...);
	static bool is_child;
	struct clone_args *clone;
	long arg[6], result;
	va_list more;
	const struct memory_placement_plan_entry *child;
	int saved;

	real = real ?: (long (*)(long, ...))dlsym(RTLD_NEXT, "syscall");
	va_start(more, number);
	for (int i = 0; i < 6; i++)
		arg[i] = va_arg(more, long);
	va_end(more);
	if (number == SYS_prlimit64 && !arg[2] && arg[3])
		return procfs_limit((pid_t)arg[0], (int)arg[1], (struct rlimit *)arg[3]) ? 0 : -1;
	clone = (void *)arg[0];
	/* Only peercred_fork_as() passes neither flags nor a signal, and its child needs no memory. */
	if (number != SYS_clone3 || !placed || !clone || !clone->set_tid ||
	    !(clone->flags | clone->exit_signal))
		return real(number, arg[0], arg[1], arg[2], arg[3], arg[4], arg[5]);
	child = memory_plan_find_process(&plan, *(const pid_t *)clone->set_tid);
	if (!is_child && shm_segments_need_criu_ipc_ns())
		clone->flags &= ~(uint64_t)CLONE_NEWIPC;
	pass_areas(child, PASS_BEFORE_FORK);
	result = real(number, arg[0], arg[1]);
	saved = errno;
	pass_areas(child, result ? PASS_IN_PARENT : PASS_IN_CHILD);
	if (result == 0) {
		is_child = true;
		self = child;
	} else if (result > 0 && !is_child) {
		release_areas();
	}
	errno = saved;
	return result;
}

/* ---- surviving the restorer ---- */

static bool fill_staging(uint64_t part)
{
	plan_each_range(r, &plan, self) {
		const uint64_t len = r->range.end - r->range.start;
		char *base = base_of(r->area);

		if (!base ||
		    mremap(base + r->range.offset, len, len, MOVE,
			   (void *)(memory_round_up_to_huge_page(part) + r->range.slot)) == MAP_FAILED)
			return false;
	}
	plan_each_range(r, &plan, self)
		areas[r->area].base = nullptr; /* other mappings may take these addresses */
	placed[self - plan.entry] = part;
	return true;
}

/*
 * The region gets an address that the restored process does not use. For the staging area, CRIU is told its final
 * address, so the restorer does not move it, and the staging area's part of the region stays as it is.
 */
EXPORTED void *mmap64(void *at, size_t size, int protection, int flags, int fd, off64_t offset)
{
	if (self && self->process.staging && !placed[self - plan.entry]) {
		const uint64_t staging = self->process.staging, staging_size = self->process.staging_size;

		if (!at && protection == PROT_NONE && size > staging_size &&
		    size <= self->process.region_size)
			return mmap((void *)(staging + staging_size), size, protection,
				    flags | MAP_FIXED_NOREPLACE, fd, offset);
		if (flags & MAP_GROWSDOWN && size == staging_size)
			return fill_staging((uintptr_t)at) ? (void *)staging : MAP_FAILED;
	}
	return mmap(at, size, protection, flags, fd, offset);
}

/* ---- the final addresses ---- */

/* The kernel has written the CPU numbers of this node to the rseq areas, which the ranges replace. */
struct rseq_copies {
	struct rseq_copy {
		uint64_t address;
		char data[offsetof(struct rseq, end)];
	} *list;
	size_t n, size;
};

static bool copy_rseq(pid_t pid, struct rseq_copy *copy, bool write)
{
	const struct iovec here = {copy->data, sizeof(copy->data)},
			   there = {(void *)copy->address, here.iov_len};

	return (write ? process_vm_writev : process_vm_readv)(pid, &here, 1, &there, 1, 0) ==
	       (ssize_t)here.iov_len;
}

static int save_rseq(pid_t pid, struct rseq_copies *all)
{
	int err = -ESRCH;

	proc_each_thread(e, pid) {
		struct __ptrace_rseq_configuration rseq = {0};

		err = 0;
		trace(PTRACE_GET_RSEQ_CONFIGURATION, e.number, sizeof(rseq), &rseq);
		if (!rseq.rseq_abi_pointer)
			continue;
		all->list = grow(all->list, &all->size, all->n * sizeof(*all->list), sizeof(*all->list));
		all->list[all->n].address = rseq.rseq_abi_pointer;
		if (!copy_rseq(pid, &all->list[all->n++], false))
			return -EFAULT;
	}
	return err;
}

static long move_ranges(struct tracee_syscall_context *r, const struct memory_placement_plan_entry *p)
{
	const uint64_t part = placed[p - plan.entry], size = p->process.staging_size;
	long result = part ? remote_call(r, SYS_madvise, part, size, MADV_DOFORK) : -ENOENT;

	plan_each_range(e, &plan, p) {
		const uint64_t len = e->range.end - e->range.start;

		if (result >= 0)
			result = remote_call(r, SYS_mremap,
					     memory_round_up_to_huge_page(part) + e->range.slot, len, len,
					     MOVE, e->range.start);
	}
	if (result < 0)
		return result;
	return remote_call(r, SYS_munmap, p->process.staging - MEMORY_PAGE,
			   MEMORY_PAGE + size + p->process.region_size);
}

/*
 * The thread that made the calls may have changed its CPU since its area was saved, and newer kernels write the
 * area only after such a change or a registration.
 */
static long refresh_rseq(struct tracee_syscall_context *r)
{
	struct __ptrace_rseq_configuration c = {0};

	trace(PTRACE_GET_RSEQ_CONFIGURATION, r->tid, sizeof(c), &c);
	if (!c.rseq_abi_pointer)
		return 0;
	return remote_call(r, SYS_rseq, c.rseq_abi_pointer, c.rseq_abi_size, RSEQ_FLAG_UNREGISTER,
			   c.signature)
		       ?: remote_call(r, SYS_rseq, c.rseq_abi_pointer, c.rseq_abi_size, 0, c.signature);
}

static int place_process(const struct memory_placement_plan_entry *p)
{
	struct rseq_copies rseq = {0};
	struct tracee_syscall_context r = {0};
	long err = tracee_switch_to_thread_by_saved_tid(&r, p->pid) ?: save_rseq(r.tid, &rseq) ?: move_ranges(&r, p);
	int late;

	for (size_t i = 0; !err && i < rseq.n; i++)
		err = copy_rseq(r.tid, &rseq.list[i], true) ? 0 : -EFAULT;
	free(rseq.list);
	err = err ?: refresh_rseq(&r);
	late = tracee_restore_saved_state(&r);
	return (int)err ?: late;
}

static int protect_mappings(char error[CKPT_ERROR_MAX])
{
	struct tracee_syscall_context r = {0};
	long err = 0;
	int late;

	for (const struct layout_protection *p = layout.list; !err && p < layout.list + layout.n; p++)
		err = tracee_switch_to_thread_by_saved_tid(&r, p->pid)
			      ?: remote_call(&r, SYS_mprotect, p->start, p->end - p->start, p->protection);
	late = tracee_restore_saved_state(&r);
	err = err ?: late;
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot restore the protection of a mapping: %s",
			 strerror((int)-err));
	return (int)err;
}

int memory_remap_received_pages(int images, char error[CKPT_ERROR_MAX])
{
	if (!placed && faccessat(images, MEMORY_PLAN_FILE, F_OK, 0) == 0) {
		snprintf(error, CKPT_ERROR_MAX, "the CRIU that received the application's memory has exited");
		return -ENOENT;
	}
	plan_each(e, &plan) {
		const int err = e->kind == PLAN_PROCESS && e->process.staging ? place_process(e) : 0;

		if (err) {
			snprintf(error, CKPT_ERROR_MAX, "cannot put the memory of process %d in place: %s",
				 e->pid, strerror(-err));
			return err;
		}
	}
	return protect_mappings(error) ?: shm_segments_verify_restored(&plan, images, error) ?: memory_file_preallocation_restore(images, error);
}
