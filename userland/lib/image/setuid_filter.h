/* SPDX-License-Identifier: GPL-2.0 */
/* The filter of setuid_calls.h. The functions are inline because ssi-init and the library in CRIU do not link ssi.a. */
#ifndef SSI_IMAGE_SETUID_FILTER_H
#define SSI_IMAGE_SETUID_FILTER_H

#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "userland/lib/image/setuid_calls.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/system/fdpass.h"

#define LOAD(offset)	   BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offset)
#define ARGUMENT(index)	   LOAD(offsetof(struct seccomp_data, args) + (index) * sizeof(__u64))
#define UNLESS(test, k, n) BPF_JUMP(BPF_JMP | (test) | BPF_K, k, 0, n) /* skips `n` instructions */
#define RETURN(action)	   BPF_STMT(BPF_RET | BPF_K, action)

constexpr size_t SETUID_BLOCK_LENGTH = 10;
constexpr long SETUID_FILTER_LENGTH = ARRAY_SIZE(setuid_calls) * SETUID_BLOCK_LENGTH + 1;

/* Each call has one block, after which the filter continues unless the block returns. */
static inline void setuid_filter_write_block(struct sock_filter *to, const struct setuid_call *call)
{
	const bool opens = call->kind == CALL_OPENS;
	const struct sock_filter next = BPF_STMT(BPF_JMP | BPF_JA, 0);
	const struct sock_filter block[SETUID_BLOCK_LENGTH] = {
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

static inline void setuid_filter_write(struct sock_filter code[SETUID_FILTER_LENGTH])
{
	for (size_t i = 0; i < ARRAY_SIZE(setuid_calls); i++)
		setuid_filter_write_block(code + i * SETUID_BLOCK_LENGTH, &setuid_calls[i]);
	code[SETUID_FILTER_LENGTH - 1] = (struct sock_filter)RETURN(SECCOMP_RET_ALLOW);
}

/*
 * Installs the filter if the supervisor has its socket. Call it outside the root. Returns 1 if it was installed, 0, or -1 with
 * errno, after which the process must exit. The plain system calls bypass the hooks in CRIU.
 */
static inline int setuid_filter_install(void)
{
	struct sockaddr_un supervisor = {AF_UNIX, SETUID_SOCKET};
	struct msghdr message = {.msg_name = &supervisor,
				 .msg_namelen = sizeof(supervisor),
				 .msg_iov = &(struct iovec){&(char){0}, 1},
				 .msg_iovlen = 1};
	struct sock_filter code[SETUID_FILTER_LENGTH];
	FDPASS_BUFFER(control, 1);
	int listener, sock;

	if (access(SETUID_SOCKET, F_OK) < 0)
		return 0;
	setuid_filter_write(code);
	listener = (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER,
				&(struct sock_fprog){SETUID_FILTER_LENGTH, code});
	fdpass_put(&message, control.buf, &listener, 1);
	if (listener < 0 || (sock = socket(AF_UNIX, SOCK_DGRAM, 0)) < 0 ||
	    syscall(SYS_sendmsg, sock, &message, 0) < 0)
		return -1;
	close(listener);
	close(sock);
	return 1;
}

#endif
