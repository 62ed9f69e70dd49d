// SPDX-License-Identifier: GPL-2.0
/* Sends a stopped thread into the code that performs the rest of its call. See injected.h. */
#include "ckpt/events/calls/injected.h"

#ifdef __x86_64__

#include <string.h>
#include <sys/mman.h>

#include "ckpt/events/tracee.h"
#include "ckpt/task/remote.h"
#include "userland/lib/kernel/procfs.h"

#define CODE_MAX       4096
#define OFFSET(symbol) ((uintptr_t)(symbol) - (uintptr_t)__start_ssi_rest)
#define CODE_BYTES     OFFSET(__stop_ssi_rest)

/* ---- the code ---- */

static bool has_code_at(pid_t tid, uint64_t at)
{
	char code[CODE_MAX];

	return at && at % CODE_MAX == 0 && tracee_read(tid, at, code, CODE_BYTES) &&
	       memcmp(code, __start_ssi_rest, CODE_BYTES) == 0;
}

static uint64_t find_code(pid_t tid)
{
	_procfs_ struct procfs maps = procfs_open(tid, "maps");
	struct procfs_map map;

	while (procfs_next_map(&maps, &map))
		if (!*map.path && strcmp(map.perms, "r-xp") == 0 && has_code_at(tid, map.start))
			return map.start;
	return 0;
}

/* The page is never writable, so MemoryDenyWriteExecute= allows it. The process keeps it for later calls. */
static uint64_t map_code(const struct blocked_syscall *call)
{
	struct tracee_syscall_context r = {.tid = call->tid, .instruction = call->ip - SYSCALL_BYTES};
	long at;

	if (trace(PTRACE_SETOPTIONS, call->tid, 0, REMOTE_OPTIONS) < 0)
		return 0;
	at = remote_call(&r, SYS_mmap, 0, CODE_MAX, PROT_READ | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1UL);
	if (at > 0 && !tracee_write(call->tid, (uint64_t)at, __start_ssi_rest, CODE_BYTES)) {
		remote_call(&r, SYS_munmap, (unsigned long)at, CODE_MAX);
		at = 0;
	}
	return tracee_restore_saved_state(&r) == 0 && at > 0 ? (uint64_t)at : 0;
}

/* Reading the maps is slow, and the threads of a process are resumed one after the other. */
static uint64_t provide_code(const struct blocked_syscall *call)
{
	static uint64_t last;

	if (!has_code_at(call->tid, last))
		last = find_code(call->tid) ?: map_code(call);
	return last;
}

/* ---- the frame ---- */

static struct rest_frame new_frame(const struct call_rest *rest, const struct user_regs_struct *regs)
{
	return (struct rest_frame){
		.ip = rest->call.ip,
		.sp = rest->call.sp,
		.cpu_flags = regs->eflags,
		.original = {rest->call.number, REG_ARGS(regs)},
		.plan = rest->plan,
	};
}

/* A thread that already performs a rest keeps its frame, so the stack does not grow with the number of stops. */
bool rest_inject(const struct call_rest *rest, int64_t left_ns, struct user_regs_struct regs)
{
	const struct blocked_syscall *call = &rest->call;
	uint64_t code = call->ip - OFFSET(rest_code_called);
	struct rest_frame frame;

	if (CODE_BYTES > CODE_MAX || rest->plan.kind >= REST_WAIT)
		return false;
	if (has_code_at(call->tid, code)) {
		if (!tracee_read(call->tid, call->sp, &frame, sizeof(frame)))
			return false;
		frame.plan.progress = rest->plan.progress;
	} else {
		code = provide_code(call);
		frame = new_frame(rest, &regs);
		regs.rsp = (call->sp - RED_ZONE - sizeof(frame)) & ~15ULL;
	}
	frame.state = REST_RESUMED;
	frame.left = (struct timespec){left_ns / NS_PER_S, left_ns % NS_PER_S};
	regs.rip = code + OFFSET(rest_code_resumed);
	regs.orig_rax = SYS_pause; /* a later stop repeats this call as it is */
	regs.rax = (unsigned long long)-ERESTARTNOHAND;
	return code && tracee_write(call->tid, regs.rsp, &frame, sizeof(frame)) &&
	       registers_set(call->tid, &regs) == 0;
}

#else /* arm64 code cannot return to the program without changing a register */

bool rest_inject(const struct call_rest *rest, int64_t left_ns, struct user_regs_struct regs)
{
	return false;
}

#endif
