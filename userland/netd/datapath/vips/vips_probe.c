// SPDX-License-Identifier: GPL-2.0
/*
 * Announces VIPs and detects duplicate addresses, following RFC 5227 and RFC 4862 with shorter waits, since
 * a live host replies within milliseconds. All nodes probe at the same time, so probes from others are
 * ignored; only a host that uses the address as its sender counts as a conflict.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "userland/netd/datapath/datapath_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/vip/vips_frame.h"

#define PROBES	3
#define GAP_MS	100
#define WAIT_MS 300 /* after the last probe */

/* The Ethernet source is always this node's own MAC, so that no switch learns the shared MAC. */
void vips_announce_mac(const struct vip *v)
{
	struct ipaddr addr = vip_ip_address(v);
	const uint8_t *mac = v->flags & DIP_VIP_FRONT ? v->link.mac : v->value.mac;
	static int fd = -1; /* stays open, because closing a packet socket blocks for milliseconds */

	/* In tunnel mode, a director outside the VIP's subnet may still be on its segment. */
	if (v->flags == DIP_VIP_FRONT || (v->far && v->value.mode != VIP_TUNNEL))
		return;
	if (fd < 0)
		fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);
	for (int i = 0; i < 2 && fd >= 0; i++) {
		struct vips_frame f = vips_frame_announce(&addr, mac, v->link.mac, i);

		if (vips_frame_send(fd, &f, v->link.index, 0))
			log_debug("cannot announce %s: %m", ipaddr_text(&addr));
	}
}

struct probe {
	uv_poll_t poll;
	uv_timer_t timer;
	int fd, sent, handles;
	struct ipaddr addr;
	struct vips_frame frame;
	uint8_t own[6]; /* the VIP's shared MAC; replies with it come from other nodes */
	vips_probe_fn *done;
	void *arg;
};

static void probe_closed(uv_handle_t *h)
{
	struct probe *p = h->data;

	if (--p->handles)
		return;
	close(p->fd);
	free(p);
}

static void probe_end(struct probe *p, const uint8_t *holder)
{
	p->done(p->arg, holder);
	uv_close((uv_handle_t *)&p->poll, probe_closed);
	uv_close((uv_handle_t *)&p->timer, probe_closed);
}

static void probe_readable(uv_poll_t *poll, int status, int events)
{
	struct probe *p = poll->data;
	uint8_t data[VIPS_FRAME_MAX];
	const uint8_t *mac;
	ssize_t n;

	while ((n = recv(p->fd, data, sizeof(data), MSG_DONTWAIT)) >= 0) {
		mac = vips_frame_owner(data, n, &p->addr);
		if (!mac || !memcmp(mac, p->own, sizeof(p->own)))
			continue;
		probe_end(p, mac);
		return;
	}
}

static void probe_tick(uv_timer_t *t)
{
	struct probe *p = t->data;

	if (p->sent == PROBES) {
		probe_end(p, nullptr);
		return;
	}
	if (send(p->fd, p->frame.data, p->frame.len, MSG_DONTWAIT) < 0)
		log_debug("cannot send a probe for %s: %m", ipaddr_text(&p->addr));
	uv_timer_start(t, probe_tick, ++p->sent == PROBES ? WAIT_MS : GAP_MS, 0);
}

int vips_probe_duplicate_address(struct datapath *dp, const struct vip *v, vips_probe_fn *done, void *arg)
{
	int fd = vips_frame_socket(v->key.family, v->link.index);
	struct probe *p;

	if (fd < 0)
		return fd;
	p = must(calloc(1, sizeof(*p)));
	p->fd = fd;
	p->done = done;
	p->arg = arg;
	memcpy(p->own, v->value.mac, sizeof(p->own));
	p->addr = vip_ip_address(v);
	p->frame = vips_frame_probe(&p->addr, v->link.mac);
	uv_poll_init(dp->netd->loop, &p->poll, fd);
	uv_timer_init(dp->netd->loop, &p->timer);
	p->poll.data = p->timer.data = p;
	p->handles = 2;
	uv_poll_start(&p->poll, UV_READABLE, probe_readable);
	probe_tick(&p->timer);
	return 0;
}
