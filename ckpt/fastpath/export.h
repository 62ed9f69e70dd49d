/* SPDX-License-Identifier: GPL-2.0 */
/* Internal interface between the steps of fastpath_export_sockets(). */
#ifndef SSI_CKPT_FASTPATH_EXPORT_H
#define SSI_CKPT_FASTPATH_EXPORT_H

#include <sys/types.h>

#include "ckpt/fastpath/image.h"

/* An array that grows. */
struct fastpath_export_buffer {
	void *data;
	size_t len, size; /* used and allocated bytes */
};

/* Returns the address of the copy. If `data` is NULL, the new bytes are not initialised. */
void *fastpath_export_buffer_append(struct fastpath_export_buffer *l, const void *data, size_t len);

struct fastpath_export_fd_entry {
	struct tcp_export is;
	pid_t pid;
	bool is_of_worker;
	bool is_relayed;			/* a loopback connection with another program */
	struct fastpath_export_fd_entry *first; /* the first fd of the same connection; NULL for other files */
	/* The remaining fields are valid in the first fd. */
	uint32_t holders; /* number of fds */
	bool hidden;	  /* each step clears this for the connections that it cannot handle */
	uint32_t profile, index;
	uint64_t queues;
};

struct fastpath_export_state {
	struct fastpath_export_fd_entry *fd; /* sorted by PID and number */
	size_t fds;
	struct fastpath_export_buffer profiles, entries, epolls, bytes; /* sections of the image */
};

static inline bool fastpath_is_fd_hidden_from_criu(const struct fastpath_export_fd_entry *f)
{
	return f && f->first && f->first->hidden;
}

/* iterator.c: appends a struct fastpath_export_fd_entry for each fd of the process. Returns 0 or -errno. */
int fastpath_export_list_process_fds(pid_t pid, struct fastpath_export_buffer *fds);
/* The same for each open TCP socket of the node, without the fields that describe an fd. */
int fastpath_export_list_node_sockets(struct fastpath_export_buffer *fds);

/* export.c: returns true if the fast path can migrate a connection in this state. */
bool fastpath_export_is_simple(const struct tcp_export_state *s);

/*
 * profile.c: reads the options of the socket. Returns false if it has an option that the fast path does not
 * migrate.
 */
bool fastpath_export_read_sockopts_if_supported(int fd, bool ipv6, struct fastpath_sockopt_set *p);
/* Omits that check, which takes hundreds of system calls. */
void fastpath_export_read_sockopts(int fd, struct fastpath_sockopt_set *p);

/* epoll.c: the last step, which fills `entries` and `epolls`. Returns 0 or -errno. */
int fastpath_export_epoll_entries(struct fastpath_export_state *x);

#endif
