// SPDX-License-Identifier: GPL-2.0
/*
 * held KIND[=ARG]...: acquire resources that block or complicate migration. For each one, print "held
 * KIND", or "no KIND" if this kernel does not support it. Then print "ready" and sleep.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/bpf.h>
#include <linux/io_uring.h>
#include <linux/netlink.h>
#include <linux/perf_event.h>
#include <linux/rtnetlink.h>
#include <linux/tcp.h>
#include <linux/tls.h>
#include <net/if.h>
#include <mqueue.h>
#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

static int hold_uring(const char *arg)
{
	struct io_uring_params p = {0};

	(void)arg;
	return (int)syscall(SYS_io_uring_setup, 4, &p);
}

static int hold_bpf(const char *arg)
{
	union bpf_attr a = {.map_type = BPF_MAP_TYPE_ARRAY, .key_size = 4, .value_size = 4, .max_entries = 1};

	(void)arg;
	return (int)syscall(SYS_bpf, BPF_MAP_CREATE, &a, sizeof(a));
}

static int hold_perf(const char *arg)
{
	struct perf_event_attr a = {
		.type = PERF_TYPE_SOFTWARE, .size = sizeof(a), .config = PERF_COUNT_SW_DUMMY};

	(void)arg;
	return (int)syscall(SYS_perf_event_open, &a, 0, -1, -1, 0);
}

static int hold_thread(const char *arg)
{
	(void)arg;
	return (int)syscall(SYS_pidfd_open, gettid(), O_EXCL); /* PIDFD_THREAD */
}

static int hold_queue(const char *arg)
{
	mqd_t queue = mq_open("/held", O_RDWR | O_CREAT, 0600, NULL);

	(void)arg;
	return mq_notify(queue, &(struct sigevent){.sigev_notify = SIGEV_NONE}) < 0 ? -1 : queue;
}

static int hold_protocol(const char *arg)
{
	return socket(AF_INET, SOCK_STREAM, atoi(arg));
}

static int listener(const char *port)
{
	struct sockaddr_in sa = {.sin_family = AF_INET,
				 .sin_port = htons((uint16_t)atoi(port)),
				 .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	return bind(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0 || listen(fd, 1) < 0 ? -1 : fd;
}

static int hold_md5(const char *port)
{
	int fd = listener(port);
	struct tcp_md5sig key = {.tcpm_keylen = 3, .tcpm_key = "key"};
	struct sockaddr_in *peer = (struct sockaddr_in *)&key.tcpm_addr;

	peer->sin_family = AF_INET;
	peer->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	return setsockopt(fd, IPPROTO_TCP, TCP_MD5SIG, &key, sizeof(key)) < 0 ? -1 : fd;
}

/* Create a loopback connection. Returns one end and stores the other in *peer. */
static int connection(const char *port, int *peer)
{
	struct sockaddr_in sa = {.sin_family = AF_INET,
				 .sin_port = htons((uint16_t)atoi(port)),
				 .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int fd = socket(AF_INET, SOCK_STREAM, 0), l = listener(port);

	if (l < 0 || connect(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0)
		return -1;
	*peer = accept(l, NULL, NULL);
	return fd;
}

/* Hold a connection with a kernel TLS key. */
static int hold_tls(const char *port)
{
	const struct tls12_crypto_info_aes_gcm_128 key = {.info = {TLS_1_2_VERSION, TLS_CIPHER_AES_GCM_128}};
	int peer, fd = connection(port, &peer);

	if (setsockopt(fd, IPPROTO_TCP, TCP_ULP, "tls", sizeof("tls")) < 0)
		return -1;
	return setsockopt(fd, SOL_TLS, TLS_TX, &key, sizeof(key)) < 0 ? -1 : fd;
}

static int hold_urgent(const char *port)
{
	int peer, fd = connection(port, &peer);
	struct pollfd p = {.fd = peer, .events = POLLPRI};

	return send(fd, "before!", 7, MSG_OOB) == 7 && poll(&p, 1, 10000) == 1 ? peer : -1;
}

static int hold_zerocopy(const char *port)
{
	int peer, fd = connection(port, &peer), on = 1;

	if (setsockopt(fd, SOL_SOCKET, SO_ZEROCOPY, &on, sizeof(on)) < 0)
		return -1;
	return send(fd, "x", 1, MSG_ZEROCOPY) == 1 ? fd : -1;
}

static int hold_group(const char *arg)
{
	struct ip_mreqn m = {.imr_ifindex = (int)if_nametoindex("eth0")};
	int fd = socket(AF_INET, SOCK_DGRAM, 0);

	inet_pton(AF_INET, arg, &m.imr_multiaddr);
	return setsockopt(fd, IPPROTO_IP, IP_ADD_MEMBERSHIP, &m, sizeof(m)) < 0 ? -1 : fd;
}

static int hold_group6(const char *arg)
{
	struct ipv6_mreq m = {.ipv6mr_interface = if_nametoindex("eth0")};
	int fd = socket(AF_INET6, SOCK_DGRAM, 0);

	inet_pton(AF_INET6, arg, &m.ipv6mr_multiaddr);
	return setsockopt(fd, IPPROTO_IPV6, IPV6_ADD_MEMBERSHIP, &m, sizeof(m)) < 0 ? -1 : fd;
}

static int hold_unix(const char *path)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_SEQPACKET, 0);

	snprintf(sa.sun_path, sizeof(sa.sun_path), "%s", path);
	return connect(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0 ? -1 : fd;
}

static int hold_open(const char *path)
{
	return open(path, O_RDONLY);
}

static int hold_written(const char *path)
{
	return open(path, O_WRONLY);
}

static int hold_map(const char *path)
{
	int fd = open(path, O_RDONLY);
	void *at = mmap(NULL, 4096, PROT_READ | PROT_EXEC, MAP_PRIVATE, fd, 0);

	close(fd);
	return at == MAP_FAILED ? -1 : 0;
}

/* Hold an unlinked file that still has another hard link. */
static int hold_removed(const char *path)
{
	int fd = open(path, O_RDWR | O_CREAT, 0600);
	char other[256];

	snprintf(other, sizeof(other), "%s.other", path);
	unlink(other);
	return link(path, other) < 0 || unlink(path) < 0 ? -1 : fd;
}

static int hold_space(const char *arg)
{
	int said[2];
	char c;

	(void)arg;
	if (pipe(said) < 0)
		return -1;
	if (fork() == 0) {
		if (unshare(CLONE_NEWNET) < 0 || write(said[1], "", 1) != 1)
			_exit(1);
		for (;;)
			pause();
	}
	close(said[1]);
	return read(said[0], &c, 1) == 1 ? close(said[0]) : -1;
}

static int hold_packets(const char *arg)
{
	int p[2];

	(void)arg;
	return pipe2(p, O_DIRECT);
}

static int wait_for_ever(void *arg)
{
	(void)arg;
	return pause();
}

/* Create a process (not a thread) that shares our address space (vm) or working directory (fs). */
static int hold_shared(const char *what)
{
	static char stack[2][16384] __attribute__((aligned(16)));
	bool vm = strcmp(what, "vm") == 0;

	return clone(wait_for_ever, stack[vm] + sizeof(stack[vm]), (vm ? CLONE_VM : CLONE_FS) | SIGCHLD,
		     NULL);
}

/* Keep spawning programs with vfork() and delay each exec, as a slow disk would. */
static int hold_starts(const char *arg)
{
	pid_t pid = fork();

	(void)arg;
	while (pid == 0) {
		pid_t child = vfork();

		if (child == 0) {
			usleep(100000);
			execl("/bin/true", "true", NULL);
			_exit(127);
		}
		waitpid(child, NULL, 0);
	}
	return pid;
}

static int hold_secret(const char *arg)
{
	int fd = (int)syscall(SYS_memfd_secret, 0);

	(void)arg;
	if (fd < 0 || ftruncate(fd, 4096) < 0 ||
	    mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0) == MAP_FAILED)
		return -1;
	return close(fd);
}

/* Hold a netlink socket with an unread reply. */
static int hold_netlink(const char *arg)
{
	struct {
		struct nlmsghdr h;
		struct rtgenmsg g;
	} rq = {.h = {.nlmsg_len = sizeof(rq),
		      .nlmsg_type = RTM_GETLINK,
		      .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP}};
	int fd = socket(AF_NETLINK, SOCK_RAW, NETLINK_ROUTE);

	(void)arg;
	return send(fd, &rq, sizeof(rq), 0) < 0 ? -1 : fd;
}

static int hold_credentials(const char *arg)
{
	int p[2], on = 1;

	(void)arg;
	if (socketpair(AF_UNIX, SOCK_STREAM, 0, p) < 0 ||
	    setsockopt(p[0], SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)) < 0)
		return -1;
	return write(p[1], "x", 1) == 1 ? close(p[1]) : -1;
}

/* Map shared executable memory below the program text, as PHP does for JIT code. */
static int hold_code(const char *arg)
{
	(void)arg;
	return mmap((void *)0x100000, 4096, PROT_READ | PROT_EXEC,
		    MAP_SHARED | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0) == MAP_FAILED
		       ? -1
		       : 0;
}

/* Reserve a huge inaccessible mapping, larger than any machine's memory, as MariaDB does. */
static int hold_reserved(const char *arg)
{
	(void)arg;
	return mmap(NULL, 1ULL << 43, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) == MAP_FAILED ? -1 : 0;
}

static int hold_address(const char *text)
{
	struct sockaddr_in sa = {.sin_family = AF_INET, .sin_addr.s_addr = inet_addr(text)};
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	return bind(fd, (struct sockaddr *)&sa, sizeof(sa)) < 0 || listen(fd, 1) < 0 ? -1 : fd;
}

/* Fork a child that blocks in poll() forever and has enough memory to trigger pre-copy iterations. */
static int hold_poll(const char *arg)
{
	static char memory[24 << 20];
	pid_t pid = fork();

	(void)arg;
	if (pid)
		return pid;
	memset(memory, 1, sizeof(memory));
	printf("poll ended: %d\n", poll(NULL, 0, -1));
	fflush(stdout);
	_exit(1);
}

static int hold_watch(const char *path)
{
	return inotify_add_watch(inotify_init(), path, IN_MODIFY);
}

static const struct {
	const char *kind;
	int (*hold)(const char *arg);
} kinds[] = {
	{"uring", hold_uring},	     {"bpf", hold_bpf},		{"perf", hold_perf},
	{"protocol", hold_protocol}, {"md5", hold_md5},		{"tls", hold_tls},
	{"zerocopy", hold_zerocopy}, {"group", hold_group},	{"group6", hold_group6},
	{"unix", hold_unix},	     {"open", hold_open},	{"written", hold_written},
	{"map", hold_map},	     {"removed", hold_removed}, {"space", hold_space},
	{"urgent", hold_urgent},     {"queue", hold_queue},	{"thread", hold_thread},
	{"packets", hold_packets},   {"shared", hold_shared},	{"starts", hold_starts},
	{"secret", hold_secret},     {"netlink", hold_netlink}, {"credentials", hold_credentials},
	{"watch", hold_watch},	     {"code", hold_code},	{"reserved", hold_reserved},
	{"poll", hold_poll},	     {"address", hold_address},
};

static int hold(const char *word)
{
	const char *arg = strchr(word, '=');
	size_t len = arg ? (size_t)(arg - word) : strlen(word);

	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
		if (strlen(kinds[i].kind) == len && strncmp(word, kinds[i].kind, len) == 0)
			return kinds[i].hold(arg ? arg + 1 : "");
	errno = EINVAL;
	return -1;
}

int main(int argc, char **argv)
{
	for (int i = 1; i < argc; i++) {
		if (hold(argv[i]) < 0)
			printf("no %s: %s\n", argv[i], strerror(errno));
		else
			printf("held %s\n", argv[i]);
	}
	printf("ready\n");
	fflush(stdout);
	for (;;)
		pause();
}
