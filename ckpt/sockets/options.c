// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates the socket options that CRIU does not save. The dump writes a record for each option
 * that differs from a new socket's value. The restore sets them while the processes are still stopped.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <netinet/udp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "ckpt/proc/fds.h"
#include "ckpt/sockets/inet/inner.h"
#include "ckpt/sockets/inet/multicast.h"
#include "ckpt/sockets/open.h"
#include "ckpt/sockets/sockets.h"
#include "ckpt/sockets/sockopt.h"
#include "ckpt/sockets/tcp_repair.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/bpf/network/reuseport.h"

#define VALUE_MAX 16
#define NETSSI	  0xffff /* pseudo-level for socket state that netssi keeps itself */

/* Socket kinds, as flags. An option applies to the sockets that have all of its flags. */
enum {
	ANY = 0,
	STREAM = 1,   /* TCP */
	DATAGRAM = 2, /* UDP, and raw and ping sockets */
	SIX = 4,
	LOCAL = 8, /* UNIX */
	NETLINK = 16,
	BASIC = 31,    /* the flags that are fixed when a socket is created; the images contain these */
	ALL = 32,      /* any IP socket */
	LISTENER = 64, /* TCP only */
	IDLE = 128,    /* not a TCP connection, of which there may be thousands */
	DEFAULT = 256, /* not a kind: the option's default may differ between nodes */
};

static const unsigned int kinds[] = {STREAM, DATAGRAM, STREAM | SIX, DATAGRAM | SIX, LOCAL, NETLINK};

/* Some options are given by number, because a distribution's headers may be older than its kernel. */
static const struct option {
	int level, name;
	unsigned int of;
} options[] = {
	{NETSSI, 1, DATAGRAM},	     /* the socket's ID in its SO_REUSEPORT group */
	{SOL_SOCKET, 11, DATAGRAM},  /* NO_CHECK */
	{SOL_SOCKET, 29, ANY},	     /* TIMESTAMP */
	{SOL_SOCKET, 35, ANY},	     /* TIMESTAMPNS */
	{SOL_SOCKET, 37, ALL},	     /* TIMESTAMPING */
	{SOL_SOCKET, 40, DATAGRAM},  /* RXQ_OVFL */
	{SOL_SOCKET, 42, ANY},	     /* PEEK_OFF */
	{SOL_SOCKET, 45, ALL},	     /* SELECT_ERR_QUEUE */
	{SOL_SOCKET, 46, ALL},	     /* BUSY_POLL */
	{SOL_SOCKET, 47, ALL},	     /* MAX_PACING_RATE */
	{SOL_SOCKET, 60, ALL},	     /* ZEROCOPY */
	{SOL_SOCKET, 63, ANY},	     /* TIMESTAMP_NEW */
	{SOL_SOCKET, 64, ANY},	     /* TIMESTAMPNS_NEW */
	{SOL_SOCKET, 69, ALL},	     /* PREFER_BUSY_POLL */
	{SOL_SOCKET, 70, ALL},	     /* BUSY_POLL_BUDGET */
	{SOL_SOCKET, 73, ALL},	     /* RESERVE_MEM */
	{SOL_SOCKET, 74, ALL},	     /* TXREHASH */
	{SOL_SOCKET, 82, ALL},	     /* RCVPRIORITY */
	{SOL_SOCKET, 1, ALL | IDLE}, /* DEBUG */
	{SOL_SOCKET, 41, DATAGRAM},  /* WIFI_STATUS */
	{SOL_SOCKET, 44, ANY},	     /* LOCK_FILTER */
	{SOL_SOCKET, 61, DATAGRAM},  /* TXTIME */
	{SOL_SOCKET, 65, DATAGRAM},  /* TIMESTAMPING_NEW */
	{SOL_SOCKET, 75, DATAGRAM},  /* RCVMARK */
	{SOL_SOCKET, 76, LOCAL},     /* PASSPIDFD */
	{SOL_SOCKET, 83, LOCAL},     /* PASSRIGHTS */
	{SOL_SOCKET, 84, LOCAL},     /* INQ */
	{SOL_NETLINK, 3, NETLINK},   /* PKTINFO */
	{SOL_NETLINK, 4, NETLINK},   /* BROADCAST_ERROR */
	{SOL_NETLINK, 5, NETLINK},   /* NO_ENOBUFS */
	{SOL_NETLINK, 8, NETLINK},   /* LISTEN_ALL_NSID */
	{SOL_NETLINK, 10, NETLINK},  /* CAP_ACK */
	{SOL_NETLINK, 11, NETLINK},  /* EXT_ACK */
	{SOL_NETLINK, 12, NETLINK},  /* GET_STRICT_CHK */
	{IPPROTO_TCP, TCP_MAXSEG, STREAM | IDLE},
	{IPPROTO_TCP, TCP_WINDOW_CLAMP, LISTENER},
	{IPPROTO_TCP, TCP_FASTOPEN_CONNECT, STREAM | IDLE},
	{IPPROTO_TCP, TCP_FASTOPEN_KEY, LISTENER},
	{IPPROTO_TCP, TCP_SYNCNT, STREAM},
	{IPPROTO_TCP, TCP_LINGER2, STREAM},
	{IPPROTO_TCP, TCP_DEFER_ACCEPT, LISTENER},
	{IPPROTO_TCP, TCP_CONGESTION, STREAM | DEFAULT},
	{IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, STREAM},
	{IPPROTO_TCP, TCP_USER_TIMEOUT, STREAM},
	{IPPROTO_TCP, TCP_FASTOPEN, LISTENER},
	{IPPROTO_TCP, TCP_NOTSENT_LOWAT, STREAM},
	{IPPROTO_TCP, TCP_SAVE_SYN, LISTENER},
	{IPPROTO_TCP, TCP_FASTOPEN_NO_COOKIE, LISTENER},
	{IPPROTO_TCP, TCP_INQ, STREAM},
	{IPPROTO_TCP, 37, STREAM}, /* TX_DELAY */
	{IPPROTO_TCP, 44, STREAM}, /* RTO_MAX_MS */
	{IPPROTO_TCP, 45, STREAM}, /* RTO_MIN_US */
	{IPPROTO_TCP, 46, STREAM}, /* DELACK_MAX_US */
	{IPPROTO_UDP, UDP_CORK, DATAGRAM},
	{IPPROTO_UDP, UDP_ENCAP, DATAGRAM},
	{IPPROTO_UDP, UDP_NO_CHECK6_TX, DATAGRAM},
	{IPPROTO_UDP, UDP_NO_CHECK6_RX, DATAGRAM},
	{IPPROTO_UDP, UDP_SEGMENT, DATAGRAM},
	{IPPROTO_UDP, UDP_GRO, DATAGRAM},
	{IPPROTO_IP, IP_TOS, ALL},
	{IPPROTO_IP, IP_TTL, ALL},
	{IPPROTO_IP, IP_PKTINFO, SIX | DATAGRAM}, /* CRIU saves it only for IPv4 sockets */
	{IPPROTO_IP, IP_TRANSPARENT, ALL | IDLE},
	{IPPROTO_IP, IP_RECVOPTS, DATAGRAM},
	{IPPROTO_IP, IP_RETOPTS, DATAGRAM},
	{IPPROTO_IP, IP_MTU_DISCOVER, ALL},
	{IPPROTO_IP, IP_RECVERR, ALL},
	{IPPROTO_IP, IP_RECVTTL, ALL},
	{IPPROTO_IP, IP_RECVTOS, ALL},
	{IPPROTO_IP, IP_PASSSEC, DATAGRAM},
	{IPPROTO_IP, IP_RECVORIGDSTADDR, DATAGRAM},
	{IPPROTO_IP, IP_MINTTL, ALL},
	{IPPROTO_IP, IP_CHECKSUM, DATAGRAM},
	{IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, ALL},
	{IPPROTO_IP, IP_RECVFRAGSIZE, DATAGRAM},
	{IPPROTO_IP, 26, DATAGRAM}, /* RECVERR_RFC4884 */
	{IPPROTO_IP, IP_MULTICAST_TTL, DATAGRAM},
	{IPPROTO_IP, IP_MULTICAST_LOOP, DATAGRAM},
	{IPPROTO_IP, IP_MULTICAST_ALL, DATAGRAM},
	{IPPROTO_IP, 51, ALL}, /* LOCAL_PORT_RANGE */
	{IPPROTO_IPV6, IPV6_UNICAST_HOPS, SIX},
	{IPPROTO_IPV6, IPV6_MULTICAST_HOPS, SIX | DATAGRAM},
	{IPPROTO_IPV6, IPV6_MULTICAST_LOOP, SIX | DATAGRAM},
	{IPPROTO_IPV6, IPV6_MTU_DISCOVER, SIX},
	{IPPROTO_IPV6, IPV6_MTU, SIX | DATAGRAM},
	{IPPROTO_IPV6, IPV6_RECVERR, SIX},
	{IPPROTO_IPV6, 29, SIX | DATAGRAM}, /* MULTICAST_ALL */
	{IPPROTO_IPV6, 31, SIX | DATAGRAM}, /* RECVERR_RFC4884 */
	{IPPROTO_IPV6, 33, SIX},	    /* FLOWINFO_SEND */
	{IPPROTO_IPV6, IPV6_RECVHOPLIMIT, SIX},
	{IPPROTO_IPV6, IPV6_RECVPATHMTU, SIX | DATAGRAM},
	{IPPROTO_IPV6, IPV6_DONTFRAG, SIX},
	{IPPROTO_IPV6, IPV6_RECVTCLASS, SIX},
	{IPPROTO_IPV6, IPV6_TCLASS, SIX},
	{IPPROTO_IPV6, IPV6_AUTOFLOWLABEL, SIX},
	{IPPROTO_IPV6, IPV6_ADDR_PREFERENCES, SIX},
	{IPPROTO_IPV6, IPV6_MINHOPCOUNT, SIX},
	{IPPROTO_IPV6, IPV6_RECVORIGDSTADDR, SIX | DATAGRAM},
	{IPPROTO_IPV6, IPV6_RECVFRAGSIZE, SIX | DATAGRAM},
	{IPPROTO_IPV6, IPV6_RECVHOPOPTS, SIX | IDLE},
	{IPPROTO_IPV6, IPV6_RECVRTHDR, SIX | IDLE},
	{IPPROTO_IPV6, IPV6_RECVDSTOPTS, SIX | IDLE},
	{IPPROTO_IPV6, IPV6_2292PKTINFO, SIX | IDLE},
	{IPPROTO_IPV6, IPV6_2292HOPOPTS, SIX | IDLE},
	{IPPROTO_IPV6, IPV6_2292DSTOPTS, SIX | IDLE},
	{IPPROTO_IPV6, IPV6_2292RTHDR, SIX | IDLE},
	{IPPROTO_IPV6, IPV6_2292HOPLIMIT, SIX | IDLE},
	{IPPROTO_IPV6, IPV6_CHECKSUM, SIX | DATAGRAM},
	{IPPROTO_IPV6, 11, SIX | IDLE}, /* FLOWINFO */
};

#define KINDS	ARRAY_SIZE(kinds)
#define OPTIONS ARRAY_SIZE(options)

struct value {
	uint8_t len; /* 0 if the kernel or this socket lacks the option */
	uint8_t data[VALUE_MAX];
};

/* On-disk record. PIDs are those of the application's namespace. */
struct record {
	int32_t pid, fd; /* pid 0 marks a default value; fd is then the socket kind */
	uint16_t level, name;
	struct value value;
	uint8_t pad[3];
};

/* ---- reading options ---- */

/* Returns the socket's basic kind, or 0 if none of its options are saved. */
static unsigned int kind_from_protocol(int domain, int protocol)
{
	if (domain == AF_UNIX || domain == AF_NETLINK)
		return domain == AF_UNIX ? LOCAL : NETLINK;
	if (domain != AF_INET && domain != AF_INET6)
		return 0;
	return (protocol == IPPROTO_TCP ? STREAM : DATAGRAM) | (domain == AF_INET6 ? SIX : 0);
}

static unsigned int kind_of(int fd)
{
	unsigned int kind = kind_from_protocol(sockopt_get(fd, SOL_SOCKET, SO_DOMAIN),
					       sockopt_get(fd, SOL_SOCKET, SO_PROTOCOL));

	if (kind & STREAM && sockopt_get(fd, SOL_SOCKET, SO_ACCEPTCONN) == 1)
		kind |= LISTENER;
	return kind & (STREAM | DATAGRAM) ? kind | ALL : kind;
}

static bool applies_to(const struct option *o, unsigned int kind)
{
	return !(o->of & ~DEFAULT & ~kind);
}

static struct value id_of(int fd)
{
	uint64_t id = reuseport_id(fd);
	struct value v = {.len = id ? sizeof(id) : 0};

	memcpy(v.data, &id, sizeof(id));
	return v;
}

/* getsockopt() returns the MTU of the path instead of this option. */
static bool is_ipv6_mtu(const struct option *o)
{
	return o->level == IPPROTO_IPV6 && o->name == IPV6_MTU;
}

static struct value value_of(int fd, const struct option *o)
{
	struct value v = {0};
	socklen_t len = sizeof(v.data);

	if (o->level == NETSSI)
		return id_of(fd);
	if (!is_ipv6_mtu(o) && getsockopt(fd, o->level, o->name, v.data, &len) == 0 && len <= sizeof(v.data))
		v.len = (uint8_t)len;
	return v;
}

static bool values_equal(const struct value *a, const struct value *b)
{
	return a->len == b->len && !memcmp(a->data, b->data, a->len);
}

/* ---- dump -------------------------------------------------------------------------------- */

static struct value fresh[KINDS][OPTIONS]; /* values of a new socket, in the order of `kinds` */

static struct saving {
	struct record *record;
	size_t n, size; /* elements used, bytes allocated */
	pid_t pid, inner;
	unsigned int of; /* kinds being saved */
	bool streams;	 /* TCP sockets have been saved */
} saving;

static int new_socket(unsigned int kind)
{
	if (kind & LOCAL)
		return socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (kind & NETLINK)
		return socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, 0);
	return socket(kind & SIX ? AF_INET6 : AF_INET,
		      (kind & STREAM ? SOCK_STREAM : SOCK_DGRAM) | SOCK_CLOEXEC, 0);
}

void ckpt_socket_options_read_defaults(void)
{
	free(saving.record);
	saving = (struct saving){0};
	for (size_t k = 0; k < KINDS; k++) {
		_close_ int fd = new_socket(kinds[k]);

		memset(fresh[k], 0, sizeof(fresh[k]));
		for (size_t i = 0; i < OPTIONS && fd >= 0; i++)
			if (applies_to(&options[i], kinds[k] | ~BASIC))
				fresh[k][i] = value_of(fd, &options[i]);
	}
}

static const struct value *fresh_values(unsigned int kind)
{
	for (size_t k = 0; k < KINDS; k++)
		if (kinds[k] == (kind & BASIC))
			return fresh[k];
	return nullptr;
}

static void save(struct saving *s, pid_t pid, int fd, const struct option *o, struct value v)
{
	s->record = grow(s->record, &s->size, s->n * sizeof(*s->record), sizeof(*s->record));
	s->record[s->n++] = (struct record){
		.pid = pid, .fd = fd, .level = (uint16_t)o->level, .name = (uint16_t)o->name, .value = v};
}

static void save_option(struct saving *s, const struct ckpt_process_fd *f, const struct option *o,
			struct value v)
{
	if (s->pid != f->pid) {
		s->pid = f->pid;
		s->inner = process_pid_in_own_namespace(f->pid);
	}
	save(s, s->inner, f->fd, o, v);
}

/* Saves the defaults that may differ on the target. */
static void save_defaults(struct saving *s)
{
	for (size_t k = 0; k < KINDS; k++)
		for (size_t i = 0; i < OPTIONS; i++)
			if (options[i].of & DEFAULT && fresh[k][i].len)
				save(s, 0, (int)kinds[k], &options[i], fresh[k][i]);
}

/* Skips fds that are already known to be of another kind. */
static bool may_be_of_kind(const struct ckpt_process_fd *f, unsigned int of)
{
	return S_ISSOCK(f->st.st_mode) && !(f->socket.flags & SOCKET_IS_OUTER) &&
	       (!f->socket.family || kind_from_protocol(f->socket.family, f->socket.protocol) & of);
}

static void save_socket(void *arg, const struct ckpt_process_fd *f)
{
	struct saving *s = arg;
	_close_ int fd = may_be_of_kind(f, s->of) ? fds_dup_from_process(f) : -1;
	unsigned int kind = fd >= 0 ? kind_of(fd) : 0;
	const struct value *was = kind & s->of ? fresh_values(kind) : nullptr;

	if (!(kind & STREAM) || !f->socket.peer)
		kind |= IDLE;
	if (was && kind & DATAGRAM)
		multicast_groups_record_socket_memberships(f, fd);
	for (size_t i = 0; i < OPTIONS && was; i++) {
		struct value v;

		if (!applies_to(&options[i], kind))
			continue;
		v = value_of(fd, &options[i]);
		if (is_ipv6_mtu(&options[i]) && f->socket.ipv6_mtu)
			memcpy(v.data, &f->socket.ipv6_mtu, v.len = sizeof(f->socket.ipv6_mtu));
		/* A listener always gets a record, so that the restore calls end_port_sharing() for it. */
		if (v.len && (!values_equal(&v, &was[i]) || (kind & LISTENER && options[i].of & DEFAULT)))
			save_option(s, f, &options[i], v);
	}
}

static void save_all(const struct ckpt_fd_list *all, unsigned int of)
{
	saving.of = of;
	ckpt_fd_list_for_each(all, save_socket, &saving);
}

void ckpt_socket_options_read_tcp(const struct ckpt_fd_list *all)
{
	save_defaults(&saving);
	save_all(all, STREAM);
	saving.streams = true;
}

int ckpt_socket_options_save(const struct ckpt_fd_list *all, const char *dir)
{
	char path[PATH_MAX];
	FILE *f;
	int err = 0;

	if (!saving.streams)
		ckpt_socket_options_read_tcp(all);
	save_all(all, DATAGRAM | LOCAL | NETLINK);
	snprintf(path, sizeof(path), "%s/" CKPT_OPTIONS_FILE, dir);
	f = fopen(path, "wxe");
	if (!f || fwrite(saving.record, sizeof(*saving.record), saving.n, f) != saving.n)
		err = -EIO;
	if (f && fclose(f) < 0)
		err = -EIO;
	return multicast_groups_save(dir) ?: err;
}

/* ---- restore ------------------------------------------------------------------------------ */

/* Returns the PIDs in the application's namespace, in the same order. The caller frees the result. */
static pid_t *inner_pids(const pid_t *pids)
{
	size_t n = 0;
	pid_t *inner;

	while (pids && pids[n])
		n++;
	inner = must(calloc(n + 1, sizeof(*inner)));
	for (size_t i = 0; i < n; i++)
		inner[i] = process_pid_in_own_namespace(pids[i]);
	return inner;
}

static pid_t to_host_pid(const pid_t *pids, const pid_t *inner, pid_t pid)
{
	for (size_t i = 0; pids && inner && pids[i]; i++)
		if (inner[i] == pid)
			return pids[i];
	return 0;
}

static const struct option *option_of(const struct record *r)
{
	for (size_t i = 0; i < OPTIONS; i++)
		if (options[i].level == r->level && options[i].name == r->name)
			return &options[i];
	return nullptr;
}

static void set_id(int fd, const struct value *v)
{
	uint64_t id;

	if (v->len != sizeof(id))
		return;
	memcpy(&id, v->data, sizeof(id));
	reuseport_id_set(fd, id);
}

/* The kernel rejects such an option once CRIU has called connect(). */
static bool only_affects_connect(const struct option *o)
{
	return o->level == IPPROTO_TCP && o->name == TCP_FASTOPEN_CONNECT;
}

/* Options that only a later release knows are ignored. Returns 0 or -errno. */
static int load_option(int fd, const struct record *r)
{
	const struct option *o = r->value.len <= VALUE_MAX ? option_of(r) : nullptr;
	struct value v;

	if (!o)
		return 0;
	v = value_of(fd, o);
	if (values_equal(&v, &r->value))
		return 0;
	if (o->level == NETSSI)
		set_id(fd, &r->value);
	else if (setsockopt(fd, o->level, o->name, r->value.data, r->value.len) < 0)
		return errno == EINVAL && only_affects_connect(o) ? 0 : -errno;
	return 0;
}

/*
 * CRIU binds with SO_REUSEPORT and then clears the option. The kernel's bind bucket still remembers it and
 * would let other programs of the same user share the port without checking the listener. One bind()
 * without the option resets that state.
 */
static void end_port_sharing(int listener)
{
	_close_ int fd = socket(sockopt_get(listener, SOL_SOCKET, SO_DOMAIN), SOCK_STREAM | SOCK_CLOEXEC, 0);
	struct sockaddr_storage at;
	socklen_t len = sizeof(at);

	/* In repair mode, bind() succeeds on a port that is in use. */
	if (fd >= 0 && getsockname(listener, (struct sockaddr *)&at, &len) == 0 && tcp_repair_begin(fd) == 0)
		bind(fd, (struct sockaddr *)&at, len);
}

/* Returns a duplicate of the record's socket, or -1. */
static int get_socket(const struct ckpt_process_fd *at)
{
	int fd = at->pid ? fds_dup_from_process(at) : -1;
	unsigned int kind = fd >= 0 ? kind_of(fd) : 0;

	if (kind & LISTENER)
		end_port_sharing(fd);
	if (kind || fd < 0)
		return fd;
	close(fd);
	return -1;
}

struct defaults {
	const struct record *was;
	const struct option *o;
};

static void load_default(void *arg, const struct ckpt_process_fd *f)
{
	_close_ int fd = S_ISSOCK(f->st.st_mode) ? fds_dup_from_process(f) : -1;
	const struct defaults *d = arg;

	if (fd >= 0 && (kind_of(fd) & BASIC) == (unsigned int)d->was->fd)
		load_option(fd, d->was);
}

/* If the default differs on this node, applies the source's default to every socket of that kind. */
static void load_defaults(const struct ckpt_fd_list *all, const struct record *r)
{
	struct defaults d = {r, r->value.len <= VALUE_MAX ? option_of(r) : nullptr};
	_close_ int fd = d.o ? new_socket((unsigned int)r->fd) : -1;
	struct value here = fd < 0 ? r->value : value_of(fd, d.o);

	if (!values_equal(&here, &r->value))
		ckpt_fd_list_for_each(all, load_default, &d);
}

/*
 * On a connection that has ended, TCP_MAXSEG reads as the path's segment size, which may be too large to set. Another
 * congestion control algorithm changes only the speed.
 */
static int option_failed(const struct record *r, int err, char error[CKPT_ERROR_MAX])
{
	if (r->level == IPPROTO_TCP && (r->name == TCP_MAXSEG || r->name == TCP_CONGESTION))
		return 0;
	if (err)
		snprintf(error, CKPT_ERROR_MAX,
			 "cannot restore the socket option %d at level %d of pid %d fd %d", r->name, r->level,
			 r->pid, r->fd);
	return err;
}

int ckpt_socket_options_restore(const struct ckpt_fd_list *all, const pid_t *pids, const char *dir,
				char error[CKPT_ERROR_MAX])
{
	struct record r, last = {.pid = 0};
	_free_ pid_t *inner = inner_pids(pids);
	char path[PATH_MAX];
	struct ckpt_process_fd at = {.pid = 0};
	int fd = -1, err = 0, failed;
	FILE *f;

	snprintf(path, sizeof(path), "%s/" CKPT_OPTIONS_FILE, dir);
	f = fopen(path, "re");
	while (f && fread(&r, sizeof(r), 1, f) == 1) {
		if (!r.pid) {
			load_defaults(all, &r);
			continue;
		}
		if (r.pid != last.pid)
			at.pid = to_host_pid(pids, inner, r.pid);
		if (fd < 0 || r.pid != last.pid || r.fd != last.fd) {
			if (fd >= 0)
				close(fd);
			at.fd = r.fd;
			fd = get_socket(&at);
		}
		failed = fd < 0 ? 0 : load_option(fd, &r);
		err = err ?: option_failed(&r, failed, error);
		last = r;
	}
	if (fd >= 0)
		close(fd);
	if (f)
		fclose(f);
	failed = multicast_groups_rejoin(pids, dir);
	if (failed && !err)
		snprintf(error, CKPT_ERROR_MAX, "cannot restore a multicast group or an outgoing interface");
	return err ?: failed;
}
