// SPDX-License-Identifier: GPL-2.0
/*
 * The EXPORT, IMPORT and RUN operations on the TCP connections of processes. Sockets are handled one at a
 * time, each under its own lock only. The caller keeps them consistent by stopping the processes and
 * holding their packets; failing to do so affects only those connections.
 */
#include <linux/sched/signal.h>
#include <net/sock.h>

#include "conn.h"

#define CONN_FLUSH (32u << 10) /* flush the buffer to the file at this size */

/* Report an error together with the process and fd of the socket that caused it. */
static int socket_error(const struct conn_request *rq, u32 task, u32 fd, int err, const char *why)
{
	NL_SET_ERR_MSG_FMT(rq->extack, "%u fd %u: %s", task, fd, why);
	return err;
}

static int file_error(const struct conn_request *rq, int err)
{
	if (err == -EPROTONOSUPPORT)
		NL_SET_ERR_MSG(rq->extack, "the connection file's format is not supported by this module");
	else if (err == -EINVAL || err == -EMSGSIZE)
		NL_SET_ERR_MSG(rq->extack, "the file is damaged or is not a connection file");
	else if (err != -ENOMEM)
		NL_SET_ERR_MSG(rq->extack, "the connection file cannot be read or written");
	return err;
}

static int check_killed(void)
{
	cond_resched();
	return fatal_signal_pending(current) ? -EINTR : 0;
}

/* ---- export ---- */
static int export_all(const struct conn_request *rq, struct conn_socks *s, struct conn_file *f, u32 *done)
{
	struct ssi_conn_end end = {};
	const char *why = NULL;
	int ret = conn_put_head(f);

	for (*done = 0; ret >= 0 && *done < s->n; ++*done) {
		struct conn_fd *fd = &s->fds[*done];

		ret = check_killed() ?: conn_export_one(fd->sk, fd, f, &why);
		if (ret < 0)
			return why ? socket_error(rq, fd->task, fd->fd, ret, why) : ret;
		fd->exported = ret;
		end.connections += ret;
		if (f->len >= CONN_FLUSH)
			ret = conn_flush(f);
	}
	if (ret >= 0)
		ret = conn_put(f, SSI_CONN_END, &end, sizeof(end)) ?: conn_flush(f);
	return ret < 0 ? file_error(rq, ret) : (int)end.connections;
}

int conn_export(const struct conn_request *rq)
{
	struct conn_socks s;
	struct conn_file f;
	u32 done = 0;
	int ret;

	ret = conn_socks_get(&s, rq);
	if (ret)
		return ret;
	ret = conn_file_open(&f, rq->fd, FMODE_WRITE, rq->extack);
	if (ret)
		goto put;
	conn_socks_unique(&s);
	ret = export_all(rq, &s, &f, &done);
	while (ret < 0 && done--)
		if (s.fds[done].exported)
			conn_run_one(s.fds[done].sk, 0);
	conn_file_close(&f);
put:
	conn_socks_put(&s);
	return ret;
}

int conn_try(const struct conn_request *rq)
{
	const char *why = NULL;
	struct conn_socks s;
	int ret, n = 0;
	u32 i;

	ret = conn_socks_peek(&s, rq);
	if (ret)
		return ret;
	conn_socks_unique(&s);
	for (i = 0; ret >= 0 && i < s.n; i++) {
		ret = check_killed() ?: conn_try_one(s.fds[i].sk, &why);
		if (ret < 0 && why)
			socket_error(rq, s.fds[i].task, s.fds[i].fd, ret, why);
		n += ret;
	}
	conn_socks_put(&s);
	return ret < 0 ? ret : n;
}

/* ---- import ---- */
static int import_connection(const struct conn_request *rq, const struct conn_socks *s,
			     const struct conn_part *part)
{
	const char *why = "the saved connection cannot be parsed";
	struct ssi_conn_ident id;
	struct socket *sock;
	int err;

	err = conn_ident(&id, *part);
	if (err)
		return file_error(rq, err);
	sock = conn_socks_find(s, id.task, id.fd);
	if (!sock)
		return socket_error(rq, id.task, id.fd, -ENOENT, "there is no TCP socket at this fd");
	err = conn_import_one(sock, &id, *part, &why);
	return err ? socket_error(rq, id.task, id.fd, err, why) : 0;
}

static int import_end(const struct conn_request *rq, const struct conn_part *part, u32 count)
{
	struct ssi_conn_end end;

	conn_read(&end, sizeof(end), part);
	return end.connections == count ? (int)count : file_error(rq, -EINVAL);
}

static int import_all(const struct conn_request *rq, const struct conn_socks *s, struct conn_file *f)
{
	struct conn_part part;
	u32 count = 0;
	int err;

	err = conn_get_head(f);
	if (err)
		return file_error(rq, err);
	for (;;) {
		err = check_killed();
		if (err)
			return err;
		err = conn_get(f, &part);
		if (!err && part.type == SSI_CONN_END)
			return import_end(rq, &part, count);
		if (!err && part.type != SSI_CONN_CONNECTION && part.flags & SSI_CONN_NEEDED)
			err = -EPROTONOSUPPORT;
		if (err)
			return file_error(rq, err);
		if (part.type != SSI_CONN_CONNECTION)
			continue;
		err = import_connection(rq, s, &part);
		if (err)
			return err;
		if (++count > s->n)
			return file_error(rq, -EINVAL);
	}
}

int conn_import(const struct conn_request *rq)
{
	struct conn_socks s;
	struct conn_file f;
	int ret;

	ret = conn_socks_get(&s, rq);
	if (ret)
		return ret;
	ret = conn_file_open(&f, rq->fd, FMODE_READ, rq->extack);
	if (ret)
		goto put;
	conn_socks_index(&s);
	ret = import_all(rq, &s, &f);
	conn_file_close(&f);
put:
	conn_socks_put(&s);
	return ret;
}

/* ---- run ---- */
int conn_run(const struct conn_request *rq, u32 advance_ms)
{
	struct conn_socks s;
	int ret, n = 0;
	u32 i;

	ret = conn_socks_get(&s, rq);
	if (ret)
		return ret;
	for (i = 0; i < s.n; i++) {
		n += conn_run_one(s.fds[i].sk, advance_ms);
		cond_resched();
	}
	conn_socks_put(&s);
	return n;
}
