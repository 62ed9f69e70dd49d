// SPDX-License-Identifier: GPL-2.0
#include "ckpt/preload/tasks/setuid_filter.h"

#include <stdio.h>

#include "ckpt/events/tracee.h"
#include "userland/lib/image/setuid_filter.h"

/* Only CRIU has this function; the shell of a start script loads the library too. */
int criu_get_image_dir(void) __attribute__((weak));

static pid_t criu; /* its main process, or 0 if the application has no such filter */

static void __attribute__((constructor)) note_criu(void)
{
	if (criu_get_image_dir && access(SETUID_SOCKET, F_OK) == 0)
		criu = getpid();
}

/* Returns the filter's index, or -1. Only ssi-run's other filter can be older. */
static long find_filter(pid_t tid)
{
	static struct sock_filter own[SETUID_FILTER_LENGTH], code[BPF_MAXINSNS];

	if (criu && !own->code)
		setuid_filter_write(own);
	for (long i = 0; criu && i < 2; i++)
		if (trace(PTRACE_SECCOMP_GET_FILTER, tid, i, code) == SETUID_FILTER_LENGTH &&
		    !memcmp(code, own, sizeof(own)))
			return i;
	return -1;
}

long setuid_filter_trace_others(enum __ptrace_request request, pid_t tid, long addr, void *data)
{
	const long own = find_filter(tid);
	const bool is_only = own == 0 && trace(PTRACE_SECCOMP_GET_FILTER, tid, 1, 0) < 0;
	uint64_t *index = data; /* the first member of the metadata */

	if (request == PTRACE_SECCOMP_GET_METADATA) {
		*index += own >= 0 && !is_only && *index >= (uint64_t)own;
		return trace(request, tid, addr, data);
	}
	if (!is_only || addr)
		return trace(request, tid, addr + (own >= 0 && addr >= own), data);
	if (data) /* CRIU expects at least one filter */
		*(struct sock_filter *)data =
			(struct sock_filter)BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
	return 1;
}

void setuid_filter_renew(void)
{
	if (!criu || getpid() == criu) /* a CRIU with a filter could not suspend those of its tracees */
		return;
	criu = 0; /* the children inherit the filter */
	if (setuid_filter_install() < 0) {
		perror("cannot keep the image from creating setuid files");
		_exit(1);
	}
}
