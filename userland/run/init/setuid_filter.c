// SPDX-License-Identifier: GPL-2.0
#include "userland/run/init/setuid_filter.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "userland/lib/image/setuid_calls.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/system/fdpass.h"

#define LOAD(offset)	   BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offset)
#define ARGUMENT(index)	   LOAD(offsetof(struct seccomp_data, args) + (index) * sizeof(__u64))
#define UNLESS(test, k, n) BPF_JUMP(BPF_JMP | (test) | BPF_K, k, 0, n) /* skips `n` instructions */
#define RETURN(action)	   BPF_STMT(BPF_RET | BPF_K, action)

constexpr size_t BLOCK_LENGTH = 10;

/* Each call has one block, after which the filter continues unless the block returns. */
static void write_block(struct sock_filter *to, const struct setuid_call *call)
{
	const bool opens = call->kind == CALL_OPENS;
	const struct sock_filter next = BPF_STMT(BPF_JMP | BPF_JA, 0);
	const struct sock_filter block[BLOCK_LENGTH] = {
		LOAD(offsetof(struct seccomp_data, arch)),
		UNLESS(BPF_JEQ, call->arch, 8),
		LOAD(offsetof(struct seccomp_data, nr)),
		BPF_STMT(BPF_ALU | BPF_AND | BPF_K, ~SETUID_X32_BIT),
		UNLESS(BPF_JEQ, call->number, 5),
		call->kind == CALL_OPAQUE ? (struct sock_filter)RETURN(SECCOMP_RET_ERRNO | ENOSYS)
		: opens			  ? (struct sock_filter)ARGUMENT(call->mode - 1)
					  : next,
		opens ? (struct sock_filter)UNLESS(BPF_JSET, O_CREAT | (O_TMPFILE & ~O_DIRECTORY), 3) : next,
		ARGUMENT(call->mode),
		UNLESS(BPF_JSET, S_ISUID | S_ISGID, 1),
		RETURN(call->kind < CALL_CREATES ? SECCOMP_RET_USER_NOTIF : SECCOMP_RET_ERRNO | EPERM),
	};

	memcpy(to, block, sizeof(block));
}

static int load_filter(void)
{
	struct sock_filter code[ARRAY_SIZE(setuid_calls) * BLOCK_LENGTH + 1];

	for (size_t i = 0; i < ARRAY_SIZE(setuid_calls); i++)
		write_block(code + i * BLOCK_LENGTH, &setuid_calls[i]);
	code[ARRAY_SIZE(code) - 1] = (struct sock_filter)RETURN(SECCOMP_RET_ALLOW);
	return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER,
			    &(struct sock_fprog){ARRAY_SIZE(code), code});
}

int setuid_filter_install(void)
{
	const struct sockaddr_un supervisor = {AF_UNIX, SETUID_SOCKET};
	int listener, sock;

	if (access(SETUID_SOCKET, F_OK) < 0)
		return 0;
	sock = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (connect(sock, (const struct sockaddr *)&supervisor, sizeof(supervisor)) < 0 ||
	    (listener = load_filter()) < 0 || fdpass_send(sock, "", 1, &listener, 1, 0) < 0)
		return -1;
	close(listener);
	close(sock);
	return prctl(PR_CAPBSET_DROP, CAP_SETFCAP, 0, 0, 0);
}
