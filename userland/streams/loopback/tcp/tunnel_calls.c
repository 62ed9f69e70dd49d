// SPDX-License-Identifier: GPL-2.0
/* See tunnel_calls.h. */
#include "userland/streams/loopback/tcp/tunnel_calls.h"

#include <sched.h>
#include <stdio.h>

#include "userland/streams/loop.h"
#include "userland/streams/loopback/link/redirect.h"
#include "userland/streams/loopback/link/tunnel.h"

static bool is_open;

static void add_call(const struct loopback_new_call *call)
{
	const char *node = tunnel_from(call->interface) ?: "";
	const struct tunnel_way way = tunnel_to(node);
	struct end *caller, *called, *remote;
	struct split_conn *c = split_anew(&call->pair, &caller, &called);

	if (!c)
		return;
	remote = call->is_client ? called : caller;
	(call->is_client ? caller : called)->place = END_HERE;
	remote->place = END_ELSEWHERE;
	snprintf(remote->node, sizeof(remote->node), "%s", node);
	if (way.interface != call->interface || way.room != call->room)
		redirect_settle(c);
}

void tunnel_calls_catch_up(void)
{
	if (is_open)
		loopback_calls_read();
}

void tunnel_calls_pause(void)
{
	if (!is_open)
		return;
	is_open = false;
	__atomic_store_n(&loopback_gate()->is_open, false, __ATOMIC_SEQ_CST);
	while (__atomic_load_n(&loopback_gate()->users, __ATOMIC_SEQ_CST))
		sched_yield();
	loopback_calls_read();
}

/* The event only ends the wait, so that tunnel_calls_turn() runs before the ring is full. */
static void on_calls(void *of, uint32_t events)
{
}

static int watch_calls(void)
{
	static struct watch ring = {.ready = on_calls};

	ring.fd = loopback_calls_open(add_call);
	return ring.fd < 0 ? ring.fd : loop_watch(&ring, EPOLLIN | EPOLLET);
}

/* Without a connection, the tc program on lo may rest. The table must have space for all reports in the ring. */
void tunnel_calls_turn(void)
{
	tunnel_calls_catch_up();
	if (!split_taken() || split_count() > LOOPBACK_PAIRS - LOOPBACK_FEW) {
		tunnel_calls_pause();
	} else if (!is_open && tunnels_take_syns() && watch_calls() == 0) {
		is_open = true;
		__atomic_store_n(&loopback_gate()->is_open, true, __ATOMIC_SEQ_CST);
	}
}
