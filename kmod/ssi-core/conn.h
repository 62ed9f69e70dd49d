/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Export and import of TCP connections for migration. ssi/core.h describes the interface and ssi/conn.h the
 * file format.
 *
 *   conn.c         the EXPORT, IMPORT and RUN operations
 *   conn_socks.c   collects the TCP sockets of processes
 *   conn_file.c    reads and writes the file
 *   conn_export.c  saves one socket
 *   conn_plain.c   checks a socket for options that the file does not store
 *   conn_import.c  restores one socket
 */
#ifndef SSI_CORE_CONN_H
#define SSI_CORE_CONN_H

#include <linux/fs.h>
#include <linux/net.h>
#include <linux/netlink.h>
#include <linux/types.h>
#include <ssi/conn.h>

struct tcp_sock;

struct net;
struct sk_buff;

/* ---- operations: called in the requester's context, may sleep ---- */
struct conn_request {
	const struct sk_buff *skb; /* the request; its sender's capabilities are checked */
	struct net *net;
	const struct ssi_conn_task *tasks;
	u32 ntasks;
	u32 fd; /* fd of the current task, for conn_export() and conn_import() */
	struct netlink_ext_ack *extack;
};

/* These return the number of connections, or -errno with an extack message. */
int conn_export(const struct conn_request *rq);
int conn_import(const struct conn_request *rq);
int conn_try(const struct conn_request *rq);
int conn_run(const struct conn_request *rq, u32 advance_ms);

/* ---- collecting the TCP sockets of processes ---- */
struct conn_fd {
	struct sock *sk;   /* a reference is held */
	struct file *file; /* a reference is held, or NULL */
	u32 task;	   /* ssi_conn_task.name of the process */
	u32 fd;
	bool exported; /* exported by this request */
};

struct conn_socks {
	struct conn_fd *fds;
	u32 n;
	u32 room;
};

/*
 * conn_socks_get() collects all TCP socket fds. conn_socks_unique() keeps one fd per socket, and
 * conn_socks_index() sorts the fds for conn_socks_find().
 *
 * conn_socks_peek() is for running processes, and takes no file references. They would delay a close(), so
 * that epoll could still report the socket afterwards. A socket may therefore be closed at any time.
 */
int conn_socks_get(struct conn_socks *s, const struct conn_request *rq);
int conn_socks_peek(struct conn_socks *s, const struct conn_request *rq);
void conn_socks_unique(struct conn_socks *s);
void conn_socks_index(struct conn_socks *s);
struct socket *conn_socks_find(const struct conn_socks *s, u32 task, u32 fd);
void conn_socks_put(struct conn_socks *s);

/* ---- file I/O ---- */
struct conn_file {
	struct file *file; /* a reference is held */
	loff_t pos;
	u8 *buf;
	size_t room;
	size_t at;  /* when reading: bytes of buf already consumed */
	size_t len; /* valid bytes in buf */
};

int conn_file_open(struct conn_file *f, u32 fd, fmode_t mode, struct netlink_ext_ack *extack);
void conn_file_close(struct conn_file *f);

/*
 * The conn_put functions write to memory, so they may be called under a socket's lock; conn_flush() may
 * not. conn_put_room() reserves `len` bytes. conn_put_begin() opens a nested part and conn_put_end() sets
 * its length.
 */
int conn_put(struct conn_file *f, u16 type, const void *data, u32 len);
void *conn_put_room(struct conn_file *f, u16 type, u32 len);
int conn_put_begin(struct conn_file *f, u16 type, size_t *at);
void conn_put_end(struct conn_file *f, size_t at);
int conn_put_head(struct conn_file *f);
int conn_flush(struct conn_file *f);

/* A part of the file in memory. `data` is valid until the next part is read from the file. */
struct conn_part {
	const u8 *data;
	u32 len;
	u16 type;
	u16 flags;
};

int conn_get_head(struct conn_file *f);
/* Read the next complete part. Returns 0, -EINVAL, -EMSGSIZE, -ENOMEM or -EIO. */
int conn_get(struct conn_file *f, struct conn_part *part);
/*
 * Get the next part nested in `outer` and advance `outer`. Returns false at the end, or with -EINVAL in
 * *err if the part is malformed.
 */
bool conn_next_nested(struct conn_part *outer, struct conn_part *part, int *err);
/* Copy a part into a struct, truncating or zero-filling it to `size`. */
void conn_read(void *to, size_t size, const struct conn_part *part);

/* ---- single sockets ---- */
/*
 * Returns 1 if the socket was exported and silenced, 0 if it has no connection, or -errno with *why set.
 * Takes the socket's lock.
 */
int conn_export_one(struct sock *sk, const struct conn_fd *fd, struct conn_file *f, const char **why);
/* Fill in the family, addresses and ports. Call with the socket locked. */
void conn_addresses(const struct sock *sk, struct ssi_conn_ident *id);
/* Return true if the socket has no options besides those in the file. Call with the socket locked. */
bool conn_plain(const struct sock *sk);
/* A dry run of conn_export_one(). */
int conn_try_one(struct sock *sk, const char **why);
/* Shrink the send window to the data in flight, and return its previous end. Call with the socket locked. */
u32 conn_close_window(struct tcp_sock *tp);
/* Extend the send window to `end` again. Call with the socket locked. */
void conn_open_window(struct tcp_sock *tp, u32 end);
/* Stop the socket from sending anything until conn_run_one(). Call with the socket locked. */
void conn_silence(struct sock *sk);
/*
 * `part` is an SSI_CONN_CONNECTION. On error, *why is set and the socket is unconnected or in repair mode.
 */
int conn_import_one(struct socket *sock, const struct ssi_conn_ident *id, struct conn_part part,
		    const char **why);
int conn_ident(struct ssi_conn_ident *id, struct conn_part part);
/* Resume a silenced socket. Returns 1 if it was silenced, else 0. */
int conn_run_one(struct sock *sk, u32 advance_ms);

#endif
