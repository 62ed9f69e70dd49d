/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The format of FASTPATH_IMAGE: a header, followed by one array for each section, in the byte order of the
 * node like CRIU's memory images. PIDs are those of the application's namespace.
 */
#ifndef SSI_CKPT_FASTPATH_IMAGE_H
#define SSI_CKPT_FASTPATH_IMAGE_H

#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>

#include "bpf/migrate/tcp_export.h"
#include "ckpt/images/images.h"

#define FASTPATH_IMAGE CKPT_FASTPATH
#define FASTPATH_MAGIC "SSIFAST1"
/*
 * The restore worker writes a struct fastpath_worker_socket_fd_table to this file. Each process appends one byte when it has
 * installed its sockets and epoll entries.
 */
#define FASTPATH_HANDOVER "fastpath.handover"
/* An optional array of uint16_t for preload/sockets/hide_diag.c: the remote ports of the TCP sockets that CRIU dumps. */
#define FASTPATH_PORTS	   ".fastpath.ports"
#define FASTPATH_PORTS_MAX 64

#define FASTPATH_QUEUE_MAX   (64 << 10) /* CRIU migrates connections with more data in either queue */
#define FASTPATH_PROFILES    32
#define FASTPATH_OPTIONS     32
#define FASTPATH_OPTION_SIZE 16
#define FASTPATH_VISIBLE     UINT32_MAX /* in place of a connection's index: CRIU migrates this fd */

enum fastpath_section {
	FASTPATH_PROFILE,
	FASTPATH_CONNECTION,
	FASTPATH_FD,
	FASTPATH_ENTRY,
	FASTPATH_EPOLL,
	FASTPATH_BYTE,
	FASTPATH_SECTIONS
};

struct fastpath_image_header {
	char magic[8];
	int64_t exported_ms; /* CLOCK_REALTIME */
	uint64_t count[FASTPATH_SECTIONS];
};

struct fastpath_sockopt {
	uint16_t level, name;
	uint32_t len; /* 0 in unused elements */
	uint8_t value[FASTPATH_OPTION_SIZE];
};

/* Socket options. The connections of a server have few different sets of them. */
struct fastpath_sockopt_set {
	struct fastpath_sockopt option[FASTPATH_OPTIONS];
};

struct fastpath_image_tcp_connection {
	struct tcp_export_state state;
	uint32_t profile;
	uint32_t first;	 /* index of the first fd that refers to the socket */
	uint64_t queues; /* offset in the bytes of the unread data, which the unacknowledged data follows */
};

static inline bool fastpath_address_is_loopback(const __be32 ip[4])
{
	return !ip[0] && !ip[1] &&
	       (ip[2] ? ip[2] == htonl(0xffff) && ntohl(ip[3]) >> 24 == IN_LOOPBACKNET : ip[3] == htonl(1));
}

/* ssi-streams can relay such a connection. */
static inline bool fastpath_is_loopback(const struct tcp_export_state *s)
{
	return fastpath_address_is_loopback(s->local) && fastpath_address_is_loopback(s->remote);
}

/* An fd of a process that has exported connections. They are sorted by PID and number. */
struct fastpath_image_fd {
	int32_t pid, fd;
	uint32_t connection;
	uint16_t cloexec;
	uint16_t is_of_worker; /* CRIU does not restore the process; see workers/workers.h */
};

/* An epoll entry of an exported connection, with the fds that `pid` has for both. They are sorted by PID. */
struct fastpath_image_epoll_entry {
	int32_t pid, epoll, fd;
	uint32_t events;
	uint64_t data;
};

/* An epoll set, with the text that CRIU gets in place of its fdinfo. They are sorted by kcmp(2). */
struct fastpath_image_epoll_set {
	int32_t pid, fd;
	uint64_t text, len; /* a range in the bytes */
};

struct fastpath_image {
	struct fastpath_image_header header;
	const struct fastpath_sockopt_set *profile;
	const struct fastpath_image_tcp_connection *connection;
	const struct fastpath_image_fd *fd;
	const struct fastpath_image_epoll_entry *entry;
	const struct fastpath_image_epoll_set *epoll;
	const char *byte;
	void *map;
	size_t map_size;
};

static inline size_t fastpath_image_count_section_items(const struct fastpath_image *im,
							enum fastpath_section of)
{
	return im->header.count[of];
}

struct fastpath_worker_socket_fd_table {
	int32_t pid;  /* of the worker */
	int32_t fd[]; /* its socket for each connection */
};

static inline size_t fastpath_worker_socket_fd_table_size(const struct fastpath_image *im)
{
	return sizeof(struct fastpath_worker_socket_fd_table) +
	       fastpath_image_count_section_items(im, FASTPATH_CONNECTION) * sizeof(int32_t);
}

/* These return 0 or -errno. fastpath_image_parse() only finds the sections in 8-byte aligned `data`. */
int fastpath_image_parse(struct fastpath_image *im, const void *data, size_t size);
int fastpath_image_open_at_dirfd(struct fastpath_image *im, int dir);
int fastpath_image_open(struct fastpath_image *im, const char *dir);
int fastpath_image_write(const struct fastpath_image *im, const char *dir);
void fastpath_image_close(struct fastpath_image *im);
/* Returns true if all indexes, offsets and lengths are in range, and the fds are sorted. */
bool fastpath_image_is_valid(const struct fastpath_image *im);
/* Returns the index of the first fd that is not before (pid, fd). It may be the number of fds. */
size_t fastpath_image_fd_index_lower_bound(const struct fastpath_image *im, int pid, int fd);
/* Returns the connection of an fd, or FASTPATH_VISIBLE. A closed image has none. */
uint32_t fastpath_image_connection_of_fd(const struct fastpath_image *im, int pid, int fd);
/* Orders two open files as kcmp(2) does. Returns -1, 0 or 1, or -2 if they cannot be compared. */
int fastpath_kcmp_open_files(int pid, int fd, int other_pid, int other_fd);

#endif
