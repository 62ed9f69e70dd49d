// SPDX-License-Identifier: GPL-2.0
#include "recent.h"

#include <linux/hash.h>
#include <linux/hrtimer.h>
#include <linux/percpu.h>
#include <linux/timer.h>
#include <net/tcp.h>

#include "../compat/tcp.h"
#include "spares.h"

#define SET_BITS   6
#define WAYS	   4
#define LINGER	   (HZ / 25)		 /* minimum jiffies before an unused pair is evicted */
#define WAKE_DELAY (100 * NSEC_PER_USEC) /* delay of a deferred wakeup */

struct recent {
	spinlock_t lock;
	struct pair *late;	       /* pair whose peer has a deferred wakeup */
	void (*wake)(struct sock *sk); /* callback for that wakeup */
	struct hrtimer waker;
	struct timer_list sweeper; /* pending while the cache is not empty */
	struct pair sets[1 << SET_BITS][WAYS];
};

static struct recent __percpu *recents;
static atomic_t flush_count; /* number of recent_flush() calls */

#define for_each_pair(p, r) for (p = (r)->sets[0]; p < (r)->sets[0] + (WAYS << SET_BITS); p++)

/* ---- deferred wakeups ---- */
static void run_deferred_wakeup(struct recent *r)
{
	struct sock *peer = r->late ? r->late->peer : NULL;

	lockdep_assert_held(&r->lock);
	if (!peer)
		return;
	WRITE_ONCE(r->late, NULL);
	bh_lock_sock(peer);
	if (!sock_flag(peer, SOCK_DEAD) && tcp_epollin_ready(peer, READ_ONCE(peer->sk_rcvlowat)))
		r->wake(peer);
	bh_unlock_sock(peer);
}

static enum hrtimer_restart wake_timer_expired(struct hrtimer *timer)
{
	struct recent *r = container_of(timer, struct recent, waker);

	spin_lock(&r->lock);
	run_deferred_wakeup(r);
	spin_unlock(&r->lock);
	return HRTIMER_NORESTART;
}

void recent_wake_later(struct pair *p, void (*wake)(struct sock *sk))
{
	struct recent *r = this_cpu_ptr(recents);

	if (r->late == p)
		return;
	run_deferred_wakeup(r);
	r->wake = wake;
	WRITE_ONCE(r->late, p);
	if (!hrtimer_is_queued(&r->waker))
		hrtimer_start(&r->waker, WAKE_DELAY, HRTIMER_MODE_REL_PINNED_SOFT);
}

void recent_wake(void)
{
	struct recent *r = raw_cpu_ptr(recents);

	if (likely(!READ_ONCE(r->late)))
		return;
	spin_lock_bh(&r->lock);
	run_deferred_wakeup(r);
	spin_unlock_bh(&r->lock);
}

/* ---- eviction ---- */
/* `next` is the socket whose pair replaces this one, or NULL. */
static void drop(struct recent *r, struct pair *p, const struct sock *next)
{
	if (!p->sk)
		return;
	if (r->late == p)
		run_deferred_wakeup(r);
	if (p->sk != next)
		pair_idle(p);
	pair_put(p);
}

static void sweep(struct timer_list *timer)
{
	struct recent *r = container_of(timer, struct recent, sweeper);
	bool some = false;
	struct pair *p;

	spin_lock(&r->lock);
	for_each_pair(p, r)
	{
		if (p->sk && tcp_jiffies32 - p->tick >= LINGER && pair_idle(p))
			drop(r, p, NULL);
		some |= !!p->sk;
	}
	if (some)
		mod_timer(&r->sweeper, jiffies + LINGER);
	else
		spares_free();
	spin_unlock(&r->lock);
}

void recent_flush(void)
{
	struct pair *p;
	int cpu;

	/* Fully ordered, so that a reader of the new count also sees the caller's earlier changes. */
	atomic_inc_return(&flush_count);
	for_each_possible_cpu(cpu)
	{
		struct recent *r = per_cpu_ptr(recents, cpu);

		spin_lock_bh(&r->lock);
		for_each_pair(p, r) drop(r, p, NULL);
		spin_unlock_bh(&r->lock);
	}
}

/* ---- lookup ---- */
static struct recent *lock_this_cpu(void) __acquires(recents)
{
	struct recent *r;

	local_bh_disable();
	r = this_cpu_ptr(recents);
	spin_lock(&r->lock);
	return r;
}

void recent_put(void) __releases(recents)
{
	spin_unlock(&this_cpu_ptr(recents)->lock);
	local_bh_enable();
}

static struct pair *set_of(struct recent *r, const struct sock *sk)
{
	return r->sets[hash_ptr(sk, SET_BITS)];
}

/* Return the socket's cache entry, else a free one, else the oldest. */
static struct pair *choose_entry(struct recent *r, const struct sock *sk)
{
	struct pair *set = set_of(r, sk), *best = set;

	for (struct pair *p = set; p < set + WAYS; p++) {
		if (p->sk == sk)
			return p;
		if (best->sk && (!p->sk || before(p->tick, best->tick)))
			best = p;
	}
	return best;
}

static noinline struct pair *refresh_pair(struct sock *sk) __acquires(recents)
{
	struct pair found, *p;
	struct recent *r;

	for (;;) {
		const int before = atomic_read_acquire(&flush_count);

		pair_find(&found, sk);
		r = lock_this_cpu();
		if (atomic_read(&flush_count) == before)
			break;
		pair_put(&found);
		recent_put();
	}
	p = choose_entry(r, sk);
	drop(r, p, found.peer ? sk : NULL);
	*p = found;
	if (!timer_pending(&r->sweeper))
		mod_timer(&r->sweeper, jiffies + LINGER);
	return p;
}

struct pair *recent_get(struct sock *sk) __acquires(recents)
{
	struct pair *set = set_of(lock_this_cpu(), sk);

	for (struct pair *p = set; p < set + WAYS; p++)
		if (p->sk == sk && p->tick == tcp_jiffies32)
			return p;
	recent_put();
	return refresh_pair(sk);
}

/* ---- init and exit ---- */
int __init recent_init(void)
{
	int cpu;

	recents = alloc_percpu(struct recent);
	if (!recents)
		return -ENOMEM;
	for_each_possible_cpu(cpu)
	{
		struct recent *r = per_cpu_ptr(recents, cpu);

		spin_lock_init(&r->lock);
		timer_setup(&r->sweeper, sweep, TIMER_PINNED);
		ssi_hrtimer_setup(&r->waker, wake_timer_expired, HRTIMER_MODE_REL_PINNED_SOFT);
	}
	spares_init();
	return 0;
}

void recent_exit(void)
{
	int cpu;

	for_each_possible_cpu(cpu)
	{
		timer_shutdown_sync(&per_cpu_ptr(recents, cpu)->sweeper);
		hrtimer_cancel(&per_cpu_ptr(recents, cpu)->waker);
	}
	recent_flush();
	spares_exit();
	free_percpu(recents);
}
