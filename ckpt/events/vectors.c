// SPDX-License-Identifier: GPL-2.0
/*
 * Preserves the SVE registers of arm64. CRIU saves only the low 128 bits of each vector, and no predicates. The kernel
 * also discards the rest in every system call, so even a pre-copy iteration or an aborted dump would lose it.
 *
 * The registers are therefore read before the tracer changes the thread, and written just before it detaches.
 */
#include "ckpt/events/tracee.h"

#ifdef __aarch64__

#include <limits.h>
#include <search.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>

#include "ckpt/events/preload.h"
#include "ckpt/task/registers.h"
#include "userland/lib/kernel/nested_pids.h"

#define HAS_VECTORS 1 /* in `flags`; without it, only the registers that CRIU saves are in use */

/* The kernel's register sets for SVE and SME begin like this. */
struct header {
	uint32_t size, max_size;
	uint16_t length, max_length, flags, reserved;
};

/* This is an image format. The rest of the register set follows. */
struct vectors {
	int32_t tid, pad;
	struct header header;
};

static void *noted; /* tree of struct vectors; the size is 0 if the thread needs nothing */

static int by_thread(const void *a, const void *b)
{
	const struct vectors *x = a, *y = b;

	return (x->tid > y->tid) - (x->tid < y->tid);
}

static struct vectors *lookup(pid_t tid)
{
	struct vectors **found = tfind(&(struct vectors){.tid = tid}, &noted, by_thread);

	return found ? *found : nullptr;
}

static struct vectors *remember(pid_t tid, const struct header *header)
{
	struct vectors *v = calloc(1, sizeof(*v) + header->size);

	if (!v)
		return nullptr;
	*v = (struct vectors){.tid = tid, .header = *header};
	return tsearch(v, &noted, by_thread) ? v : nullptr;
}

/* The header is empty if the CPU lacks that register set. */
static struct header header_of(pid_t tid, int set)
{
	struct header header = {0};

	registers_transfer_regset(PTRACE_GETREGSET, tid, set, &header, sizeof(header));
	return header;
}

static bool uses_sme(pid_t tid)
{
	return header_of(tid, NT_ARM_ZA).size > sizeof(struct header) ||
	       header_of(tid, NT_ARM_SSVE).flags & HAS_VECTORS;
}

/*
 * CRIU lacks the precautions of registers_set(). Its code would get SIGILL in a thread that has stopped after an indirect
 * branch, and after its last call, the kernel would take the program's x0 for the result of that call.
 */
static void settle(pid_t tid)
{
	struct user_regs_struct regs;

	if (registers_get(tid, &regs) == 0)
		registers_set(tid, &regs);
}

bool vector_registers_save(pid_t tid)
{
	struct header header;
	struct vectors *v;

	/* In a restore, CRIU reads the registers while calls are in progress. */
	if (!getenv(EVENTS_DEADLINES_ENV) || getenv(EVENTS_LOAD_ENV) || lookup(tid))
		return true;
	if (uses_sme(tid))
		return false;
	settle(tid);
	header = header_of(tid, NT_ARM_SVE);
	if (!header.flags && header.length == (prctl(PR_SVE_GET_VL) & PR_SVE_VL_LEN_MASK))
		header.size = 0;
	v = remember(tid, &header);
	if (!v || !header.size)
		return v;
	if (registers_transfer_regset(PTRACE_GETREGSET, tid, NT_ARM_SVE, &v->header, header.size) !=
	    header.size) {
		v->header.size = 0;
		return false;
	}
	v->tid = nested_pid_inner(tid);
	tracee_append_image_record_if_dumping(VECTORS_FILE, v,
					      offsetof(struct vectors, header) + header.size);
	v->tid = tid;
	return true;
}

/* Returns false if the file exists and is damaged. */
static bool load(const char *dir)
{
	struct vectors start, *v;
	char path[PATH_MAX];
	bool whole = true;
	FILE *f;

	snprintf(path, sizeof(path), "%s/" VECTORS_FILE, dir);
	f = fopen(path, "re");
	if (!f)
		return errno == ENOENT;
	while (whole && fread(&start, sizeof(start), 1, f) == 1) {
		v = remember(nested_pid_outer(start.tid), &start.header);
		whole = v && start.header.size > sizeof(start.header) &&
			fread(v + 1, start.header.size - sizeof(start.header), 1, f) == 1;
	}
	fclose(f);
	return whole;
}

static bool put_back(pid_t tid, struct vectors *v)
{
	if (!v || !v->header.size)
		return true;
	return registers_transfer_regset(PTRACE_SETREGSET, tid, NT_ARM_SVE, &v->header, v->header.size) >=
		       0 &&
	       header_of(tid, NT_ARM_SVE).length == v->header.length;
}

void vector_registers_restore(pid_t tid)
{
	const char *dir = getenv(EVENTS_LOAD_ENV);
	static bool loaded, damaged;

	if (dir && !loaded)
		damaged = !load(dir);
	loaded = true;
	settle(tid);
	if (!damaged && (put_back(tid, lookup(tid)) || errno == ESRCH))
		return;
	fprintf(stderr, "netssi: killing thread %d, whose SVE registers cannot be restored\n", tid);
	kill(tid, SIGKILL);
}

#else /* CRIU preserves all registers of amd64. */

bool vector_registers_save(pid_t tid)
{
	return true;
}

void vector_registers_restore(pid_t tid)
{
}

#endif
