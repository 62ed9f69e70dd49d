// SPDX-License-Identifier: GPL-2.0
#include <linux/module.h>
#include <linux/net.h>
#include <linux/tracepoint.h>
#include <linux/workqueue.h>
#include <net/inet_common.h>
#include <net/tcp.h>

#include "groups.h"
#include "receive.h"
#include "recent.h"
#include "route.h"
#include "send.h"
#include "sockets.h"
#include "spin.h"

/*
 * The proto_ops of one address family. `plain` is the kernel's; the others are modified copies owned by
 * this module.
 */
struct family {
	const struct proto_ops *plain; /* NULL if the kernel lacks this family */
	struct proto_ops fresh;	       /* used until the peer's location is known */
	struct proto_ops near;	       /* the peer's address is local */
	struct proto_ops afar;	       /* the peer is remote, so data goes straight to TCP */
};

static struct family family4 __ro_after_init;
static struct family family6 __ro_after_init;

static const struct family *family_of(const struct sock *sk)
{
	return sk->sk_family == AF_INET6 ? &family6 : &family4;
}

static bool are_ours(const struct proto_ops *ops)
{
	return ops->owner == THIS_MODULE;
}

static bool is_established(const struct sock *sk)
{
	return READ_ONCE(sk->sk_state) == TCP_ESTABLISHED;
}

/* ---- send, receive and poll ---- */
/*
 * Send the remainder through TCP. After a partial send, an error and its SIGPIPE are deferred to the next
 * call.
 */
static int send_rest(struct socket *sock, struct msghdr *msg, size_t done)
{
	int rest;

	msg->msg_flags |= MSG_NOSIGNAL;
	rest = family_of(sock->sk)->plain->sendmsg(sock, msg, msg_data_left(msg));
	if (rest == -ECONNRESET || rest == -ETIMEDOUT || rest == -ECONNABORTED)
		cmpxchg(&sock->sk->sk_err, 0, -rest);
	return done + max(rest, 0);
}

static int near_sendmsg(struct socket *sock, struct msghdr *msg, size_t size)
{
	struct sock *sk = sock->sk;
	const size_t done = likely(is_established(sk)) ? bypass_send(sk, msg) : 0;

	if (unlikely(!done))
		return family_of(sk)->plain->sendmsg(sock, msg, size);
	return likely(!msg_data_left(msg)) ? done : send_rest(sock, msg, done);
}

static int near_recvmsg(struct socket *sock, struct msghdr *msg, size_t len, int flags)
{
	struct sock *sk = sock->sk;
	const int ret = likely(is_established(sk)) ? bypass_receive(sk, msg, len, flags) : 0;

	return ret ?: family_of(sk)->plain->recvmsg(sock, msg, len, flags);
}

static __poll_t near_poll(struct file *file, struct socket *sock, struct poll_table_struct *wait)
{
	if (!(poll_requested_events(wait) & EPOLLOUT))
		spin_if_expected(sock->sk);
	return tcp_poll(file, sock, wait);
}

/* Return the proto_ops for this call. Once the socket is connected, also install them for later calls. */
static const struct proto_ops *select_ops(struct socket *sock)
{
	const struct family *f = family_of(sock->sk);
	const struct proto_ops *ops;

	if (!is_established(sock->sk))
		return f->plain;
	ops = route_may_be_here(sock->sk) ? &f->near : &f->afar;
	cmpxchg(&sock->ops, &f->fresh, ops);
	return ops;
}

static int fresh_sendmsg(struct socket *sock, struct msghdr *msg, size_t size)
{
	return select_ops(sock)->sendmsg(sock, msg, size);
}

static int fresh_recvmsg(struct socket *sock, struct msghdr *msg, size_t len, int flags)
{
	return select_ops(sock)->recvmsg(sock, msg, len, flags);
}

/* ---- sockets whose original proto_ops were restored ---- */
/*
 * Other threads may remain inside this module's functions indefinitely, so the module stays pinned until
 * the socket is closed.
 */
struct given_back {
	struct list_head link;
	struct sock *sk; /* references to the socket and to this module are held */
};

static LIST_HEAD(given_back);
static DEFINE_MUTEX(given_back_lock);
static void release_closed(struct work_struct *work);
static DECLARE_DELAYED_WORK(release_work, release_closed);

static void release_closed(struct work_struct *work)
{
	struct given_back *g, *next;

	mutex_lock(&given_back_lock);
	list_for_each_entry_safe(g, next, &given_back, link)
	{
		cond_resched();
		if (!sock_flag(g->sk, SOCK_DEAD))
			continue;
		list_del(&g->link);
		sock_put(g->sk);
		kfree(g);
		module_put(THIS_MODULE);
	}
	if (!list_empty(&given_back))
		schedule_delayed_work(&release_work, HZ);
	mutex_unlock(&given_back_lock);
}

static int restore_plain_ops(struct socket *sock)
{
	struct given_back *g = kmalloc(sizeof(*g), GFP_KERNEL_ACCOUNT);
	const struct proto_ops *ops = READ_ONCE(sock->ops);

	if (!g)
		return -ENOMEM;
	do {
		if (!are_ours(ops)) {
			kfree(g);
			return 0;
		}
	} while (!try_cmpxchg(&sock->ops, &ops, family_of(sock->sk)->plain));
	/* closing the socket drops a reference to the owner of its proto_ops */
	__module_get(family_of(sock->sk)->plain->owner);
	g->sk = sock->sk;
	sock_hold(g->sk);
	mutex_lock(&given_back_lock);
	list_add(&g->link, &given_back);
	schedule_delayed_work(&release_work, HZ);
	mutex_unlock(&given_back_lock);
	return 0;
}

/*
 * ULPs such as TLS assume that a socket has TCP's proto_ops and keep copies of them, so restore the
 * original ones first.
 */
static int own_setsockopt(struct socket *sock, int level, int name, sockptr_t value, unsigned int len)
{
	if ((level == SOL_TCP && name == TCP_ULP) || (level == SOL_IPV6 && name == IPV6_ADDRFORM)) {
		const int err = restore_plain_ops(sock);

		if (err)
			return err;
	}
	return sock_common_setsockopt(sock, level, name, value, len);
}

/* ---- installing the module's proto_ops ---- */
static bool in_registered_cgroup(struct sock *sk)
{
	bool named;

	rcu_read_lock();
	named = groups_find(sk);
	rcu_read_unlock();
	return named;
}

/*
 * Probe for the inet_sock_set_state tracepoint. It acts only within connect() and listen(), where the
 * caller owns the socket and keeps its file open. Kernel sockets have no file and are skipped.
 */
static void on_state_change(void *unused, const struct sock *sk, int old, int state)
{
	struct socket *sock = sk->sk_socket;
	const struct proto_ops *ops;
	const struct family *f;

	if ((state != TCP_SYN_SENT && state != TCP_LISTEN) || sk->sk_protocol != IPPROTO_TCP || !sock ||
	    !sock->file)
		return;
	f = family_of(sk);
	ops = READ_ONCE(sock->ops);
	if (ops == &f->near || ops == &f->afar) /* the socket is being reused for a new connection */
		cmpxchg(&sock->ops, ops, &f->fresh);
	if (ops != f->plain || !in_registered_cgroup(sock->sk) || !try_module_get(THIS_MODULE))
		return;
	module_put(cmpxchg(&sock->ops, ops, &f->fresh) == ops ? ops->owner : THIS_MODULE);
}

/* ---- init and exit ---- */
static struct tracepoint *state_tracepoint;

/* The tracepoint is not exported, so find it by name. */
static void find_state_tracepoint(struct tracepoint *tp, void *unused)
{
	if (!strcmp(tp->name, "inet_sock_set_state"))
		state_tracepoint = tp;
}

static void __init make_family(struct family *f, const struct proto_ops *plain)
{
	f->plain = plain;
	f->afar = *plain;
	f->afar.owner = THIS_MODULE;
	f->afar.setsockopt = own_setsockopt;
	f->fresh = f->near = f->afar;
	f->fresh.sendmsg = fresh_sendmsg;
	f->fresh.recvmsg = fresh_recvmsg;
	f->near.sendmsg = near_sendmsg;
	f->near.recvmsg = near_recvmsg;
	f->near.poll = near_poll;
}

/*
 * TLS copies the proto_ops of the first socket that requests it, even if the request fails, and uses them
 * for all TLS sockets of that family. They must never be this module's, but a setsockopt() that races with
 * connect() can get past own_setsockopt(). So request TLS on a plain socket first.
 */
static void __init prime_tls(struct socket *sock)
{
	static char name[] __initdata = "tls";

	sock->ops->setsockopt(sock, SOL_TCP, TCP_ULP, KERNEL_SOCKPTR(name), sizeof(name));
}

/* The IPv6 proto_ops are not exported, so take them from a temporary socket. */
static int __init find_family(struct family *f, int af)
{
	struct socket *sock;
	int err = sock_create_kern(&init_net, af, SOCK_STREAM, IPPROTO_TCP, &sock);

	if (err)
		return err;
	make_family(f, sock->ops);
	prime_tls(sock);
	sock_release(sock);
	return 0;
}

int __init sockets_init(void)
{
	int err;

	err = find_family(&family4, AF_INET);
	if (err)
		return err;
	find_family(&family6, AF_INET6); /* may fail on a kernel without IPv6 */
	for_each_kernel_tracepoint(find_state_tracepoint, NULL);
	if (!state_tracepoint)
		return -ENOENT;
	err = recent_init();
	if (err)
		return err;
	err = tracepoint_probe_register(state_tracepoint, on_state_change, NULL);
	if (err)
		recent_exit();
	return err;
}

void sockets_exit(void)
{
	tracepoint_probe_unregister(state_tracepoint, on_state_change, NULL);
	tracepoint_synchronize_unregister();
	cancel_delayed_work_sync(&release_work);
	recent_exit();
}
