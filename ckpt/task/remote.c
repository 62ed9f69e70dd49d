// SPDX-License-Identifier: GPL-2.0
/* Runs system calls in a stopped thread with ptrace(). See remote.h. */
#include "ckpt/task/remote.h"

#include <errno.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/task/registers.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

#define EXTENDED_MAX 16384 /* bytes; the x86 registers take 11 KB with AMX */

/* ---- saving and restoring the thread ---- */

struct remote_saved {
	struct user_regs_struct regs;
	uint64_t signal_mask;
	unsigned long instruction; /* the address of a system call instruction */
	bool stop_consumed;
	size_t stack_len, extended_len; /* the bytes saved below */
	char stack[REMOTE_DATA_MAX], extended[EXTENDED_MAX];
};

static int registers(pid_t tid, enum __ptrace_request request, long set, void *data, size_t *size)
{
	struct iovec io = {data, *size};

	if (ptrace(request, tid, set, &io) < 0)
		return -errno;
	*size = io.iov_len;
	return 0;
}

static bool copy(pid_t tid, bool write, unsigned long address, void *data, size_t size)
{
	struct iovec here = {data, size}, there = {(void *)address, size};

	return (write ? process_vm_writev : process_vm_readv)(tid, &here, 1, &there, 1, 0) == (ssize_t)size;
}

bool tracee_read(pid_t tid, unsigned long address, void *data, size_t size)
{
	return copy(tid, false, address, data, size);
}

/* Every process has a vDSO, and every vDSO falls back to system calls. Returns 0 on failure. */
static unsigned long find_instruction(pid_t tid)
{
	_procfs_ struct procfs maps = procfs_open(tid, "maps");
	struct procfs_map map;

	while (procfs_next_map(&maps, &map)) {
		size_t size = map.end - map.start;
		_free_ char *code = strcmp(map.path, "[vdso]") == 0 ? malloc(size) : nullptr;
		const char *found;

		if (!code || !copy(tid, false, map.start, code, size))
			continue;
		found = memmem(code, size, SYSCALL_CODE, SYSCALL_BYTES);
		return found ? map.start + (size_t)(found - code) : 0;
	}
	return 0;
}

/*
 * Reading the maps is slow, and threads and forked processes have their vDSO at the same address. The last address
 * is therefore used again if the same code follows it.
 */
static unsigned long instruction_in(pid_t tid)
{
	static unsigned long address;
	static char last_code[64];
	char code[sizeof(last_code)];

	if (!address || !copy(tid, false, address, code, sizeof(code)) ||
	    memcmp(code, last_code, sizeof(code)) != 0) {
		const unsigned long found = find_instruction(tid);

		address = copy(tid, false, found, last_code, sizeof(last_code)) ? found : 0;
		return found;
	}
	return address;
}

static int begin(struct tracee_syscall_context *r)
{
	_free_ struct remote_saved *saved = nullptr;
	const uint64_t all_signals = ~0ULL;

	if (r->saved)
		return 0;
	saved = malloc(sizeof(*saved));
	if (!saved)
		return -ENOMEM;
	memset(saved, 0, offsetof(struct remote_saved, stack));
	saved->instruction = r->instruction ?: instruction_in(r->tid);
	if (!saved->instruction)
		return -ENOEXEC;
	if (registers_get(r->tid, &saved->regs) < 0 ||
	    ptrace(PTRACE_GETSIGMASK, r->tid, sizeof(uint64_t), &saved->signal_mask) < 0 ||
	    ptrace(PTRACE_SETSIGMASK, r->tid, sizeof(uint64_t), &all_signals) < 0)
		return -errno;
	r->saved = take_ptr(saved);
	return 0;
}

/* Arguments go to the start of the page with the stack pointer, because that page is known to be writable. */
static unsigned long data_address(const struct remote_saved *saved)
{
	return (REG_SP(&saved->regs) - 1) & ~(REMOTE_DATA_MAX - 1UL);
}

unsigned long tracee_copy_syscall_argument(struct tracee_syscall_context *r, const void *data, size_t size)
{
	unsigned long address;

	if (size > REMOTE_DATA_MAX || begin(r) < 0)
		return 0;
	address = data_address(r->saved);
	if (!r->saved->stack_len && !copy(r->tid, false, address, r->saved->stack, REMOTE_DATA_MAX))
		return 0;
	if (size > r->saved->stack_len)
		r->saved->stack_len = size;
	return copy(r->tid, true, address, (void *)data, size) ? address : 0;
}

int tracee_save_extended_registers(struct tracee_syscall_context *r)
{
	size_t size = EXTENDED_MAX;
	int err = begin(r) ?: registers(r->tid, PTRACE_GETREGSET, EXTENDED_SET, r->saved->extended, &size);

	if (!err)
		r->saved->extended_len = size;
	return err;
}

int tracee_restore_saved_state(struct tracee_syscall_context *r)
{
	_free_ struct remote_saved *s = take_ptr(r->saved);

	if (!s)
		return 0;
	if (s->stack_len && !copy(r->tid, true, data_address(s), s->stack, s->stack_len))
		return -EFAULT;
	if ((s->extended_len &&
	     registers(r->tid, PTRACE_SETREGSET, EXTENDED_SET, s->extended, &s->extended_len)) ||
	    registers_set(r->tid, &s->regs) < 0 ||
	    ptrace(PTRACE_SETSIGMASK, r->tid, sizeof(uint64_t), &s->signal_mask) < 0 ||
	    (s->stop_consumed && kill(r->tid, SIGSTOP) < 0))
		return -errno;
	return 0;
}

int tracee_switch_to_thread_by_saved_tid(struct tracee_syscall_context *r, pid_t saved_tid)
{
	pid_t tid = nested_pid_outer(saved_tid);
	int err = tid == r->tid ? 0 : tracee_restore_saved_state(r);

	r->tid = tid;
	return err;
}

/* ---- calling ---- */

/* The preloaded hooks would take a ptrace() call for CRIU's own, so this uses the plain system call. */
int tracee_run_to_syscall_stop(pid_t tid, bool *stop_consumed)
{
	int status;

	for (;;) {
		if (syscall(SYS_ptrace, (long)PTRACE_SYSCALL, (long)tid, 0L, 0L) < 0)
			return -errno;
		while (waitpid(tid, &status, __WALL) < 0)
			if (errno != EINTR)
				return -errno;
		if (!WIFSTOPPED(status))
			return -ESRCH;
		if (status >> 16 == PTRACE_EVENT_STOP)
			continue;
		if (WSTOPSIG(status) != SIGSTOP)
			return (WSTOPSIG(status) & 0x7f) == SIGTRAP ? 0 : -EFAULT;
		*stop_consumed = true;
	}
}

static void set_call(struct user_regs_struct *regs, unsigned long at, long number,
		     const unsigned long args[6])
{
	registers_cancel_syscall_restart(regs);
	REG_IP(regs) = at;
	REG_NUMBER(regs) = (unsigned long)number;
	REG_ARG1(regs) = args[0];
	REG_ARG2(regs) = args[1];
	REG_ARG3(regs) = args[2];
	REG_ARG4(regs) = args[3];
	REG_ARG5(regs) = args[4];
	REG_ARG6(regs) = args[5];
}

long tracee_inject_syscall(struct tracee_syscall_context *r, long number, const unsigned long args[6])
{
	struct user_regs_struct regs;
	int err = begin(r);

	if (err)
		return err;
	regs = r->saved->regs;
	if (!registers_are_64_bit(&regs))
		return -ENOEXEC;
	set_call(&regs, r->saved->instruction, number, args);
	err = registers_set(r->tid, &regs) < 0 ? -errno : 0;
	for (int stops = 0; !err && stops < 2; stops++) /* the entry and the exit */
		err = tracee_run_to_syscall_stop(r->tid, &r->saved->stop_consumed);
	return err ?: registers_get(r->tid, &regs) < 0 ? -errno : (long)REG_RESULT(&regs);
}
