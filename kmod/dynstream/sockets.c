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

/* The operations of one family. All but `plain` are copies of it that are ours. */
struct family {
	const struct proto_ops *plain; /* NULL: the kernel does not have the family */
	struct proto_ops fresh;	       /* until it is known where the other end is */
	struct proto_ops near;	       /* its address is one of this machine */
	struct proto_ops afar;	       /* it is not: data goes straight to TCP */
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

/* ---- data ----------------------------------------------------------------------------------- */
/* An error after some data is told at the next call, and so is the signal that goes with it. */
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
	const size_t done = likely(is_established(sk)) ? send_short(sk, msg) : 0;

	if (unlikely(!done))
		return family_of(sk)->plain->sendmsg(sock, msg, size);
	return likely(!msg_data_left(msg)) ? done : send_rest(sock, msg, done);
}

static int near_recvmsg(struct socket *sock, struct msghdr *msg, size_t len, int flags)
{
	struct sock *sk = sock->sk;
	const int ret = likely(is_established(sk)) ? receive_short(sk, msg, len, flags) : 0;

	return ret ?: family_of(sk)->plain->recvmsg(sock, msg, len, flags);
}

static __poll_t near_poll(struct file *file, struct socket *sock, struct poll_table_struct *wait)
{
	if (!(poll_requested_events(wait) & EPOLLOUT))
		spin_if_expected(sock->sk);
	return tcp_poll(file, sock, wait);
}

/* The operations for this call, and for all that follow once it is connected. */
static const struct proto_ops *placed(struct socket *sock)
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
	return placed(sock)->sendmsg(sock, msg, size);
}

static int fresh_recvmsg(struct socket *sock, struct msghdr *msg, size_t len, int flags)
{
	return placed(sock)->recvmsg(sock, msg, len, flags);
}

/* ---- sockets that were given back -------------------------------------------------------------- */
/* Other threads may be in a call of ours still, for any time: so the module stays until the socket is closed, as for all others. */
struct given_back {
	struct list_head link;
	struct sock *sk; /* references to it and to the module are held */
};

static LIST_HEAD(given_back);
static DEFINE_MUTEX(given_back_lock);
static void forget_closed(struct work_struct *work);
static DECLARE_DELAYED_WORK(forgetter, forget_closed);

static void forget_closed(struct work_struct *work)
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
		schedule_delayed_work(&forgetter, HZ);
	mutex_unlock(&given_back_lock);
}

static int give_back(struct socket *sock)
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
	__module_get(family_of(sock->sk)->plain->owner); /* to close a socket puts that of its operations */
	g->sk = sock->sk;
	sock_hold(g->sk);
	mutex_lock(&given_back_lock);
	list_add(&g->link, &given_back);
	schedule_delayed_work(&forgetter, HZ);
	mutex_unlock(&given_back_lock);
	return 0;
}

/* TLS and its like take the operations that they find for those of TCP, and keep copies of them. */
static int own_setsockopt(struct socket *sock, int level, int name, sockptr_t value, unsigned int len)
{
	if ((level == SOL_TCP && name == TCP_ULP) || (level == SOL_IPV6 && name == IPV6_ADDRFORM)) {
		const int err = give_back(sock);

		if (err)
			return err;
	}
	return sock_common_setsockopt(sock, level, name, value, len);
}

/* ---- whose sockets are ours ------------------------------------------------------------------- */
static bool is_named(struct sock *sk)
{
	bool named;

	rcu_read_lock();
	named = groups_find(sk);
	rcu_read_unlock();
	return named;
}

/*
 * Of connect() and listen(), by whom the socket is owned: so its file is open, and cannot be closed meanwhile.  Sockets of the kernel
 * have none.
 */
static void state_changes(void *unused, const struct sock *sk, int old, int state)
{
	struct socket *sock = sk->sk_socket;
	const struct proto_ops *ops;
	const struct family *f;

	if ((state != TCP_SYN_SENT && state != TCP_LISTEN) || sk->sk_protocol != IPPROTO_TCP || !sock ||
	    !sock->file)
		return;
	f = family_of(sk);
	ops = READ_ONCE(sock->ops);
	if (ops == &f->near || ops == &f->afar) /* it had another connection */
		cmpxchg(&sock->ops, ops, &f->fresh);
	if (ops != f->plain || !is_named(sock->sk) || !try_module_get(THIS_MODULE))
		return;
	module_put(cmpxchg(&sock->ops, ops, &f->fresh) == ops ? ops->owner : THIS_MODULE);
}

/* ---- life --------------------------------------------------------------------------------------- */
static struct tracepoint *states;

/* It is not exported by name. */
static void look(struct tracepoint *tp, void *unused)
{
	if (!strcmp(tp->name, "inet_sock_set_state"))
		states = tp;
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
 * TLS copies the operations of the first socket that asks for it, even in vain, for all its sockets of that family.  That must never be one
 * with ours, and a thread that is in setsockopt() already while another connects gets past own_setsockopt().  So a plain one asks first.
 */
static void __init show_to_tls(struct socket *sock)
{
	static char name[] __initdata = "tls";

	sock->ops->setsockopt(sock, SOL_TCP, TCP_ULP, KERNEL_SOCKPTR(name), sizeof(name));
}

/* Those of IPv6 are not exported by name: any socket has them. */
static int __init find_family(struct family *f, int af)
{
	struct socket *sock;
	int err = sock_create_kern(&init_net, af, SOCK_STREAM, IPPROTO_TCP, &sock);

	if (err)
		return err;
	make_family(f, sock->ops);
	show_to_tls(sock);
	sock_release(sock);
	return 0;
}

int __init sockets_init(void)
{
	int err;

	err = find_family(&family4, AF_INET);
	if (err)
		return err;
	find_family(&family6, AF_INET6); /* a kernel may lack it */
	for_each_kernel_tracepoint(look, NULL);
	if (!states)
		return -ENOENT;
	err = recent_init();
	if (err)
		return err;
	err = tracepoint_probe_register(states, state_changes, NULL);
	if (err)
		recent_exit();
	return err;
}

void sockets_exit(void)
{
	tracepoint_probe_unregister(states, state_changes, NULL);
	tracepoint_synchronize_unregister();
	cancel_delayed_work_sync(&forgetter);
	recent_exit();
}
