// SPDX-License-Identifier: GPL-2.0
/*
 * Collect the TCP sockets of processes. References are taken under the lock of each fd table. When the
 * array is full, the lock is dropped to grow it, and the walk resumes at the same fd.
 */
#include <linux/bsearch.h>
#include <linux/cred.h>
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/in.h>
#include <linux/mm.h>
#include <linux/pid.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/slab.h>
#include <linux/sort.h>
#include <net/sock.h>

#include "conn.h"

#define CONN_SOCKS_ROOM 256

struct conn_walk {
	struct conn_socks *socks;
	struct net *net;
	u32 name;
	bool get_files;
	bool foreign; /* a socket from another network namespace was found */
};

static bool is_tcp(const struct sock *sk)
{
	return (sk->sk_family == AF_INET || sk->sk_family == AF_INET6) && sk->sk_type == SOCK_STREAM &&
	       sk->sk_protocol == IPPROTO_TCP;
}

/*
 * Called under task_lock() and the fd table's lock. Returns 0, or fd + 1 to stop the walk when the array is
 * full.
 */
static int get_socket(const void *arg, struct file *file, unsigned int fd)
{
	struct conn_walk *w = (void *)arg;
	struct socket *sock = sock_from_file(file);
	struct conn_socks *s = w->socks;

	if (!sock || !sock->sk || !is_tcp(sock->sk))
		return 0;
	if (!net_eq(sock_net(sock->sk), w->net)) {
		w->foreign = true;
		return 0;
	}
	if (s->n == s->room)
		return fd + 1;
	sock_hold(sock->sk);
	s->fds[s->n++] = (struct conn_fd){
		.sk = sock->sk, .file = w->get_files ? get_file(file) : NULL, .task = w->name, .fd = fd};
	return 0;
}

static int grow_fd_array(struct conn_socks *s)
{
	u32 room = s->room ? s->room * 2 : CONN_SOCKS_ROOM;
	struct conn_fd *fds;

	if (room > SSI_CONN_SOCKETS_MAX)
		return -EMFILE;
	fds = kvmalloc_array(room, sizeof(*fds), GFP_KERNEL_ACCOUNT);
	if (!fds)
		return -ENOMEM;
	if (s->n)
		memcpy(fds, s->fds, s->n * sizeof(*fds));
	kvfree(s->fds);
	s->fds = fds;
	s->room = room;
	return 0;
}

static int walk_task(struct conn_walk *w, struct task_struct *task)
{
	int err, next = 0;

	do {
		if (fatal_signal_pending(current))
			return -EINTR;
		err = w->socks->n == w->socks->room ? grow_fd_array(w->socks) : 0;
		if (err)
			return err;
		task_lock(task);
		next = task->files ? iterate_fd(task->files, next ? next - 1 : 0, get_socket, w) : 0;
		task_unlock(task);
		cond_resched();
	} while (next);
	return w->foreign ? -EXDEV : 0;
}

static bool may_trace(const struct sk_buff *skb, struct task_struct *task)
{
	bool may;

	rcu_read_lock();
	may = netlink_ns_capable(skb, __task_cred(task)->user_ns, CAP_SYS_PTRACE);
	rcu_read_unlock();
	return may;
}

static int get_task(struct conn_walk *w, const struct conn_request *rq, const struct ssi_conn_task *t)
{
	struct pid *pid = find_get_pid(t->pid);
	struct task_struct *task = pid ? get_pid_task(pid, PIDTYPE_TGID) : NULL;
	int err;

	put_pid(pid);
	if (!task) {
		NL_SET_ERR_MSG_FMT(rq->extack, "there is no process %u", t->pid);
		return -ESRCH;
	}
	w->name = t->name;
	err = may_trace(rq->skb, task) ? walk_task(w, task) : -EPERM;
	put_task_struct(task);
	if (err == -EPERM)
		NL_SET_ERR_MSG_FMT(rq->extack, "CAP_SYS_PTRACE over process %u is required", t->pid);
	else if (err == -EXDEV)
		NL_SET_ERR_MSG_FMT(rq->extack, "process %u has a TCP socket in another network namespace",
				   t->pid);
	else if (err == -EMFILE)
		NL_SET_ERR_MSG(rq->extack, "too many TCP sockets");
	return err;
}

static int collect(struct conn_socks *s, const struct conn_request *rq, bool get_files)
{
	struct conn_walk w = {.socks = s, .net = rq->net, .get_files = get_files};
	int err = 0;
	u32 i;

	*s = (struct conn_socks){};
	for (i = 0; !err && i < rq->ntasks; i++)
		err = get_task(&w, rq, &rq->tasks[i]);
	if (err)
		conn_socks_put(s);
	return err;
}

int conn_socks_get(struct conn_socks *s, const struct conn_request *rq)
{
	return collect(s, rq, true);
}

int conn_socks_peek(struct conn_socks *s, const struct conn_request *rq)
{
	return collect(s, rq, false);
}

static void put_socket(const struct conn_fd *fd)
{
	sock_put(fd->sk);
	if (fd->file)
		fput(fd->file);
}

static int compare(unsigned long a, unsigned long b)
{
	return a < b ? -1 : a > b;
}

static int by_socket(const void *a, const void *b)
{
	const struct conn_fd *x = a, *y = b;

	return compare((unsigned long)x->sk, (unsigned long)y->sk);
}

void conn_socks_unique(struct conn_socks *s)
{
	u32 i, n = 0;

	sort(s->fds, s->n, sizeof(*s->fds), by_socket, NULL);
	for (i = 0; i < s->n; i++) {
		if (n && s->fds[n - 1].sk == s->fds[i].sk)
			put_socket(&s->fds[i]);
		else
			s->fds[n++] = s->fds[i];
	}
	s->n = n;
}

static int by_fd(const void *a, const void *b)
{
	const struct conn_fd *x = a, *y = b;

	return compare(x->task, y->task) ?: compare(x->fd, y->fd);
}

void conn_socks_index(struct conn_socks *s)
{
	sort(s->fds, s->n, sizeof(*s->fds), by_fd, NULL);
}

struct socket *conn_socks_find(const struct conn_socks *s, u32 task, u32 fd)
{
	const struct conn_fd key = {.task = task, .fd = fd};
	const struct conn_fd *at = s->n ? bsearch(&key, s->fds, s->n, sizeof(key), by_fd) : NULL;

	return at ? sock_from_file(at->file) : NULL;
}

void conn_socks_put(struct conn_socks *s)
{
	u32 i;

	for (i = 0; i < s->n; i++) {
		put_socket(&s->fds[i]);
		cond_resched();
	}
	kvfree(s->fds);
	*s = (struct conn_socks){};
}
