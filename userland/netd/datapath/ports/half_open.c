// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates TCP handshakes in progress: the SYN reached the source node, and the final ACK reaches the
 * target. The negotiated parameters are stored with the checkpoint images, and the target passes them to
 * the kernel (bpf/datapath/pending_conn.h). Like the kernel, netd retransmits the SYN-ACK in case the peer
 * missed it.
 */
#include "userland/netd/datapath/datapath_int.h"

#include <stdlib.h>
#include <string.h>

#include "bpf/migrate/half_open.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/log.h"
#include "userland/lib/proto/formats/queued.h"
#include "userland/netd/system/hold/reinject.h"

#define TICK_MS	       1000
#define TICKS	       32 /* ticks before a handshake is abandoned */
#define HANDSHAKES_MAX 1024

struct half {
	struct half *next;
	struct queued q;
	unsigned int ticks;
};

static struct half *handshakes; /* those that have migrated to this node */

/* ---- source node ---- */
struct listing {
	struct datapath *dp;
	const char *app;
	uint8_t *file;
	size_t len, size;
};

static void set_addr(struct queued *q, uint8_t out[16], const union dip_addr *a, uint8_t family)
{
	memset(out, 0, 16);
	q->family = family;
	if (family == DIP_INET6 && IN6_IS_ADDR_V4MAPPED((const struct in6_addr *)a)) {
		q->family = DIP_INET;
		memcpy(out, &a->a32[3], 4);
	} else {
		memcpy(out, a, family == DIP_INET6 ? 16 : 4);
	}
}

static bool migrates(const struct listing *l, const struct queued *q)
{
	const struct ipaddr own = ipaddr_of(q->family, q->laddr);
	const struct vip *v = vips_find_by_address(l->dp, &own);
	const struct port_claim_key port = {
		.vip = v ? v->value.index : 0, .proto = IPPROTO_TCP, .port = ntohs(q->lport)};

	return v && datapath_port_migrates_with_app(l->dp, &port, l->app);
}

static void list_one(void *arg, const struct half_open *h)
{
	struct listing *l = arg;
	struct queued q = {.kind = QUEUED_HALF_OPEN,
			   .ttl = 64,
			   .rport = h->rport,
			   .lport = htons(h->lport),
			   .agreed = h->agreed,
			   .clock = h->clock,
			   .echo = h->echo};

	set_addr(&q, q.raddr, &h->raddr, h->family);
	set_addr(&q, q.laddr, &h->laddr, h->family);
	if (l->len >= HANDSHAKES_MAX * sizeof(q) || !migrates(l, &q))
		return;
	l->file = grow(l->file, &l->size, l->len, sizeof(q));
	memcpy(l->file + l->len, &q, sizeof(q));
	l->len += sizeof(q);
}

uint8_t *datapath_list_half_open_conns(struct datapath *dp, const char *app, size_t *size)
{
	struct listing l = {.dp = dp, .app = app};
	int err = dp->bpf ? dip_bpf_for_each_half_open_conn(dp->bpf, list_one, &l) : 0;

	if (err)
		log_debug("%s: cannot list TCP handshakes in progress: %s", app, strerror(-err));
	for (const struct half *h = handshakes; h; h = h->next)
		if (migrates(&l, &h->q)) /* its entry is about to be exported */
			reinject_reverse_tracking(&h->q, false);
	*size = l.len;
	return l.file;
}

/* ---- target node ---- */
static struct dip_pending_key key_of(const struct queued *q)
{
	struct dip_pending_key k = {.rport = q->rport, .lport = q->lport, .family = q->family};

	memcpy(&k.raddr, q->raddr, sizeof(q->raddr));
	memcpy(&k.laddr, q->laddr, sizeof(q->laddr));
	return k;
}

/* Returns true if the handshake has completed or timed out. */
static bool tick(struct datapath *dp, struct half *h)
{
	struct dip_pending_key k = key_of(&h->q);

	if (!dp->bpf || !dip_bpf_has_pending_conn(dp->bpf, &k))
		return true;
	if (h->ticks++ >= TICKS)
		return true;
	if (!(h->ticks & (h->ticks - 1))) /* exponential backoff: after 1, 2, 4, ... ticks */
		resend_synack(&h->q);
	return false;
}

static void on_tick(uv_timer_t *t)
{
	struct datapath *dp = t->data;
	struct half **at = &handshakes, *h;

	while ((h = *at)) {
		if (!tick(dp, h)) {
			at = &h->next;
			continue;
		}
		if (dp->bpf) {
			struct dip_pending_key k = key_of(&h->q);

			dip_bpf_del_pending_conn(dp->bpf, &k);
		}
		reinject_reverse_tracking(&h->q, false);
		*at = h->next;
		free(h);
	}
	if (!handshakes)
		uv_timer_stop(t);
}

static void expect(struct datapath *dp, const struct queued *q)
{
	struct dip_pending_key k = key_of(q);
	struct half *h;

	if (dip_bpf_add_pending_conn(dp->bpf, &k, &q->agreed))
		return;
	h = must(malloc(sizeof(*h)));
	reinject_reverse_tracking(q, true);
	*h = (struct half){.next = handshakes, .q = *q};
	handshakes = h;
	if (!uv_is_active((uv_handle_t *)&dp->half_open))
		uv_timer_start(&dp->half_open, on_tick, TICK_MS, TICK_MS);
}

void datapath_expect_half_open_conns(struct datapath *dp, const uint8_t *file, size_t size)
{
	const uint8_t *data;
	struct queued q;
	size_t at = 0;

	while (queued_next(file, size, &at, &q, &data))
		if (q.kind == QUEUED_HALF_OPEN)
			expect(dp, &q);
}

void datapath_free_expected_half_open_conns(void)
{
	struct half *h;

	while ((h = handshakes)) {
		handshakes = h->next;
		free(h);
	}
}

bool datapath_can_restore_accept_queue(const struct datapath *dp)
{
	return dp->bpf && dp->hold && dip_bpf_can_restore_pending_conns(dp->bpf);
}
