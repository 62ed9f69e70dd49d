/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The seccomp filter that passes calls to the supervisor (run/app/setup/passed_calls.h): listen(), and in an image also those of
 * setuid_calls.h. Linux allows a process only one such filter. The functions are inline because ssi-init and the library in CRIU do
 * not link ssi.a.
 */
#ifndef SSI_IMAGE_CALL_FILTER_H
#define SSI_IMAGE_CALL_FILTER_H

#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "userland/lib/image/setuid_calls.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/system/fdpass.h"

#define LOAD(offset)	   BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offset)
#define ARGUMENT(index)	   LOAD(offsetof(struct seccomp_data, args) + (index) * sizeof(__u64))
#define UNLESS(test, k, n) BPF_JUMP(BPF_JMP | (test) | BPF_K, k, 0, n) /* skips `n` instructions */
#define RETURN(action)	   BPF_STMT(BPF_RET | BPF_K, action)

/* The directory below /run/netssi with the sockets that receive the listener of a filter without the setuid calls. */
#define LISTEN_SOCKETS "/listen"

/* As a third argument, this value lets listen() pass. The ports of a restore are already claimed. */
constexpr unsigned int LISTEN_UNASKED = 0x9c5e71d3;

constexpr size_t LISTEN_BLOCK_LENGTH = 7;
constexpr size_t SETUID_BLOCK_LENGTH = 10;
constexpr size_t CALL_FILTER_MAX = LISTEN_BLOCK_LENGTH + ARRAY_SIZE(setuid_calls) * SETUID_BLOCK_LENGTH + 1;

static inline bool call_is_listen(const struct seccomp_data *call)
{
	return call->arch == setuid_calls->arch && call->nr == SYS_listen;
}

static inline int listen_unasked(int sock, int backlog)
{
	return (int)syscall(SYS_listen, sock, backlog, LISTEN_UNASKED);
}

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

/* Returns the number of instructions. */
static inline unsigned short call_filter_write(struct sock_filter code[CALL_FILTER_MAX], bool has_setuid)
{
	const struct sock_filter listens[LISTEN_BLOCK_LENGTH] = {
		LOAD(offsetof(struct seccomp_data, arch)),
		UNLESS(BPF_JEQ, setuid_calls->arch, 5),
		LOAD(offsetof(struct seccomp_data, nr)),
		UNLESS(BPF_JEQ, SYS_listen, 3),
		ARGUMENT(2),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, LISTEN_UNASKED, 1, 0),
		RETURN(SECCOMP_RET_USER_NOTIF),
	};
	unsigned short n = LISTEN_BLOCK_LENGTH;

	memcpy(code, listens, sizeof(listens));
	for (size_t i = 0; has_setuid && i < ARRAY_SIZE(setuid_calls); i++, n += SETUID_BLOCK_LENGTH)
		setuid_filter_write_block(code + n, &setuid_calls[i]);
	code[n] = (struct sock_filter)RETURN(SECCOMP_RET_ALLOW);
	return n + 1;
}

/*
 * Installs the filter, and sends its listener to the supervisor. Returns 1, 0 with errno if nothing has changed, or -1 with errno,
 * after which the process must exit. The plain system calls bypass the hooks in CRIU.
 * Linux never fails these calls with EINTR, so no signal handler interrupts one that the supervisor has received.
 */
static inline int call_filter_install(const struct sockaddr_un *supervisor, bool has_setuid)
{
	struct msghdr message = {.msg_iov = &(struct iovec){&(char){0}, 1}, .msg_iovlen = 1};
	struct sock_filter code[CALL_FILTER_MAX];
	const struct sock_fprog filter = {call_filter_write(code, has_setuid), code};
	const int sock = socket(AF_UNIX, SOCK_DGRAM, 0);
	FDPASS_BUFFER(control, 1);
	int listener = -1, result = 0;

	if (syscall(SYS_connect, sock, supervisor, sizeof(*supervisor)) == 0)
		listener = (int)syscall(
			SYS_seccomp, SECCOMP_SET_MODE_FILTER,
			SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, &filter);
	if (listener >= 0) {
		fdpass_put(&message, control.buf, &listener, 1);
		result = syscall(SYS_sendmsg, sock, &message, 0) < 0 ? -1 : 1;
		close(listener);
	}
	close(sock);
	return result;
}

/* Installs the whole filter if the image needs it. Call it outside the root. Returns 1 if it was installed, 0, or -1 with errno. */
static inline int setuid_filter_install(void)
{
	if (access(SETUID_SOCKET, F_OK) < 0)
		return 0;
	return call_filter_install(&(struct sockaddr_un){AF_UNIX, SETUID_SOCKET}, true) ?: -1;
}

/* Installs the filter for listen() alone if the application's supervisor has a socket for that. Returns as call_filter_install(). */
static inline int call_filter_install_for_listen(const char *app)
{
	struct sockaddr_un supervisor = {AF_UNIX};

	snprintf(supervisor.sun_path, sizeof(supervisor.sun_path), SANDBOX_NODE_RUN_DIR LISTEN_SOCKETS "/%s",
		 app);
	return call_filter_install(&supervisor, false);
}

#endif
