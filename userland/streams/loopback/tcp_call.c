// SPDX-License-Identifier: GPL-2.0
/* Creates the split-connection state for new loopback TCP connections. */
#include "userland/streams/loopback/tcp_call.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>

#include "bpf/loopback/loopback_call.h"
#include "userland/lib/loaders/loopback.h"
#include "userland/streams/loopback/away_apps.h"
#include "userland/streams/loopback/local_socket.h"
#include "userland/streams/loopback/open_server.h"
#include "userland/streams/loopback/packets.h"

/* ---- locating the server ---- */

static bool is_sought(const struct end *e, const struct loopback_end *at, const struct port_answer *a)
{
	return e->place == END_SOUGHT && ntohs(at->port) == a->port && strcmp(e->node, a->home) == 0;
}

static void apply_port_answer(struct parted *c, void *arg)
{
	const struct port_answer *a = arg;

	if (!is_sought(&c->to, &c->pair.to, a) || strcmp(c->near ? away_app_home(c->near) : "", a->near))
		return;
	if (!a->node) {
		packets_refuse(c);
		return;
	}
	/*
	 * If the answer is this node, the server may be on another address or may just have started. Let
	 * the kernel accept or refuse the SYN.
	 */
	c->to.place = strcmp(a->node, away_app_home(0)) ? END_ELSEWHERE : END_HERE;
	snprintf(c->to.node, sizeof(c->to.node), "%s", a->node);
	packets_changed(c);
}

void tcp_call_found(const struct port_answer *a)
{
	split_each(apply_port_answer, (void *)a);
}

/* ---- new connections ---- */

void tcp_call_out(const struct loopback_pair *p)
{
	uint32_t home = loopback_caller(p);
	struct end *caller, *called;
	struct parted *c = split_anew(p, &caller, &called);
	const char *near;

	if (!c)
		return;
	near = loopback_uses_node(home) ? open_server_node(p) : NULL;
	if (!near && home & LOOPBACK_HOME_LOCAL) {
		split_forget(c);
		return;
	}
	c->near = near ? away_app_number(near) : 0;
	caller->place = END_HERE;
	called->place = END_SOUGHT;
	snprintf(called->node, sizeof(called->node), "%s", away_app_home(home & LOOPBACK_HOME_NUMBER));
	port_ask(called->node, c->near ? near : "", ntohs(p->to.port), false);
}

static bool is_open(const struct loopback_pair *p)
{
	int state = local_socket(p);

	return state > 0 && state != TCP_TIME_WAIT;
}

/* Is another client, on this node or a third one, connected to this server from the same port? */
static bool is_taken(const struct loopback_pair *p, const char *node)
{
	const struct loopback_pair back = {.from = p->to, .to = p->from};
	struct end *caller, *called;

	if (!split_find(p, &caller, &called) || caller->place != END_ELSEWHERE)
		return is_open(p);
	return strcmp(caller->node, node) && (called->place != END_HERE || is_open(&back));
}

struct parted *tcp_call_in(const struct loopback_pair *p, const char *node)
{
	const struct loopback_pair back = {.from = p->to, .to = p->from};
	struct end *caller, *called;
	struct parted *c = is_taken(p, node) ? NULL : split_anew(p, &caller, &called);

	if (!c)
		return NULL;
	caller->place = END_ELSEWHERE;
	snprintf(caller->node, sizeof(caller->node), "%s", node);
	called->place = END_HERE;
	loopback_take(&back, false); /* also resets the counters of an older connection with these ports */
	if (packets_begin() == 0 && split_settle(c) == 0)
		return c;
	return NULL;
}
