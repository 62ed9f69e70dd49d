// SPDX-License-Identifier: GPL-2.0
/*
 * Hold queue implemented with a TAP device. Each held port has a struct port with a list of frames in
 * arrival order. Reopened ports are kept for a while, for late frames and statistics.
 */
#include "hold_int.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <ssi/core.h>
#include <ssi/dip_segment.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"

#define FRAME_MAX	65536
#define FRAME_OVERHEAD	256 /* bytes charged per frame in addition to its length */
#define BURST		512 /* frames reinjected before yielding to other work */
#define READ_BURST	1024
#define DEVICE_MTU	65500
#define DEVICE_QUEUE	32000 /* three frames for each of 10,000 connections; the limit is 32,767 */
#define SEEN		32768 /* hash chains for duplicate detection; a power of two */
#define FRAGMENTS_MAX	32    /* fragmented datagrams that are tracked */
#define TICK_MS		500
#define BYTES_MAX	(32u << 20) /* limit for segments of established connections */
#define UNCONNECTED_MAX (2u << 20)  /* limit for SYNs and UDP */

struct frame {
	struct frame *next, *same; /* next in the queue; next in the hash chain */
	const struct port *port;
	uint64_t at_ms;
	uint32_t len;
	bool unconnected, segment; /* a SYN, UDP or a later fragment; `mark` is valid */
	struct dip_segment mark;
	uint8_t data[];
};

struct port {
	struct hold_port held;
	struct frame *head, **tail;
	uint64_t since_ms;
	struct hold_stats stats;
};

/* Only the first fragment of a datagram has the ports. This records its queue for the later fragments. */
struct trail {
	union dip_addr from;
	uint32_t id;
	struct hold_key key;
};

struct tap {
	struct hold hold;
	uv_loop_t *loop;
	int fd;
	bool gone;
	size_t bytes[2]; /* queued bytes, indexed by frame.unconnected */
	struct trail trails[FRAGMENTS_MAX];
	unsigned int n_trails; /* total created; the next one replaces the oldest */
	uv_poll_t poll;
	uv_timer_t tick;
	uv_idle_t releasing;
	int handles;	 /* libuv handles not yet closed */
	uint64_t key[4]; /* secret key for hash() */
	struct frame *seen[SEEN];
	uint8_t buf[FRAME_MAX];
};

static struct tap *tap(const struct hold *h)
{
	return (struct tap *)h;
}

static struct port *tap_port(const struct hold_port *p)
{
	return (struct port *)p;
}

#define for_each_port(h, p) for (p = tap_port((h)->hold.ports); p; p = tap_port(p->held.next))

/* ---- classifying frames ---- */
static struct hold_key key_of(const struct dip_flow *flow)
{
	return (struct hold_key){.addr = ipaddr_of(flow->family, &flow->laddr),
				 .port = ntohs(flow->lport),
				 .proto = flow->proto};
}

static bool find_fragment_port(const struct tap *h, const struct dip_flow *flow, struct hold_key *key)
{
	for (unsigned int back = 1; back <= FRAGMENTS_MAX && back <= h->n_trails; back++) {
		const struct trail *t = &h->trails[(h->n_trails - back) % FRAGMENTS_MAX];

		if (t->id == flow->frag_id && addr_equal(&t->from, &flow->raddr) &&
		    ipaddr_equal(&t->key.addr, &key->addr)) {
			*key = t->key;
			return true;
		}
	}
	return false;
}

/* Multilinear hash with a secret key, so that senders cannot force collisions. */
static uint64_t hash(const struct tap *h, const void *words, size_t size)
{
	uint32_t part[4];
	uint64_t sum = 0;

	memcpy(part, words, size);
	for (size_t i = 0; i < size / 4; i++)
		sum += h->key[i] * part[i];
	return sum >> 32;
}

/* Determines the frame's port. Returns false if the frame cannot be queued. */
static bool classify(struct tap *h, const uint8_t *data, size_t len, struct hold_key *key, struct frame *f)
{
	struct dip_cursor c = {.p = data, .end = data + len, .left = len, .check = 1};
	struct dip_flow flow = {};

	dip_parse_at(&flow, &c);
	if (flow.malformed || flow.flags & DIP_F_ERROR)
		return false;
	*key = key_of(&flow);
	f->unconnected = true;
	/* in IPv6, only the first fragment identifies the transport protocol */
	if (flow.flags & DIP_F_LATER)
		return find_fragment_port(h, &flow, key);
	if (flow.proto != IPPROTO_TCP && flow.proto != IPPROTO_UDP)
		return false;
	if (flow.flags & DIP_F_FRAG)
		h->trails[h->n_trails++ % FRAGMENTS_MAX] = (struct trail){flow.raddr, flow.frag_id, *key};
	if (flow.proto == IPPROTO_TCP) {
		f->mark = dip_segment_at(&c, hash(h, &flow.raddr, sizeof(flow.raddr)));
		f->segment = dip_segment_counts_once(&f->mark);
		f->unconnected = f->mark.flags & DIP_SEG_SYN;
	}
	return true;
}

static unsigned int segment_hash(const struct tap *h, const struct dip_segment *s)
{
	return hash(h, s, sizeof(*s)) & (SEEN - 1);
}

/* ---- queue ---- */
static void on_tick(uv_timer_t *tick);

static void queue_put(struct tap *h, struct port *p, struct frame *f)
{
	if (!uv_is_active((uv_handle_t *)&h->tick))
		uv_timer_start(&h->tick, on_tick, TICK_MS, TICK_MS);
	f->next = nullptr;
	f->port = p;
	*p->tail = f;
	p->tail = &f->next;
	h->bytes[f->unconnected] += f->len + FRAME_OVERHEAD;
	if (f->segment) {
		struct frame **chain = &h->seen[segment_hash(h, &f->mark)];

		f->same = *chain;
		*chain = f;
	}
}

static struct frame *queue_take(struct tap *h, struct port *p)
{
	struct frame *f = p->head, **at;

	if (!f)
		return nullptr;
	p->head = f->next;
	if (!p->head)
		p->tail = &p->head;
	h->bytes[f->unconnected] -= f->len + FRAME_OVERHEAD;
	if (f->segment) {
		for (at = &h->seen[segment_hash(h, &f->mark)]; *at != f;)
			at = &(*at)->same;
		*at = f->same;
	}
	return f;
}

static bool queue_has(const struct tap *h, const struct port *p, const struct dip_segment *s)
{
	const struct frame *f = h->seen[segment_hash(h, s)];

	while (f && (f->port != p || memcmp(&f->mark, s, sizeof(*s))))
		f = f->same;
	return f;
}

static void queue_clear(struct tap *h, struct port *p)
{
	struct frame *f;

	while ((f = queue_take(h, p)))
		free(f);
}

static void write_frame(struct tap *h, const uint8_t *data, size_t len)
{
	ssize_t n = write(h->fd, data, len);

	if (n < 0 && errno != EAGAIN)
		log_debug("hold: cannot reinject a frame of %zu bytes: %m", len);
}

/* Applies the queue limits described in ssi/core.h. */
static bool has_space(const struct tap *h, const struct port *p, bool unconnected, size_t len)
{
	size_t limit = unconnected ? UNCONNECTED_MAX : BYTES_MAX;

	if (uv_now(h->loop) - p->since_ms < SSI_HOLD_FLIGHT_MS)
		limit -= limit / 8;
	return h->bytes[unconnected] + len + FRAME_OVERHEAD <= limit;
}

static void enqueue_frame(struct tap *h, const uint8_t *data, size_t len)
{
	struct frame probe = {}, *f;
	struct hold_key key;
	struct port *p;
	bool duplicate;

	if (!classify(h, data, len, &key, &probe))
		return;
	p = tap_port(hold_port_find(&h->hold, key));
	if (!p)
		return;
	if (p->held.state == HOLD_OPEN) {
		if (p->held.opened)
			write_frame(h, data, len);
		return;
	}
	duplicate = probe.segment && queue_has(h, p, &probe.mark);
	if (duplicate || !has_space(h, p, probe.unconnected, len)) {
		p->stats.dropped++;
		p->stats.duplicates += duplicate;
		return;
	}
	f = must(malloc(sizeof(*f) + len));
	*f = probe;
	f->at_ms = uv_now(h->loop);
	f->len = len;
	memcpy(f->data, data, len);
	p->stats.packets++;
	queue_put(h, p, f);
}

/* Reads a burst of frames from the device. Returns true if the device is now empty. */
static bool read_device(struct tap *h)
{
	for (int i = 0; i < READ_BURST; i++) {
		ssize_t n = read(h->fd, h->buf, sizeof(h->buf));

		if (n < 0 && errno == EBADFD) { /* the device was deleted */
			h->gone = true;
			uv_poll_stop(&h->poll);
		}
		if (n <= 0)
			return true;
		enqueue_frame(h, h->buf, n);
	}
	return false;
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct tap *h = poll->data;

	uv_update_time(h->loop);
	read_device(h);
	if (status < 0 || events & ~UV_READABLE) {
		h->gone = true;
		uv_poll_stop(&h->poll);
	}
}

/* ---- release ---- */
static bool release_some(struct tap *h, struct port *p)
{
	uint64_t now = uv_now(h->loop);

	for (int i = 0; i < BURST; i++) {
		struct frame *f = queue_take(h, p);

		if (!f)
			return true;
		if (now - f->at_ms > p->stats.ms_max)
			p->stats.ms_max = now - f->at_ms;
		write_frame(h, f->data, f->len);
		free(f);
	}
	return false;
}

static void open_port(struct tap *h, struct port *p)
{
	hold_port_open(&p->held);
	read_device(h); /* pass on frames that were in flight when the slot changed */
}

static void release_step(struct tap *h)
{
	bool dry = read_device(h), more = false;
	struct port *p;

	for_each_port(h, p)
	{
		if (p->held.state != HOLD_RELEASING)
			continue;
		/*
		 * Read the device once more before opening, so that new packets overtake as few as
		 * possible.
		 */
		if (release_some(h, p) && dry && read_device(h) && !p->head)
			open_port(h, p);
		else
			more = true;
	}
	if (!more)
		uv_idle_stop(&h->releasing);
}

static void on_idle(uv_idle_t *idle)
{
	release_step(idle->data);
}

static void tap_release(struct hold *hold, struct hold_key key, hold_opened_fn *opened, void *arg)
{
	struct tap *h = tap(hold);

	if (!hold_port_release(hold, key, opened, arg))
		return;
	uv_update_time(h->loop);
	uv_idle_start(&h->releasing, on_idle);
	release_step(h);
}

static void tap_discard(struct hold *hold, struct hold_key key)
{
	struct port *p = tap_port(hold_port_find(hold, key));

	if (!p)
		return;
	p->held.state = HOLD_OPEN;
	p->held.told = true;
	p->held.opened = nullptr;
	queue_clear(tap(hold), p);
}

/* ---- ports ---- */
static int tap_begin(struct hold *hold, struct hold_key key, const char *app)
{
	struct port *p = tap_port(hold_port_find(hold, key));
	struct hold_port *old;

	if (p && p->held.state == HOLD_HELD)
		return 0;
	if (p && p->held.state == HOLD_OPEN)
		p->stats = (struct hold_stats){};
	p = tap_port(hold_port_hold(hold, key, app, sizeof(*p)));
	p->since_ms = uv_now(tap(hold)->loop);
	if (!p->tail)
		p->tail = &p->head;
	while ((old = hold_port_too_many(hold)))
		free(old);
	return 0;
}

static void tap_stats(const struct hold *hold, const char *app, struct hold_stats *out)
{
	const struct port *p;

	for_each_port(tap(hold), p)
	{
		if (p->held.told || strcmp(p->held.app, app))
			continue;
		out->packets += p->stats.packets;
		out->dropped += p->stats.dropped;
		out->duplicates += p->stats.duplicates;
		if (p->stats.ms_max > out->ms_max)
			out->ms_max = p->stats.ms_max;
	}
}

/* Returns the maximum queueing time. Old datagrams are useless, whereas TCP segments are still needed. */
static uint64_t max_age_ms(const struct port *p)
{
	return p->held.key.proto == IPPROTO_UDP ? SSI_HOLD_DATAGRAM_MS : SSI_HOLD_SEGMENT_MS;
}

static void on_tick(uv_timer_t *tick)
{
	struct tap *h = tick->data;
	uint64_t now = uv_now(h->loop);
	struct port *p;

	for_each_port(h, p)
	{
		while (p->head && now - p->head->at_ms > max_age_ms(p)) {
			free(queue_take(h, p));
			p->stats.dropped++;
		}
	}
	if (!h->bytes[0] && !h->bytes[1])
		uv_timer_stop(tick);
}

/* ---- the device ---- */
static int device_open(void)
{
	_close_ int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
	struct ifreq ifr = {.ifr_flags = IFF_TAP | IFF_NO_PI};

	if (fd < 0)
		return -errno;
	strcpy(ifr.ifr_name, HOLD_DEVICE);
	if (ioctl(fd, TUNSETIFF, &ifr) < 0 || ioctl(fd, TUNSETPERSIST, 1) < 0)
		return -errno;
	return take_fd(fd);
}

static int device_up(int *ifindex)
{
	_close_ int s = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct ifreq ifr = {};

	if (s < 0)
		return -errno;
	strcpy(ifr.ifr_name, HOLD_DEVICE);
	ifr.ifr_qlen = DEVICE_QUEUE;
	if (ioctl(s, SIOCSIFTXQLEN, &ifr) < 0)
		return -errno;
	hold_device_quiet();
	ifr.ifr_mtu = DEVICE_MTU; /* large enough for any interface */
	if (ioctl(s, SIOCSIFMTU, &ifr) < 0)
		return -errno;
	ifr.ifr_flags = IFF_UP | IFF_NOARP;
	if (ioctl(s, SIOCSIFFLAGS, &ifr) < 0)
		return -errno;
	if (ioctl(s, SIOCGIFINDEX, &ifr) < 0)
		return -errno;
	*ifindex = ifr.ifr_ifindex;
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	struct tap *h = handle->data;

	if (--h->handles)
		return;
	close(h->fd);
	free(h);
}

static void tap_close(struct hold *hold, bool remove)
{
	struct tap *h = tap(hold);
	struct port *p;

	while ((p = tap_port(hold->ports))) {
		queue_clear(h, p);
		hold->ports = p->held.next;
		free(p);
	}
	if (remove)
		ioctl(h->fd, TUNSETPERSIST, 0);
	uv_close((uv_handle_t *)&h->poll, on_closed);
	uv_close((uv_handle_t *)&h->tick, on_closed);
	uv_close((uv_handle_t *)&h->releasing, on_closed);
}

static bool tap_keep(struct hold *hold)
{
	struct tap *h = tap(hold);
	int ifindex = 0;

	if (!h->gone && !device_up(&ifindex) && ifindex == hold->ifindex)
		return true;
	h->gone = true;
	return false;
}

static const struct hold_ops tap_ops = {
	.name = "tap",
	.close = tap_close,
	.keep = tap_keep,
	.begin = tap_begin,
	.release = tap_release,
	.discard = tap_discard,
	.stats = tap_stats,
};

int hold_tap_open(struct hold **out, uv_loop_t *loop)
{
	_close_ int fd = device_open();
	struct tap *h;
	int err, ifindex = 0;

	if (fd < 0)
		return fd;
	err = device_up(&ifindex);
	if (err)
		return err;
	h = must(calloc(1, sizeof(*h)));
	h->hold = (struct hold){.ops = &tap_ops, .ifindex = ifindex};
	h->loop = loop;
	h->fd = take_fd(fd);
	arc4random_buf(h->key, sizeof(h->key));
	err = uv_poll_init(loop, &h->poll, h->fd);
	if (err) {
		close(h->fd);
		free(h);
		return err;
	}
	uv_timer_init(loop, &h->tick);
	uv_idle_init(loop, &h->releasing);
	h->handles = 3;
	h->poll.data = h->tick.data = h->releasing.data = h;
	uv_poll_start(&h->poll, UV_READABLE, on_readable);
	uv_unref((uv_handle_t *)&h->poll);
	uv_unref((uv_handle_t *)&h->tick);
	*out = &h->hold;
	return 0;
}
