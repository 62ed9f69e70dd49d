// SPDX-License-Identifier: GPL-2.0
#include "ckpt/preload/tasks/call_filter.h"

#include <stdio.h>
#include <stdlib.h>

#include "ckpt/events/tracee.h"
#include "userland/lib/image/call_filter.h"
#include "userland/lib/proto/relay/streams.h"

/* Only CRIU has this function; the shell of a start script loads the library too. */
int criu_get_image_dir(void) __attribute__((weak));

static pid_t criu; /* its main process, or 0 once a restored process has the filter */

static void __attribute__((constructor)) note_criu(void)
{
	if (criu_get_image_dir)
		criu = getpid();
}

/* Returns the filter's index, or -1. Only ssi-run's other filter can be older. */
static long find_filter(pid_t tid)
{
	static struct sock_filter own[CALL_FILTER_MAX], code[BPF_MAXINSNS];

	for (long i = 0; criu && i < 2; i++) {
		const long length = trace(PTRACE_SECCOMP_GET_FILTER, tid, i, code);

		if (length == call_filter_write(own, length == CALL_FILTER_MAX) &&
		    !memcmp(code, own, (size_t)length * sizeof(*code)))
			return i;
	}
	return -1;
}

long call_filter_trace_others(enum __ptrace_request request, pid_t tid, long addr, void *data)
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

void call_filter_renew(void)
{
	const char *app = getenv(STREAMS_ENV);

	if (!criu || !app ||
	    getpid() == criu) /* a CRIU with a filter could not suspend those of its tracees */
		return;
	criu = 0; /* the children inherit the filter */
	if ((setuid_filter_install() ?: call_filter_install_for_listen(app)) < 0) {
		perror("cannot pass system calls to the supervisor");
		_exit(1);
	}
}
