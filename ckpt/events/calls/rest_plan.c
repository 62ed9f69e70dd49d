// SPDX-License-Identifier: GPL-2.0
/*
 * Decides whether a stop has cut a thread's call short, and how the thread can perform the rest; see rest.h. A call
 * may also have returned normally just as the thread stopped. Its rest then meets the same error or end of file.
 */
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <termios.h>

#include "ckpt/events/calls/rest.h"
#include "ckpt/events/tracee.h"
#include "ckpt/task/remote.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"

#define TRANSFER_MAX 0x7ffff000U /* the kernel's limit for one call */

enum form { FORM_BUFFER, FORM_VECTOR, FORM_MESSAGE, FORM_MESSAGES, FORM_COUNT, FORM_CONNECTION };

/* The last three fields are indexes of arguments. No call has its MSG_ flags or its count in the first. */
static const struct transfer {
	int number;
	enum form form;
	uint8_t events, fd, flags, count;
} transfers[] = {
	{SYS_read, FORM_BUFFER, POLLIN},
	{SYS_readv, FORM_VECTOR, POLLIN},
	{SYS_pread64, FORM_BUFFER, POLLIN},
	{SYS_preadv, FORM_VECTOR, POLLIN},
	{SYS_preadv2, FORM_VECTOR, POLLIN},
	{SYS_recvfrom, FORM_BUFFER, POLLIN, .flags = 3},
	{SYS_recvmsg, FORM_MESSAGE, POLLIN, .flags = 2},
	{SYS_recvmmsg, FORM_MESSAGES, POLLIN, .flags = 3, .count = 2},
	{SYS_write, FORM_BUFFER, POLLOUT},
	{SYS_writev, FORM_VECTOR, POLLOUT},
	{SYS_pwritev2, FORM_VECTOR, POLLOUT},
	{SYS_sendto, FORM_BUFFER, POLLOUT, .flags = 3},
	{SYS_sendmsg, FORM_MESSAGE, POLLOUT, .flags = 2},
	{SYS_sendmmsg, FORM_MESSAGES, POLLOUT, .flags = 3, .count = 2},
	{SYS_sendfile, FORM_COUNT, POLLOUT, .count = 3},
	{SYS_splice, FORM_COUNT, POLLOUT, .fd = 2, .count = 4},
	{SYS_copy_file_range, FORM_COUNT, POLLOUT, .fd = 2, .count = 4},
	{SYS_getrandom, FORM_COUNT, 0, .count = 1},
	{SYS_accept, FORM_CONNECTION, POLLIN},
	{SYS_accept4, FORM_CONNECTION, POLLIN},
	{SYS_connect, FORM_CONNECTION, POLLOUT},
};

struct examined {
	const struct transfer *is;
	pid_t tid;
	unsigned long args[6];
	bool has_address, has_control;
	int file; /* a duplicate of the descriptor for which the call waits */
	struct stat st;
};

static const struct transfer *find_transfer(int number)
{
	for (size_t i = 0; i < ARRAY_SIZE(transfers); i++)
		if (transfers[i].number == number)
			return &transfers[i];
	return nullptr;
}

bool rest_is_transfer(int number)
{
	return find_transfer(number);
}

/* ---- the arguments ---- */

static uint32_t vector_bytes(pid_t tid, uint64_t vector, size_t n)
{
	struct iovec buffers[IOV_MAX];
	uint64_t total = 0;

	if (n > IOV_MAX || !tracee_read(tid, vector, buffers, n * sizeof(*buffers)))
		return 0;
	for (size_t i = 0; i < n; i++)
		total += MIN(buffers[i].iov_len, TRANSFER_MAX);
	return (uint32_t)MIN(total, TRANSFER_MAX);
}

static void read_arguments(struct examined *e, struct rest_plan *p)
{
	const enum form form = e->is->form;
	struct msghdr m = {.msg_iov = (void *)e->args[1], .msg_iovlen = e->args[2]};

	if ((form == FORM_MESSAGE || form == FORM_MESSAGES) &&
	    !tracee_read(e->tid, e->args[1], &m, sizeof(m)))
		return;
	e->has_address = form == FORM_BUFFER ? e->is->flags && e->args[4] : m.msg_name != nullptr;
	e->has_control = m.msg_control;
	if (form == FORM_VECTOR || form == FORM_MESSAGE) {
		p->vector = (uintptr_t)m.msg_iov;
		p->buffers = (uint32_t)m.msg_iovlen;
		p->total = vector_bytes(e->tid, p->vector, p->buffers);
	} else if (form == FORM_MESSAGES) {
		p->total = MIN((uint32_t)e->args[2], e->is->events == POLLOUT ? IOV_MAX : INT_MAX);
	} else {
		p->total = form == FORM_CONNECTION ? 1
						   : (uint32_t)MIN(e->args[e->is->count ?: 2], TRANSFER_MAX);
	}
	p->enough = p->total;
}

/* sendmmsg() also counts a message of which it has sent only a part. */
static bool is_complete(const struct examined *e, const struct rest_plan *p)
{
	struct mmsghdr last;

	if (p->progress < p->total)
		return false;
	return e->is->number != SYS_sendmmsg ||
	       !tracee_read(e->tid, e->args[1] + (p->progress - 1) * sizeof(last), &last, sizeof(last)) ||
	       last.msg_len >= vector_bytes(e->tid, (uintptr_t)last.msg_hdr.msg_iov, last.msg_hdr.msg_iovlen);
}

/* ---- the file ---- */

static bool open_file(struct examined *e, int fd)
{
	close_fd(&e->file);
	e->file = tracee_duplicate_fd(e->tid, fd);
	return e->file >= 0 && fstat(e->file, &e->st) == 0;
}

static int option(const struct examined *e, int name)
{
	int value = 0;

	getsockopt(e->file, SOL_SOCKET, name, &value, &(socklen_t){sizeof(value)});
	return value;
}

static int events_now(const struct examined *e)
{
	struct pollfd now = {e->file, POLLRDHUP | POLLPRI};

	poll(&now, 1, 0);
	return now.revents;
}

static int64_t socket_timeout_ns(const struct examined *e, int events)
{
	struct timeval t = {0};

	getsockopt(e->file, SOL_SOCKET, events == POLLIN ? SO_RCVTIMEO : SO_SNDTIMEO, &t,
		   &(socklen_t){sizeof(t)});
	return t.tv_sec >= INT64_MAX / NS_PER_S ? 0 : t.tv_sec * NS_PER_S + t.tv_usec * 1000;
}

/* ---- transfers that have begun ---- */

/* /dev/zero, /dev/full, /dev/random and /dev/urandom fill the whole buffer. */
static bool is_endless(dev_t device)
{
	return major(device) == 1 && (minor(device) == 5 || (minor(device) >= 7 && minor(device) <= 9));
}

/* The master reports the mode of the other side, but is itself always raw. */
static bool read_raw_mode(const struct examined *e, struct rest_plan *p, struct termios *mode)
{
	if (e->st.st_rdev == makedev(5, 2) || tcgetattr(e->file, mode) < 0 || mode->c_lflag & ICANON)
		return false;
	p->timeout_ns = mode->c_cc[VTIME] * NS_PER_S / 10;
	p->options = p->timeout_ns ? REST_TIMED | REST_RENEWS : 0;
	return true;
}

static bool terminal_wants_more(const struct examined *e, struct rest_plan *p)
{
	struct termios mode;

	if (!read_raw_mode(e, p, &mode))
		return false;
	p->total = p->enough = MIN(p->total, mode.c_cc[VMIN]);
	return p->progress < p->enough;
}

/* With VMIN, the timeout begins only at the first byte. */
static bool terminal_has_timeout(const struct examined *e, struct rest_plan *p)
{
	struct termios mode;

	return read_raw_mode(e, p, &mode) && !mode.c_cc[VMIN] && p->timeout_ns;
}

/*
 * The kernel has overwritten the size of the control buffer, so the rest could not receive descriptors. A program that
 * expects those must accept a short count anyway, because each descriptor ends the call.
 */
static bool receive_wants_more(const struct examined *e, struct rest_plan *p)
{
	if (!S_ISSOCK(e->st.st_mode))
		return S_ISCHR(e->st.st_mode) && (is_endless(e->st.st_rdev) || terminal_wants_more(e, p));
	if (option(e, SO_TYPE) != SOCK_STREAM || (e->has_control && option(e, SO_DOMAIN) == AF_UNIX))
		return false;
	if (!(p->flags & MSG_WAITALL))
		p->enough = MIN(p->total, (uint32_t)MAX(option(e, SO_RCVLOWAT), 1));
	return p->progress < p->enough;
}

/* recvmmsg() leaves its interruption as the socket's error, with which the next call would fail. */
static bool was_receiving_messages(const struct examined *e, const struct rest_plan *p)
{
	struct timespec left;
	int error;

	if (p->flags & MSG_WAITFORONE ||
	    (e->args[4] && tracee_read(e->tid, e->args[4], &left, sizeof(left)) && !left.tv_sec &&
	     !left.tv_nsec))
		return false;
	error = option(e, SO_ERROR);
	return !error || error == EINTR || error == ERESTARTSYS;
}

/* splice() ends once it has emptied its pipe. */
static bool pipe_has_more(const struct examined *e, struct rest_plan *p)
{
	_close_ int pipe = tracee_duplicate_fd(e->tid, (int)e->args[0]);
	int unread = 0;

	p->flags = SPLICE_F_NONBLOCK;
	return ioctl(pipe, FIONREAD, &unread) == 0 && unread;
}

static enum rest_kind kind_after_progress(const struct examined *e, struct rest_plan *p)
{
	const mode_t mode = e->st.st_mode;

	/* Another send would only raise SIGPIPE. */
	if (S_ISSOCK(mode) && p->events == POLLOUT && events_now(e) & POLLHUP)
		return REST_NONE;
	if (e->is->form == FORM_MESSAGES)
		return p->events == POLLOUT || was_receiving_messages(e, p) ? REST_MESSAGES : REST_NONE;
	/* These calls return as soon as they have put anything into a pipe. */
	if (e->is->form == FORM_COUNT)
		return !S_ISFIFO(mode) && (p->number != SYS_splice || pipe_has_more(e, p)) ? REST_COUNT
											   : REST_NONE;
	if (p->events == POLLIN)
		return receive_wants_more(e, p) ? REST_BYTES : REST_NONE;
	return S_ISFIFO(mode) || S_ISSOCK(mode) || (S_ISCHR(mode) && isatty(e->file)) ? REST_BYTES
										      : REST_NONE;
}

/* ---- socket calls that have only waited ---- */

static enum rest_kind kind_before_progress(const struct examined *e, struct rest_plan *p)
{
	const bool is_stream = option(e, SO_TYPE) == SOCK_STREAM;

	if (p->number == SYS_connect ||
	    (p->events == POLLOUT && e->has_address && !is_stream && option(e, SO_DOMAIN) == AF_UNIX))
		return REST_SOCKET_TIMEOUT;
	if (!is_stream || e->is->form > FORM_MESSAGE || e->has_address || e->has_control ||
	    p->flags & MSG_PEEK)
		return REST_READINESS;
	/* Only the program's own recvmsg() returns the flags of the message. */
	if (p->events == POLLIN && receive_wants_more(e, p) && p->enough == 1)
		return REST_READINESS;
	return REST_BYTES;
}

/* ---- the plan ---- */

/* The continuer needs only to know whether it may use ppoll(). The other choices are for the injected code. */
static void choose_calls(const struct examined *e, struct rest_plan *p)
{
	const int on_socket = p->events == POLLIN ? SYS_recvmsg : SYS_sendmsg;

	if (p->kind == REST_SOCKET_TIMEOUT) {
		if (!seccomp_always_allows(e->tid, SYS_setsockopt))
			p->kind = REST_WAIT;
		return;
	}
	/* Without VTIME, ppoll() would wait until a terminal has all of VMIN again. */
	if (S_ISCHR(e->st.st_mode) && p->events == POLLIN && !p->timeout_ns)
		return;
	/* An entry in the error queue would end each ppoll() at once. */
	if ((events_now(e) & (POLLERR | POLLHUP)) != POLLERR && seccomp_always_allows(e->tid, SYS_ppoll))
		p->options |= REST_POLLS;
	else if (!p->progress)
		p->kind = REST_WAIT;
	if (p->number == SYS_sendmmsg) {
		p->number = SYS_sendmsg;
		if (option(e, SO_TYPE) == SOCK_STREAM && !seccomp_always_allows(e->tid, SYS_sendmsg))
			p->kind = REST_NONE;
	} else if (p->kind == REST_BYTES && p->options & REST_ON_SOCKET && p->options & REST_POLLS &&
		   seccomp_always_allows(e->tid, on_socket)) {
		p->number = on_socket;
		p->options |= REST_NONBLOCKING;
	}
}

static void plan_for_file(struct examined *e, struct rest_plan *p)
{
	if (!open_file(e, p->fd))
		return;
	if ((p->number == SYS_splice || p->number == SYS_sendfile) && !p->progress &&
	    !S_ISSOCK(e->st.st_mode)) {
		p->events = POLLIN;
		if (!open_file(e, p->fd = (int)e->args[p->number == SYS_sendfile]))
			return;
	}
	if (fcntl(e->file, F_GETFL) & O_NONBLOCK)
		return;
	if (S_ISSOCK(e->st.st_mode)) {
		p->timeout_ns = socket_timeout_ns(e, p->events);
		p->options = REST_ON_SOCKET | (p->timeout_ns ? REST_TIMED : 0) |
			     (option(e, SO_DOMAIN) == AF_UNIX ? 0 : REST_ON_INET);
		if (e->is->form > FORM_MESSAGE || (p->events == POLLOUT && !(p->options & REST_ON_INET)))
			p->options |= REST_RENEWS;
	}
	if (p->progress)
		p->kind = kind_after_progress(e, p);
	else if (p->timeout_ns)
		p->kind = kind_before_progress(e, p);
	if (p->kind)
		choose_calls(e, p);
	else if (!p->progress && p->number == SYS_recvmmsg && e->args[4])
		p->kind = REST_WAIT; /* its timeout argument would start again */
	else if (!p->progress && S_ISCHR(e->st.st_mode) && p->events == POLLIN && terminal_has_timeout(e, p))
		p->kind = REST_WAIT;
}

/* A peek has taken nothing, so it can be repeated. Only TCP waits for more, and only up to its end or urgent data. */
static void plan_repeated_peek(const struct examined *e, struct call_rest *rest)
{
	struct rest_plan *p = &rest->plan;
	const bool waits = p->options & REST_ON_INET && !(events_now(e) & (POLLRDHUP | POLLPRI));

	p->kind = waits && p->timeout_ns ? REST_WAIT : REST_NONE;
	if (waits && !p->timeout_ns) {
		rest->call.method = RESUME_REPEAT;
		rest->call.result = -ERESTARTNOHAND;
	}
}

void rest_plan_transfer(struct call_rest *rest, const struct user_regs_struct *regs)
{
	struct examined e = {find_transfer(rest->call.number), rest->call.tid, REG_ARGS(regs), .file = -1};
	struct rest_plan *p = &rest->plan;

	*p = (struct rest_plan){.events = e.is->events,
				.argument = e.is->count,
				.fd = (int)e.args[e.is->fd],
				.number = e.is->number,
				.flags = e.is->flags ? (int)e.args[e.is->flags] & ~MSG_FASTOPEN : 0,
				.progress = (uint32_t)MAX(rest->call.result, 0)};
	if (p->flags & (p->events == POLLIN ? MSG_DONTWAIT | MSG_OOB | MSG_ERRQUEUE : MSG_DONTWAIT) ||
	    (p->progress && e.is->form == FORM_CONNECTION))
		return;
	/* With an offset, the file is neither a pipe nor a socket. */
	if ((p->number == SYS_preadv2 || p->number == SYS_pwritev2) &&
	    (e.args[3] != -1UL || e.args[5] & RWF_NOWAIT))
		return;
	read_arguments(&e, p);
	if (is_complete(&e, p))
		return;
	if (p->number == SYS_getrandom)
		p->kind = REST_COUNT;
	else
		plan_for_file(&e, p);
	if (p->kind == REST_BYTES && p->flags & MSG_PEEK)
		plan_repeated_peek(&e, rest);
	close_fd(&e.file);
}

void rest_plan_timeout(struct call_rest *rest, struct user_regs_struct *regs)
{
	const unsigned long long *timeout = blocked_syscall_get_timeout_register(rest->call.number, regs);

	rest->plan.kind = REST_ARGUMENT;
	rest->plan.options = REST_TIMED;
	rest->plan.argument = timeout == &REG_ARG3(regs) ? 2 : timeout == &REG_ARG4(regs) ? 3 : 4;
}

void rest_plan_events(struct call_rest *rest, const struct user_regs_struct *regs)
{
	if (rest->call.result < (long long)REG_ARG2(regs))
		rest->plan = (struct rest_plan){REST_EVENTS, REG_ARG5(regs) ? REST_TIMED : 0,
						.progress = (uint32_t)rest->call.result};
}
