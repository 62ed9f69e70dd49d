// SPDX-License-Identifier: GPL-2.0
/*
 * Blocks one thread in each kind of system call, and prints "blocked". After SIGUSR1, the other ends let the calls
 * finish, and each result is printed. No call is repeated after a short count or EINTR, so the output shows any
 * difference that a freeze has made. Until then, some peers transfer a little now and then.
 */
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <linux/filter.h>
#include <linux/futex.h>
#include <linux/seccomp.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <pty.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/sem.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define SIZE	  400000
#define PART	  (SIZE / 4)
#define LOW_MARK  3000
#define TIMEOUT_S 2
#define WORKERS	  4
#define COUNT(a)  (sizeof(a) / sizeof((a)[0]))

#define must(condition) ((condition) ? (void)0 : (perror(#condition), exit(1)))

enum channel { NONE, PIPE, UNIX, TCP, DATAGRAM, REFUSED_UDP, TERMINAL, UNIX_LISTENER, TCP_LISTENER };

enum peer {
	SILENT,	   /* the call must end at its timeout */
	READS,	   /* and checks the bytes */
	WRITES,	   /* as many bytes as the call wants */
	SIGNALS,   /* the handler has SA_RESTART */
	CLOSES,	   /* its end */
	RESETS,	   /* the connection */
	CANCELS,   /* the thread, which must run its cleanup */
	IGNORED,   /* sends a signal that has no handler, and the call must end at its timeout */
	TRICKLES,  /* bytes, more often than the timeout, which must expire nevertheless */
	CONNECTED, /* and has filled the backlog */
};

struct test {
	const char *name;
	long (*call)(struct test *t);
	enum channel channel;
	enum peer peer;
	int timeout_s;
	size_t bytes; /* that the peer transfers; SIZE by default */
	int fd, other;
	pthread_t thread, peer_thread;
	atomic_int tid;
	long result;
	double seconds;
	const char *fault;
	char *received;
};

static char data[SIZE];
static atomic_bool is_released;
static const struct timespec timeout = {TIMEOUT_S};

static double now(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* The kernel preserves the arguments' registers, and code with an inline system call relies on that. */
static long raw(struct test *t, long number, const long a[6])
{
#ifdef __x86_64__
	register long r10 __asm__("r10") = a[3], r8 __asm__("r8") = a[4], r9 __asm__("r9") = a[5];
	long di = a[0], si = a[1], dx = a[2];
	double vector = 1.5;

	__asm__ volatile("syscall"
			 : "+a"(number), "+D"(di), "+S"(si), "+d"(dx), "+r"(r10), "+r"(r8), "+r"(r9),
			   "+x"(vector)
			 :
			 : "rcx", "r11", "memory");
	if (di != a[0] || si != a[1] || dx != a[2] || r10 != a[3] || r8 != a[4] || r9 != a[5] ||
	    vector != 1.5)
		t->fault = "changed registers";
	return number;
#else
	number = syscall(number, a[0], a[1], a[2], a[3], a[4], a[5]);
	return number < 0 ? -errno : number;
#endif
}

#define SYS(name, ...) raw(t, SYS_##name, (const long[6]){__VA_ARGS__})
#define AT(...)	       ((long)&(__VA_ARGS__))
#define CALL(name)     static long call_##name(struct test *t)

/* ---- transfers ---- */

static long with_vector(struct test *t, long number, char *buffer, int flags)
{
	const struct iovec wanted[] = {{buffer, 7},
				       {buffer + 7, 0},
				       {buffer + 7, 3 * PART - 7},
				       {buffer + 3 * PART, PART},
				       {buffer, 0}};
	struct iovec vector[COUNT(wanted)];
	struct msghdr message = {.msg_iov = memcpy(vector, wanted, sizeof(wanted)),
				 .msg_iovlen = COUNT(wanted)};
	const long result = number == SYS_writev ? SYS(writev, t->fd, AT(vector), COUNT(vector))
						 : raw(t, number, (const long[6]){t->fd, AT(message), flags});

	if (memcmp(vector, wanted, sizeof(wanted)) || message.msg_iov != vector ||
	    message.msg_iovlen != COUNT(wanted))
		t->fault = "changed vector";
	return result;
}

/* Returns the sum of the messages' lengths. */
static long with_messages(struct test *t, long number, char *buffer, size_t each)
{
	struct mmsghdr messages[4] = {0};
	struct iovec vector[COUNT(messages)];
	long n, sum = 0;

	for (size_t i = 0; i < COUNT(messages); i++) {
		vector[i] = (struct iovec){buffer + i * each, each};
		messages[i].msg_hdr = (struct msghdr){.msg_iov = &vector[i], .msg_iovlen = 1};
	}
	n = raw(t, number, (const long[6]){t->fd, AT(messages), COUNT(messages)});
	for (long i = 0; i < n; i++)
		sum += messages[i].msg_len;
	if (recv(t->fd, &(char){0}, 1, MSG_DONTWAIT) >= 0 || errno != EAGAIN)
		t->fault = "error left in the socket";
	return n < 0 ? n : sum;
}

CALL(write)
{
	return SYS(write, t->fd, AT(data), SIZE);
}

/* The filter kills the process for calls that could help to continue another. */
static void add_filter(void)
{
	struct sock_filter code[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
				     BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_ppoll, 2, 0),
				     BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_sendmsg, 1, 0),
				     BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
				     BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS)};

	must(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){COUNT(code), code}) == 0);
}

CALL(filtered_write)
{
	add_filter();
	return call_write(t);
}

static void note_cleanup(struct test **t)
{
	(*t)->fault = NULL;
	(*t)->tid = -1;
}

/* Before version 2.41, glibc cancels every blocked call in this way. */
CALL(cancelled_write)
{
	struct test *cleaned __attribute__((cleanup(note_cleanup))) = t;

	t->fault = "no cleanup";
	pthread_setcanceltype(PTHREAD_CANCEL_ASYNCHRONOUS, NULL);
	return write(t->fd, data, SIZE);
}

/* The peer reads the last byte in line too. */
CALL(urgent_send)
{
	must(setsockopt(t->other, SOL_SOCKET, SO_OOBINLINE, &(int){1}, sizeof(int)) == 0);
	return SYS(sendto, t->fd, AT(data), SIZE, MSG_OOB);
}

CALL(writev)
{
	return with_vector(t, SYS_writev, data, 0);
}

CALL(send)
{
	return SYS(sendto, t->fd, AT(data), SIZE);
}

CALL(sendmsg)
{
	return with_vector(t, SYS_sendmsg, data, 0);
}

CALL(sendmmsg)
{
	return with_messages(t, SYS_sendmmsg, data, t->bytes / 4);
}

CALL(sendfile)
{
	const int file = memfd_create("data", 0);
	off_t offset = 0;
	long result;

	must(write(file, data, SIZE) == SIZE);
	result = SYS(sendfile, t->fd, file, AT(offset), SIZE);
	if (offset != result)
		t->fault = "wrong offset";
	return result;
}

CALL(splice)
{
	int ends[2];

	must(pipe(ends) == 0 && fcntl(ends[1], F_SETPIPE_SZ, SIZE) > 0 && write(ends[1], data, SIZE) == SIZE);
	return SYS(splice, ends[0], 0, t->fd, 0, 2 * SIZE);
}

CALL(read)
{
	return SYS(read, t->fd, (long)t->received, SIZE);
}

CALL(filtered_read)
{
	add_filter();
	return call_read(t);
}

CALL(timed_terminal)
{
	struct termios mode;

	must(tcgetattr(t->fd, &mode) == 0);
	mode.c_cc[VMIN] = 0;
	mode.c_cc[VTIME] = TIMEOUT_S * 10;
	must(tcsetattr(t->fd, TCSANOW, &mode) == 0);
	return call_read(t);
}

CALL(low_mark)
{
	must(setsockopt(t->fd, SOL_SOCKET, SO_RCVLOWAT, &(int){LOW_MARK}, sizeof(int)) == 0);
	return call_read(t);
}

CALL(recv_all)
{
	return SYS(recvfrom, t->fd, (long)t->received, SIZE, MSG_WAITALL);
}

/* The error belongs to the next call. */
CALL(recv_all_then_error)
{
	const long result = (must(write(t->other, data, 100) == 100), call_recv_all(t));

	if (call_read(t) != -ECONNRESET)
		t->fault = "lost error";
	return result;
}

CALL(short_peek)
{
	must(write(t->other, data, 100) == 100);
	return SYS(recvfrom, t->fd, (long)t->received, LOW_MARK, MSG_WAITALL | MSG_PEEK);
}

/* Linux tests this timeout only after each message. */
CALL(timed_recvmmsg)
{
	static struct mmsghdr messages[1000];

	must(setsockopt(t->fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0}, sizeof(struct timeval)) == 0);
	return SYS(recvmmsg, t->fd, AT(messages), COUNT(messages), 0, AT((struct timespec){TIMEOUT_S}));
}

CALL(peek_all)
{
	return SYS(recvfrom, t->fd, (long)t->received, LOW_MARK, MSG_WAITALL | MSG_PEEK);
}

CALL(recvmsg_all)
{
	return with_vector(t, SYS_recvmsg, t->received, MSG_WAITALL);
}

CALL(recvmmsg)
{
	return with_messages(t, SYS_recvmmsg, t->received, t->bytes / 4);
}

/* ---- waits ---- */

CALL(accept)
{
	return SYS(accept4, t->fd);
}

CALL(connect)
{
	struct sockaddr_storage address;
	socklen_t size = sizeof(address);
	struct timeval after;
	long result;

	must(getsockname(t->other, (struct sockaddr *)&address, &size) == 0);
	result = SYS(connect, t->fd, AT(address), size);
	must(getsockopt(t->fd, SOL_SOCKET, SO_SNDTIMEO, &after, &(socklen_t){sizeof(after)}) == 0);
	if (after.tv_sec != TIMEOUT_S || after.tv_usec)
		t->fault = "changed timeout";
	return result;
}

/* A restored queue needs less memory, so a part may fit in after all. */
CALL(full_send)
{
	long result;

	while (send(t->fd, data, 1000, MSG_DONTWAIT) > 0)
		;
	result = call_send(t);
	return result > 0 && result < SIZE ? -EAGAIN : result;
}

static void *send_too(void *arg)
{
	struct test *t = arg;
	struct sockaddr_un address;
	socklen_t size = sizeof(address);

	must(getsockname(t->other, (struct sockaddr *)&address, &size) == 0);
	while (sendto(t->fd, data, 1, MSG_DONTWAIT, (struct sockaddr *)&address, size) > 0)
		;
	return (void *)SYS(sendto, t->fd, AT(data), 1, 0, AT(address), size);
}

/* Two threads wait on one socket, the second with a later deadline. */
CALL(shared_send)
{
	const struct timeval limit = {TIMEOUT_S};
	struct timeval after;
	pthread_t first;
	double start;
	long result;

	t->other = socket(AF_UNIX, SOCK_DGRAM, 0);
	must(bind(t->other, &(struct sockaddr){AF_UNIX}, sizeof(sa_family_t)) == 0);
	t->fd = socket(AF_UNIX, SOCK_DGRAM, 0);
	must(setsockopt(t->fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit)) == 0);
	must(pthread_create(&first, NULL, send_too, t) == 0);
	usleep(TIMEOUT_S * 700000);
	do { /* a restored queue may have room */
		start = now();
		result = (long)send_too(t);
	} while (result > 0);
	pthread_join(first, NULL);
	must(getsockopt(t->fd, SOL_SOCKET, SO_SNDTIMEO, &after, &(socklen_t){sizeof(after)}) == 0);
	if (after.tv_sec != TIMEOUT_S || after.tv_usec || now() - start < TIMEOUT_S - 0.01)
		t->fault = "changed timeout";
	return result;
}

CALL(epoll_pwait)
{
	return SYS(epoll_pwait, epoll_create1(0), (long)t->received, 1, t->timeout_s * 1000 ?: 3600000,
		   AT((uint64_t){1 << (SIGUSR1 - 1)}), 8);
}

CALL(epoll_pwait2)
{
	return SYS(epoll_pwait2, epoll_create1(0), (long)t->received, 1, AT(timeout));
}

CALL(libc_epoll_wait)
{
	return epoll_wait(epoll_create1(0), (void *)t->received, 1, TIMEOUT_S * 1000);
}

CALL(semtimedop)
{
	const int id = semget(IPC_PRIVATE, 1, 0600);
	const long result = SYS(semtimedop, id, AT((struct sembuf){.sem_op = -1}), 1, AT(timeout));

	semctl(id, 0, IPC_RMID);
	return result;
}

CALL(sigtimedwait)
{
	return SYS(rt_sigtimedwait, AT((uint64_t){0}), 0, AT(timeout), 8);
}

static long await_aio(struct test *t, long number)
{
	aio_context_t context = 0;

	must(SYS(io_setup, 128, AT(context)) == 0);
	return raw(t, number, (const long[6]){(long)context, 1, 1, (long)t->received, AT(timeout)});
}

CALL(io_getevents)
{
	return await_aio(t, SYS_io_getevents);
}

/* One of the two events is there. */
CALL(some_events)
{
	const struct iocb request = {.aio_lio_opcode = IOCB_CMD_PWRITE,
				     .aio_fildes = (__u32)memfd_create("events", 0),
				     .aio_buf = (__u64)data,
				     .aio_nbytes = 1};
	aio_context_t context = 0;

	must(SYS(io_setup, 128, AT(context)) == 0);
	must(SYS(io_submit, (long)context, 1, AT((const struct iocb *){&request})) == 1);
	return SYS(io_getevents, (long)context, 2, 2, (long)t->received, AT(timeout));
}

CALL(io_pgetevents)
{
	return await_aio(t, SYS_io_pgetevents);
}

CALL(nanosleep)
{
	return SYS(nanosleep, AT(timeout));
}

CALL(cpu_sleep)
{
	return SYS(clock_nanosleep, CLOCK_PROCESS_CPUTIME_ID, 0, AT((struct timespec){3600}));
}

CALL(futex)
{
	return SYS(futex, AT((int){0}), FUTEX_WAIT, 0, AT(timeout));
}

CALL(poll)
{
	return poll(NULL, 0, TIMEOUT_S * 1000);
}

CALL(pselect)
{
	return SYS(pselect6, 0, 0, 0, 0, AT((struct timespec){TIMEOUT_S}));
}

#define TEST(call, channel, peer, ...) {#call " " #channel " " #peer, call_##call, channel, peer, __VA_ARGS__}

static struct test tests[] = {
	TEST(write, PIPE, READS),
	TEST(write, UNIX, READS),
	TEST(write, TCP, READS, 3600),
	TEST(write, TERMINAL, READS),
	TEST(write, PIPE, SIGNALS),
	TEST(write, PIPE, CLOSES),
	TEST(cancelled_write, PIPE, CANCELS),
	TEST(urgent_send, UNIX, READS),
	TEST(write, UNIX, SILENT, TIMEOUT_S),
	TEST(filtered_write, UNIX, READS),
	TEST(writev, PIPE, READS),
	TEST(writev, TCP, READS),
	TEST(send, TCP, READS),
	TEST(send, UNIX, SIGNALS),
	TEST(send, UNIX, CLOSES),
	TEST(sendmsg, UNIX, READS),
	TEST(sendmmsg, UNIX, READS),
	TEST(sendmmsg, TCP, READS),
	TEST(sendfile, TCP, READS),
	TEST(splice, UNIX, READS),
	TEST(recv_all, TCP, WRITES),
	TEST(recv_all, UNIX, WRITES, 3600),
	TEST(recv_all, UNIX, TRICKLES, TIMEOUT_S),
	TEST(recv_all_then_error, TCP, RESETS),
	TEST(timed_recvmmsg, DATAGRAM, TRICKLES, TIMEOUT_S),
	TEST(short_peek, TCP, SILENT, TIMEOUT_S),
	TEST(recvmsg_all, UNIX, WRITES),
	TEST(peek_all, TCP, WRITES, 0, LOW_MARK),
	TEST(low_mark, UNIX, WRITES, 0, LOW_MARK),
	TEST(recvmmsg, DATAGRAM, WRITES, 0, 400),
	TEST(read, TERMINAL, WRITES, 0, 200),
	TEST(timed_terminal, TERMINAL, SILENT, TIMEOUT_S),
	TEST(read, UNIX, WRITES, 3600, 1),
	TEST(read, UNIX, SIGNALS, 3600),
	TEST(read, TCP, SILENT, TIMEOUT_S),
	TEST(read, DATAGRAM, SILENT, TIMEOUT_S),
	TEST(read, REFUSED_UDP, SILENT, TIMEOUT_S),
	TEST(read, UNIX, IGNORED, TIMEOUT_S),
	TEST(filtered_read, UNIX, SILENT, TIMEOUT_S),
	TEST(shared_send, NONE, SILENT, TIMEOUT_S),
	TEST(full_send, UNIX, SILENT, TIMEOUT_S),
	TEST(accept, TCP_LISTENER, SILENT, TIMEOUT_S),
	TEST(connect, UNIX_LISTENER, CONNECTED, TIMEOUT_S),
	TEST(epoll_pwait, NONE, SILENT, TIMEOUT_S),
	TEST(epoll_pwait, NONE, SIGNALS),
	TEST(epoll_pwait2, NONE, SILENT, TIMEOUT_S),
	TEST(libc_epoll_wait, NONE, SILENT, TIMEOUT_S),
	TEST(semtimedop, NONE, SILENT, TIMEOUT_S),
	TEST(sigtimedwait, NONE, SILENT, TIMEOUT_S),
	TEST(io_getevents, NONE, SILENT, TIMEOUT_S),
	TEST(some_events, NONE, SILENT, TIMEOUT_S),
	TEST(io_pgetevents, NONE, SILENT, TIMEOUT_S),
	TEST(nanosleep, NONE, SILENT, TIMEOUT_S),
	TEST(cpu_sleep, NONE, SIGNALS),
	TEST(futex, NONE, SILENT, TIMEOUT_S),
	TEST(poll, NONE, SILENT, TIMEOUT_S),
	TEST(pselect, NONE, SILENT, TIMEOUT_S),
};

/* ---- the channels ---- */

static int new_socket(int family)
{
	const int fd = socket(family, SOCK_STREAM, 0);

	must(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &(int){32768}, sizeof(int)) == 0);
	return fd;
}

static int new_listener(int family)
{
	const struct sockaddr_in any = {(sa_family_t)family, 0, {htonl(INADDR_LOOPBACK)}};
	const int fd = new_socket(family);

	must(bind(fd, (const void *)&any, family == AF_UNIX ? sizeof(sa_family_t) : sizeof(any)) == 0);
	must(listen(fd, 0) == 0);
	return fd;
}

static int connect_to(int listener)
{
	struct sockaddr_storage address;
	socklen_t size = sizeof(address);
	int fd;

	must(getsockname(listener, (struct sockaddr *)&address, &size) == 0);
	fd = new_socket(address.ss_family);
	must(connect(fd, (struct sockaddr *)&address, size) == 0);
	return fd;
}

/* The error stays in the socket's error queue. */
static int refused_socket(void)
{
	const struct sockaddr_in closed = {AF_INET, htons(9), {htonl(INADDR_LOOPBACK)}};
	const int fd = socket(AF_INET, SOCK_DGRAM, 0);

	must(setsockopt(fd, SOL_IP, IP_RECVERR, &(int){1}, sizeof(int)) == 0);
	must(connect(fd, (const void *)&closed, sizeof(closed)) == 0);
	must(write(fd, data, 1) == 1 && read(fd, &(char){0}, 1) < 0 && errno == ECONNREFUSED);
	return fd;
}

static void open_channel(struct test *t)
{
	const struct timeval limit = {t->timeout_s};
	struct termios mode = {0};
	int ends[2] = {-1, -1}, listener;

	if (t->channel == PIPE) {
		must(pipe(ends) == 0);
	} else if (t->channel == UNIX || t->channel == DATAGRAM) {
		must(socketpair(AF_UNIX, t->channel == UNIX ? SOCK_STREAM : SOCK_DGRAM, 0, ends) == 0);
	} else if (t->channel == REFUSED_UDP) {
		ends[1] = refused_socket();
	} else if (t->channel == TERMINAL) {
		cfmakeraw(&mode);
		mode.c_cc[VMIN] = 60;
		must(openpty(&ends[0], &ends[1], NULL, &mode, NULL) == 0);
	} else if (t->channel == TCP) {
		ends[1] = connect_to(listener = new_listener(AF_INET));
		ends[0] = accept(listener, NULL, NULL);
		close(listener);
	} else if (t->channel == TCP_LISTENER) {
		ends[1] = new_listener(AF_INET);
	} else if (t->channel == UNIX_LISTENER) {
		connect_to(ends[0] = new_listener(AF_UNIX));
		ends[1] = new_socket(AF_UNIX);
	}
	t->other = ends[0];
	t->fd = ends[1];
	setsockopt(t->fd, SOL_SOCKET, SO_SNDBUF, &(int){32768}, sizeof(int));
	setsockopt(t->fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
	setsockopt(t->fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
}

/* ---- the peers ---- */

static void await_release(void)
{
	while (!is_released)
		usleep(20000);
}

/* Returns the number of correct bytes. Half of them are read before the release. */
static size_t read_slowly(int fd, char *buffer)
{
	size_t at = 0;
	ssize_t n;

	while (at < SIZE && (n = read(fd, buffer + at, SIZE - at < 9000 ? SIZE - at : 9000)) > 0 &&
	       !memcmp(buffer + at, data + at, (size_t)n)) {
		at += (size_t)n;
		if (at > SIZE / 2)
			await_release();
		else if (!is_released)
			usleep(100000);
	}
	return at;
}

/* The first quarter is written before the release. */
static void write_slowly(struct test *t)
{
	const size_t part = t->channel == TERMINAL ? 15 : t->bytes / 4,
		     all = t->channel == TERMINAL ? 60 : t->bytes;

	must(write(t->other, data, part) == (ssize_t)part);
	await_release();
	for (size_t at = part, n; at < all; at += n) {
		n = t->channel == DATAGRAM ? part : all - at;
		if (write(t->other, data + at, n) != (ssize_t)n)
			t->fault = "short write of the peer";
	}
}

static void *run_peer(void *arg)
{
	struct test *t = arg;

	if (t->peer == READS && read_slowly(t->other, t->received) != SIZE)
		t->fault = "wrong bytes";
	if (t->peer == WRITES)
		write_slowly(t);
	for (size_t at = 0; t->peer == TRICKLES && t->tid >= 0; usleep(300000))
		must(write(t->other, data + at++, 1) == 1);
	for (; t->peer == IGNORED && t->tid >= 0; usleep(50000))
		pthread_kill(t->thread, SIGWINCH);
	await_release();
	if (t->peer == RESETS)
		setsockopt(t->other, SOL_SOCKET, SO_LINGER, &(struct linger){1}, sizeof(struct linger));
	if (t->peer == CLOSES || t->peer == RESETS)
		close(t->other);
	if (t->peer == CANCELS)
		pthread_cancel(t->thread);
	if (t->peer == SIGNALS)
		pthread_kill(t->thread, SIGUSR2);
	return NULL;
}

static void *run_call(void *arg)
{
	struct test *t = arg;
	const double start = now();

	t->tid = gettid();
	t->result = t->call(t);
	t->seconds = now() - start;
	if (t->timeout_s != TIMEOUT_S && !is_released)
		t->fault = "returned early";
	if (t->timeout_s == TIMEOUT_S && t->seconds < TIMEOUT_S - 0.01)
		t->fault = "expired early";
	if (t->peer == READS && t->result != SIZE)
		close(t->fd);
	t->tid = -1;
	return NULL;
}

/* ---- the processes ---- */

/* A frame without unwind information would end the backtrace below run_call(). */
static void on_signal(int sig)
{
	void *frames[16];

	if (backtrace(frames, COUNT(frames)) < 5)
		puts("a signal handler: sees a foreign frame");
}

static void await_signal(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGUSR1);
	while (sigwaitinfo(&set, NULL) < 0)
		puts("sigwaitinfo has failed");
	is_released = true;
}

static void report(struct test *t)
{
	const bool is_partial = t->result > 0 && t->result < SIZE && t->peer != WRITES && t->peer != READS;

	if (t->peer == WRITES && t->result > 0 && memcmp(t->received, data, (size_t)t->result))
		t->fault = "wrong bytes";
	if (is_partial)
		printf("%s: a part, %s\n", t->name, t->fault ?: "ok");
	else
		printf("%s: %ld, %s\n", t->name, t->result, t->fault ?: "ok");
}

static void run_threads(void)
{
	struct test *const end = tests + COUNT(tests);
	pthread_attr_t small;

	pthread_attr_init(&small);
	pthread_attr_setstacksize(&small, 1 << 17);
	for (struct test *t = tests; t < end; t++) {
		t->bytes = t->bytes ?: SIZE;
		t->received = calloc(1, SIZE);
		open_channel(t);
		must(pthread_create(&t->thread, &small, run_call, t) == 0);
		if (t->peer != SILENT && t->peer != CONNECTED)
			must(pthread_create(&t->peer_thread, &small, run_peer, t) == 0);
	}
	puts("blocked");
	for (struct test *t = tests; t < end; t++)
		for (int i = 0; t->timeout_s == TIMEOUT_S && t->tid >= 0; usleep(20000))
			if (++i == TIMEOUT_S * 100)
				printf("still waiting for %s\n", t->name);
	puts("expired");
	await_signal();
	for (struct test *t = tests; t < end; t++) {
		if (t->peer_thread)
			pthread_join(t->peer_thread, NULL);
		pthread_join(t->thread, NULL);
		report(t);
	}
	exit(0);
}

/* The children that only write can migrate as workers. */
int main(void)
{
	static char received[SIZE];
	int ends[WORKERS][2], status;
	sigset_t set;
	pid_t threads;

	setlinebuf(stdout);
	backtrace((void *[1]){}, 1); /* loads the unwinder */
	for (size_t i = 0; i < SIZE; i++)
		data[i] = (char)(i * i >> 7);
	sigemptyset(&set);
	sigaddset(&set, SIGUSR1);
	sigprocmask(SIG_BLOCK, &set, NULL);
	signal(SIGPIPE, SIG_IGN);
	sigaction(SIGUSR2, &(struct sigaction){.sa_handler = on_signal, .sa_flags = SA_RESTART}, NULL);
	for (int i = 0; i < WORKERS; i++)
		must(pipe(ends[i]) == 0);
	for (int i = 0; i < WORKERS; i++)
		if (fork() == 0)
			_exit(write(ends[i][1], data, SIZE) != SIZE);
	threads = fork();
	if (threads == 0)
		run_threads();
	await_signal();
	kill(threads, SIGUSR1);
	must(waitpid(threads, &status, 0) == threads && status == 0);
	for (int i = 0; i < WORKERS; i++) {
		close(ends[i][1]);
	}
	for (int i = 0; i < WORKERS; i++)
		printf("worker: %zu, ok\n", read_slowly(ends[i][0], received));
	puts("finished");
	pause();
}
