// SPDX-License-Identifier: GPL-2.0
/*
 * The hold queue is a network device that queues transmitted packets by port and later reinjects them as
 * received packets. See ssi/core.h for the port states.
 *
 * Locking: hold_dev.lock (BH disabled) protects the ports, queues and counters, and is taken on the
 * transmit path. The mutex hold_dev.control is taken before it and serializes the four user-space
 * operations and teardown. While control is held, no port leaves the table. Packets are reinjected with
 * only control held, so the stack may transmit into the queue again.
 */
#include <linux/etherdevice.h>
#include <linux/hashtable.h>
#include <linux/if_arp.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <linux/jhash.h>
#include <linux/module.h>
#include <linux/netdevice.h>
#include <linux/random.h>
#include <linux/skbuff.h>
#include <linux/tcp.h>
#include <linux/user_namespace.h>
#include <net/dst.h>
#include <net/ip.h>
#include <net/ipv6.h>
#include <net/rtnetlink.h>

#include <ssi/dip_segment.h>

#include "hold.h"

#define CREATE_TRACE_POINTS
#include "trace.h"

#define HOLD_MTU	65500 /* large enough for any interface */
#define HOLD_TICK	(HZ / 2)
#define HOLD_PORTS_BITS 10
#define HOLD_HEADERS	128u /* bytes to pull; covers the headers of almost all packets */
#define HOLD_TRAILS	32u  /* fragmented datagrams that are tracked at a time */
#define HOLD_BATCH	32   /* packets per reinjection batch; small relative to a CPU's backlog */
#define HOLD_SEEN_BITS	14   /* sized for a full queue, about 80,000 segments */

/* The memory limit that a packet counts against: established connections, or handshakes and datagrams. */
enum hold_share { HOLD_KNOWN, HOLD_STRANGER, HOLD_SHARES };
static const size_t hold_share_max[HOLD_SHARES] = {SSI_HOLD_BYTES_MAX, SSI_HOLD_STRANGERS_MAX};

struct hold_port;

/* Stored in skb->cb while a packet is queued. */
struct hold_cb {
	struct hlist_node seen; /* in hold_dev.seen; unhashed if the packet is exempt from deduplication */
	const struct hold_port *port;
	struct dip_segment segment; /* all zero for non-TCP packets */
	u32 since;		    /* jiffies when queued */
	u8 share;
	bool users; /* counted in hold_users_bytes */
};

/* Maps a fragmented datagram to the port of its first fragment, because later fragments have no ports. */
struct hold_trail {
	union dip_addr from;
	u32 id;
	struct hold_key key;
};

struct hold_port {
	struct hlist_node node;
	struct list_head passing; /* on hold_dev.passing in state PASSING */
	struct hold_key key;
	enum ssi_hold_state state;
	struct sk_buff_head queue; /* protected by hold_dev.lock; its own lock is unused */
	u32 since;		   /* jiffies at the HOLD request */
	u32 held_max;		   /* longest queueing time, in jiffies */
	u64 reasons[SSI_HOLD_REASON_COUNT];
};

struct hold_dev {
	struct net_device *dev;
	struct mutex control;
	bool dead; /* protected by `control` */
	spinlock_t lock;
	DECLARE_HASHTABLE(ports, HOLD_PORTS_BITS);
	DECLARE_HASHTABLE(seen, HOLD_SEEN_BITS); /* queued segments of all ports, for deduplication */
	struct list_head passing;		 /* ports in state PASSING, oldest first */
	unsigned int nports;
	struct hold_trail trails[HOLD_TRAILS];
	unsigned int ntrails; /* total ever added; a new entry replaces the oldest */
	size_t bytes[HOLD_SHARES];
	struct delayed_work tick;
};

/*
 * Bytes queued in all namespaces of unprivileged users. This needs a global limit, because the memory is
 * not charged to anyone and a user can create any number of queues.
 */
static atomic_long_t hold_users_bytes;

/* A random seed, so that senders cannot provoke hash collisions. */
static u32 hold_seed __ro_after_init;

static struct hold_cb *hold_cb(struct sk_buff *skb)
{
	BUILD_BUG_ON(sizeof(struct hold_cb) > sizeof_field(struct sk_buff, cb));
	return (struct hold_cb *)skb->cb;
}

/* ---- packet classification ---- */
/*
 * Parse the linear part of the packet. Skip the length checks for GSO packets, which have no padding and
 * may exceed the length in their headers.
 */
static bool parse(const struct sk_buff *skb, struct dip_flow *f, struct dip_cursor *c)
{
	memset(f, 0, sizeof(*f));
	*c = (struct dip_cursor){
		.p = skb->data,
		.end = skb->data + skb_headlen(skb),
		.left = skb->len,
		.check = !skb_is_gso(skb),
	};
	dip_parse_at(f, c);
	return !f->malformed;
}

static struct hold_key key_of(const struct dip_flow *f)
{
	struct hold_key key = {.port = ntohs(f->lport), .proto = f->proto};

	if (f->family == DIP_INET)
		ipv6_addr_set_v4mapped(f->laddr.a4, &key.addr);
	else
		memcpy(&key.addr, &f->laddr, sizeof(key.addr));
	return key;
}

static u32 source_of(const struct dip_flow *f)
{
	return f->family == DIP_INET ? (__force u32)f->raddr.a4
				     : jhash(&f->raddr, sizeof(f->raddr), hold_seed);
}

/* Parse the packet's flow and initialize its cb. Returns false if the packet cannot be held. */
static bool classify(struct sk_buff *skb, struct dip_flow *f, struct hold_cb *cb)
{
	struct dip_cursor c;

	if (!parse(skb, f, &c) && (!pskb_may_pull(skb, min(skb->len, HOLD_HEADERS)) || !parse(skb, f, &c)))
		return false;
	/*
	 * Accept later fragments of any protocol, because in IPv6 only the first fragment shows the
	 * upper-layer protocol.
	 */
	if (f->flags & DIP_F_ERROR ||
	    (!(f->flags & DIP_F_LATER) && f->proto != IPPROTO_TCP && f->proto != IPPROTO_UDP))
		return false;
	memset(cb, 0, sizeof(*cb));
	cb->share = HOLD_STRANGER;
	if (f->proto == IPPROTO_TCP && !(f->flags & DIP_F_LATER)) {
		cb->segment = dip_segment_at(&c, source_of(f));
		cb->share = cb->segment.flags & DIP_SEG_SYN ? HOLD_STRANGER : HOLD_KNOWN;
	}
	return true;
}

/* ---- ports ---- */
static struct hold_port *port_find(struct hold_dev *d, const struct hold_key *key)
{
	struct hold_port *p;

	lockdep_assert_held(&d->lock);
	hash_for_each_possible(d->ports, p, node, key->port)
	{
		if (p->key.port == key->port && !memcmp(&p->key, key, sizeof(*key)))
			return p;
	}
	return NULL;
}

/* Complete the key of a later fragment, which has only the address, from its first fragment. */
static bool find_fragment_key(const struct hold_dev *d, const struct dip_flow *f, struct hold_key *key)
{
	lockdep_assert_held(&d->lock);
	for (unsigned int back = 1; back <= min(d->ntrails, HOLD_TRAILS); back++) {
		const struct hold_trail *t = &d->trails[(d->ntrails - back) % HOLD_TRAILS];

		if (t->id == f->frag_id && addr_equal(&t->from, &f->raddr) &&
		    ipv6_addr_equal(&t->key.addr, &key->addr)) {
			*key = t->key;
			return true;
		}
	}
	return false;
}

/* Find the held port of a packet or fragment. A first fragment is recorded for the later ones. */
static struct hold_port *port_of(struct hold_dev *d, const struct dip_flow *f)
{
	struct hold_key key = key_of(f);
	struct hold_port *p;

	lockdep_assert_held(&d->lock);
	if (f->flags & DIP_F_LATER && !find_fragment_key(d, f, &key))
		return NULL;
	p = port_find(d, &key);
	if (p && (f->flags & (DIP_F_FRAG | DIP_F_LATER)) == DIP_F_FRAG)
		d->trails[d->ntrails++ % HOLD_TRAILS] = (struct hold_trail){f->raddr, f->frag_id, key};
	return p;
}

static void port_count(struct hold_dev *d, struct hold_port *p, unsigned int len, enum ssi_hold_reason reason)
{
	lockdep_assert_held(&d->lock);
	p->reasons[reason]++;
	trace_ssi_hold(d->dev, &p->key, len, reason);
}

static void port_set_state(struct hold_dev *d, struct hold_port *p, enum ssi_hold_state state)
{
	lockdep_assert_held(&d->lock);
	list_del_init(&p->passing);
	p->state = state;
	if (state == SSI_HOLD_PASSING)
		list_add_tail(&p->passing, &d->passing);
}

/* ---- per-port queues ---- */
static u32 segment_hash(const struct dip_segment *s)
{
	return jhash_3words(s->source, (__force u32)s->seq, (__force u32)s->sport << 16 | s->len, hold_seed);
}

static bool queue_has(const struct hold_dev *d, const struct hold_port *p, const struct dip_segment *s,
		      u32 hash)
{
	struct hold_cb *cb;

	lockdep_assert_held(&d->lock);
	hash_for_each_possible(d->seen, cb, seen, hash)
	{
		if (cb->port == p && !memcmp(&cb->segment, s, sizeof(*s)))
			return true;
	}
	return false;
}

static void queue_put(struct hold_dev *d, struct hold_port *p, struct sk_buff *skb, u32 hash)
{
	struct hold_cb *cb = hold_cb(skb);

	lockdep_assert_held(&d->lock);
	cb->since = (u32)jiffies;
	cb->port = p;
	INIT_HLIST_NODE(&cb->seen);
	if (dip_segment_counts_once(&cb->segment))
		hash_add(d->seen, &cb->seen, hash);
	d->bytes[cb->share] += skb->truesize;
	if (cb->users)
		atomic_long_add(skb->truesize, &hold_users_bytes);
	__skb_queue_tail(&p->queue, skb);
}

static struct sk_buff *queue_take(struct hold_dev *d, struct hold_port *p)
{
	struct sk_buff *skb = __skb_dequeue(&p->queue);
	struct hold_cb *cb;

	lockdep_assert_held(&d->lock);
	if (!skb)
		return NULL;
	cb = hold_cb(skb);
	hash_del(&cb->seen);
	d->bytes[cb->share] -= skb->truesize;
	if (cb->users)
		atomic_long_sub(skb->truesize, &hold_users_bytes);
	p->held_max = max(p->held_max, (u32)jiffies - cb->since);
	return skb;
}

/* Move all queued packets to `freed`, which the caller purges after unlocking. */
static void queue_clear(struct hold_dev *d, struct hold_port *p, struct sk_buff_head *freed)
{
	struct sk_buff *skb;

	while ((skb = queue_take(d, p))) {
		port_count(d, p, skb->len, SSI_HOLD_R_DISCARDED);
		__skb_queue_tail(freed, skb);
	}
}

static void port_remove(struct hold_dev *d, struct hold_port *p, struct sk_buff_head *freed)
{
	lockdep_assert_held(&d->lock);
	queue_clear(d, p, freed);
	hash_del(&p->node);
	list_del(&p->passing);
	d->nports--;
	kfree(p);
}

/* ---- enqueueing ---- */
static bool has_room(const struct hold_dev *d, const struct hold_port *p, const struct hold_cb *cb,
		     unsigned int truesize)
{
	size_t max = hold_share_max[cb->share];

	if ((u32)jiffies - p->since < msecs_to_jiffies(SSI_HOLD_FLIGHT_MS))
		max -= max / 8;
	if (cb->users && atomic_long_read(&hold_users_bytes) + truesize > SSI_HOLD_BYTES_MAX)
		return false;
	return d->bytes[cb->share] + truesize <= max;
}

static enum ssi_hold_reason admit(const struct hold_dev *d, const struct hold_port *p,
				  const struct hold_cb *cb, u32 hash, unsigned int truesize)
{
	lockdep_assert_held(&d->lock);
	if (p->state == SSI_HOLD_PASSING)
		return SSI_HOLD_R_PASSED;
	if (dip_segment_counts_once(&cb->segment) && queue_has(d, p, &cb->segment, hash))
		return SSI_HOLD_R_DUPLICATE;
	if (!has_room(d, p, cb, truesize))
		return cb->share == HOLD_STRANGER ? SSI_HOLD_R_STRANGERS_FULL : SSI_HOLD_R_FULL;
	return SSI_HOLD_R_QUEUED;
}

/* Make the skb look as if the device had received it. The caller passes it to the stack. */
static struct sk_buff *prepare_reinject(struct hold_dev *d, struct sk_buff *skb)
{
	memset(skb->cb, 0, sizeof(skb->cb));
	skb->protocol = eth_type_trans(skb, d->dev);
	skb_postpull_rcsum(skb, eth_hdr(skb), ETH_HLEN);
	dev_sw_netstats_rx_add(d->dev, skb->len);
	return skb;
}

/*
 * Clear metadata that must not survive reinjection, and copy zero-copy pages so that their owner does not
 * wait for the queue.
 */
static int scrub(struct sk_buff *skb)
{
	skb_orphan(skb);
	skb_scrub_packet(skb, true);
	skb->priority = 0;
	return skb_orphan_frags_rx(skb, GFP_ATOMIC);
}

/* Called with BH disabled. */
static netdev_tx_t hold_xmit(struct sk_buff *skb, struct net_device *dev)
{
	struct hold_dev *d = netdev_priv(dev);
	enum ssi_hold_reason reason;
	unsigned int len = skb->len;
	struct hold_port *p;
	struct dip_flow flow;
	struct hold_cb *cb;
	u32 hash;

	skb = skb_share_check(skb, GFP_ATOMIC);
	/*
	 * Drop pfmemalloc packets, which no socket would accept; it is better to queue the retransmission.
	 * The Ethernet header must be linear for eth_type_trans().
	 */
	if (!skb || skb_pfmemalloc(skb) || !pskb_may_pull(skb, ETH_HLEN) || scrub(skb))
		goto drop;
	cb = hold_cb(skb);
	if (!classify(skb, &flow, cb))
		goto drop;
	cb->users = dev_net(dev)->user_ns != &init_user_ns;
	hash = segment_hash(&cb->segment);
	spin_lock(&d->lock);
	p = port_of(d, &flow);
	if (!p)
		goto drop_unlock;
	reason = admit(d, p, cb, hash, skb->truesize);
	port_count(d, p, len, reason);
	if (reason == SSI_HOLD_R_QUEUED) {
		queue_put(d, p, skb, hash);
		/* Schedule under the lock, because teardown cancels the work after removing the last port. */
		if (!delayed_work_pending(&d->tick))
			schedule_delayed_work(&d->tick, HOLD_TICK);
	}
	spin_unlock(&d->lock);
	switch (reason) {
	case SSI_HOLD_R_QUEUED:
		dev_sw_netstats_tx_add(dev, 1, len);
		return NETDEV_TX_OK;
	case SSI_HOLD_R_PASSED:
		dev_sw_netstats_tx_add(dev, 1, len);
		netif_rx(prepare_reinject(d, skb));
		return NETDEV_TX_OK;
	default:
		goto drop;
	}

drop_unlock:
	spin_unlock(&d->lock);
drop:
	dev_core_stats_tx_dropped_inc(dev);
	kfree_skb(skb);
	return NETDEV_TX_OK;
}

/* ---- expiry ---- */
static void port_age(struct hold_dev *d, struct hold_port *p, struct sk_buff_head *freed)
{
	u32 ms = p->key.proto == IPPROTO_UDP ? SSI_HOLD_DATAGRAM_MS : SSI_HOLD_SEGMENT_MS;
	struct sk_buff *skb;

	while ((skb = skb_peek(&p->queue))) {
		if ((u32)jiffies - hold_cb(skb)->since < msecs_to_jiffies(ms))
			return;
		port_count(d, p, skb->len, SSI_HOLD_R_AGED);
		__skb_queue_tail(freed, queue_take(d, p));
	}
}

static void hold_tick(struct work_struct *work)
{
	struct hold_dev *d = container_of(work, struct hold_dev, tick.work);
	struct sk_buff_head freed;
	struct hold_port *p;
	bool waiting;
	int i;

	__skb_queue_head_init(&freed);
	spin_lock_bh(&d->lock);
	hash_for_each(d->ports, i, p, node) port_age(d, p, &freed);
	waiting = d->bytes[HOLD_KNOWN] || d->bytes[HOLD_STRANGER];
	spin_unlock_bh(&d->lock);
	__skb_queue_purge(&freed);
	/* A packet queued since the check restarts the work, so expiry is late by at most one tick. */
	if (waiting)
		schedule_delayed_work(&d->tick, HOLD_TICK);
}

/* ---- user-space operations ---- */
/* Add a port. If the table is full, evict the port that has been in state PASSING the longest. */
static int port_add(struct hold_dev *d, struct hold_port *p, struct sk_buff_head *freed)
{
	if (d->nports >= SSI_HOLD_PORTS_MAX) {
		if (list_empty(&d->passing))
			return -ENOSPC;
		port_remove(d, list_first_entry(&d->passing, struct hold_port, passing), freed);
	}
	hash_add(d->ports, &p->node, p->key.port);
	d->nports++;
	return 0;
}

static struct hold_port *port_alloc(const struct hold_key *key)
{
	struct hold_port *p = kzalloc(sizeof(*p), GFP_KERNEL_ACCOUNT);

	if (!p)
		return NULL;
	p->key = *key;
	p->since = (u32)jiffies;
	__skb_queue_head_init(&p->queue);
	INIT_LIST_HEAD(&p->passing);
	return p;
}

int hold_begin(struct net_device *dev, const struct hold_key *key)
{
	struct hold_port *p, *spare = port_alloc(key);
	struct hold_dev *d = netdev_priv(dev);
	struct sk_buff_head freed;
	int err = 0;

	if (!spare)
		return -ENOMEM;
	__skb_queue_head_init(&freed);
	mutex_lock(&d->control);
	spin_lock_bh(&d->lock);
	p = port_find(d, key);
	if (d->dead) {
		err = -ENODEV;
	} else if (p) {
		if (p->state == SSI_HOLD_PASSING) {
			memset(p->reasons, 0, sizeof(p->reasons));
			p->held_max = 0;
			p->since = (u32)jiffies;
		}
		port_set_state(d, p, SSI_HOLD_HELD);
	} else {
		err = port_add(d, spare, &freed);
		if (!err)
			spare = NULL;
	}
	spin_unlock_bh(&d->lock);
	mutex_unlock(&d->control);
	__skb_queue_purge(&freed);
	kfree(spare);
	return err;
}

static void port_info(const struct hold_port *p, struct hold_info *out)
{
	out->key = p->key;
	out->state = p->state;
	out->waiting = skb_queue_len(&p->queue);
	out->held_ms = jiffies_to_msecs(p->held_max);
	memcpy(out->reasons, p->reasons, sizeof(out->reasons));
}

/*
 * Deliver the batch synchronously. The backlog queue is too small for thousands of packets and may be
 * filled by a flood.
 */
static void reinject_batch(struct hold_dev *d, struct list_head *list)
{
	struct sk_buff *skb;

	local_bh_disable();
	list_for_each_entry(skb, list, list) prepare_reinject(d, skb);
	netif_receive_skb_list(list);
	local_bh_enable();
	cond_resched();
}

/*
 * Reinject up to `max` packets and return their number. If the queue is empty, return 0 and switch the port
 * to PASSING.
 */
static u32 release_some(struct hold_dev *d, struct hold_port *p, u32 max)
{
	struct sk_buff *skb;
	LIST_HEAD(list);
	u32 n = 0;

	spin_lock_bh(&d->lock);
	while (n < max && (skb = queue_take(d, p))) {
		port_count(d, p, skb->len, SSI_HOLD_R_RELEASED);
		list_add_tail(&skb->list, &list);
		n++;
	}
	if (!n && p->state == SSI_HOLD_RELEASING)
		port_set_state(d, p, SSI_HOLD_PASSING);
	spin_unlock_bh(&d->lock);
	if (n)
		reinject_batch(d, &list);
	return n;
}

int hold_release(struct net_device *dev, const struct hold_key *key, u32 budget, struct hold_info *out)
{
	struct hold_dev *d = netdev_priv(dev);
	struct hold_port *p;
	u32 n;

	mutex_lock(&d->control);
	spin_lock_bh(&d->lock);
	p = port_find(d, key);
	if (p && p->state == SSI_HOLD_HELD)
		port_set_state(d, p, SSI_HOLD_RELEASING);
	/*
	 * Add one to detect the empty queue. Bounding the budget guarantees that `control` is released
	 * however fast packets arrive.
	 */
	if (p)
		budget = min(budget, skb_queue_len(&p->queue) + 1);
	spin_unlock_bh(&d->lock);
	if (!p) {
		mutex_unlock(&d->control);
		return -ENOENT;
	}
	while (budget && (n = release_some(d, p, min(budget, HOLD_BATCH))))
		budget -= n;
	spin_lock_bh(&d->lock);
	port_info(p, out);
	spin_unlock_bh(&d->lock);
	mutex_unlock(&d->control);
	return 0;
}

int hold_discard(struct net_device *dev, const struct hold_key *key)
{
	struct hold_dev *d = netdev_priv(dev);
	struct sk_buff_head freed;
	struct hold_port *p;

	__skb_queue_head_init(&freed);
	mutex_lock(&d->control);
	spin_lock_bh(&d->lock);
	p = port_find(d, key);
	if (p)
		port_remove(d, p, &freed);
	spin_unlock_bh(&d->lock);
	mutex_unlock(&d->control);
	__skb_queue_purge(&freed);
	return 0;
}

int hold_get(struct net_device *dev, const struct hold_key *key, struct hold_info *out)
{
	struct hold_dev *d = netdev_priv(dev);
	struct hold_port *p;

	spin_lock_bh(&d->lock);
	p = port_find(d, key);
	if (p)
		port_info(p, out);
	spin_unlock_bh(&d->lock);
	return p ? 0 : -ENOENT;
}

int hold_get_nth(struct net_device *dev, unsigned long n, struct hold_info *out)
{
	struct hold_dev *d = netdev_priv(dev);
	struct hold_port *p;
	int i, err = -ENOENT;

	spin_lock_bh(&d->lock);
	hash_for_each(d->ports, i, p, node)
	{
		if (n--)
			continue;
		port_info(p, out);
		err = 0;
		break;
	}
	spin_unlock_bh(&d->lock);
	return err;
}

/* ---- network device ---- */
static int hold_dev_init(struct net_device *dev)
{
	struct hold_dev *d = netdev_priv(dev);

	/* Each queue device pins the module. */
	if (!try_module_get(THIS_MODULE))
		return -ENODEV;
	d->dev = dev;
	mutex_init(&d->control);
	spin_lock_init(&d->lock);
	hash_init(d->ports);
	hash_init(d->seen);
	INIT_LIST_HEAD(&d->passing);
	INIT_DELAYED_WORK(&d->tick, hold_tick);
	return 0;
}

static void hold_dev_uninit(struct net_device *dev)
{
	struct hold_dev *d = netdev_priv(dev);
	struct sk_buff_head freed;
	struct hlist_node *next;
	struct hold_port *p;
	int i;

	__skb_queue_head_init(&freed);
	mutex_lock(&d->control);
	d->dead = true;
	spin_lock_bh(&d->lock);
	hash_for_each_safe(d->ports, i, next, p, node) port_remove(d, p, &freed);
	spin_unlock_bh(&d->lock);
	mutex_unlock(&d->control);
	/*
	 * A packet that bypasses the qdisc may still arrive, but it finds no port and cannot restart the
	 * work.
	 */
	cancel_delayed_work_sync(&d->tick);
	__skb_queue_purge(&freed);
}

static void hold_dev_free(struct net_device *dev)
{
	module_put(THIS_MODULE);
}

static const struct net_device_ops hold_netdev_ops = {
	.ndo_init = hold_dev_init,
	.ndo_uninit = hold_dev_uninit,
	.ndo_start_xmit = hold_xmit,
	.ndo_set_mac_address = eth_mac_addr,
	.ndo_validate_addr = eth_validate_addr,
};

static void hold_setup(struct net_device *dev)
{
	ether_setup(dev);
	dev->netdev_ops = &hold_netdev_ops;
	dev->needs_free_netdev = true;
	dev->priv_destructor = hold_dev_free;
	dev->pcpu_stat_type = NETDEV_PCPU_STAT_TSTATS;
	dev->flags |= IFF_NOARP;
	dev->flags &= ~(IFF_MULTICAST | IFF_BROADCAST);
	dev->priv_flags |= IFF_NO_QUEUE;
	dev->priv_flags &= ~IFF_TX_SKB_SHARING;
	dev->lltx = true;
	/*
	 * Advertise offloads so that packets are queued unchanged: as GSO, non-linear, or without a
	 * checksum.
	 */
	dev->features |= NETIF_F_SG | NETIF_F_FRAGLIST | NETIF_F_HW_CSUM | NETIF_F_HIGHDMA |
			 NETIF_F_GSO_SOFTWARE | NETIF_F_GSO_ENCAP_ALL;
	dev->hw_features |= dev->features;
	dev->hw_enc_features |= dev->features;
	/* Keep VLAN tags in the skb metadata. A tag inserted into the frame would hide the ports. */
	dev->vlan_features |= dev->features;
	dev->features |= NETIF_F_HW_VLAN_CTAG_TX | NETIF_F_HW_VLAN_STAG_TX;
	dev->mtu = HOLD_MTU;
	dev->max_mtu = ETH_MAX_MTU;
	eth_hw_addr_random(dev);
}

static struct rtnl_link_ops hold_link_ops = {
	.kind = SSI_HOLD_KIND,
	.priv_size = sizeof(struct hold_dev),
	.setup = hold_setup,
};

struct net_device *hold_dev_get(struct net *net, u32 ifindex, struct netlink_ext_ack *extack)
{
	struct net_device *dev = dev_get_by_index(net, ifindex);

	if (!dev) {
		NL_SET_ERR_MSG(extack,
			       "no such device; create the queue first: ip link add NAME type ssi_hold");
		return ERR_PTR(-ENODEV);
	}
	if (dev->netdev_ops != &hold_netdev_ops) {
		NL_SET_ERR_MSG(extack,
			       "the device is not a hold queue; create one: ip link add NAME type ssi_hold");
		dev_put(dev);
		return ERR_PTR(-EINVAL);
	}
	return dev;
}

int __init hold_init(void)
{
	hold_seed = get_random_u32();
	return rtnl_link_register(&hold_link_ops);
}

void hold_exit(void)
{
	rtnl_link_unregister(&hold_link_ops);
}
