// SPDX-License-Identifier: GPL-2.0
/*
 * Answers processes that block in listen() or bind() until their port is claimed. The question comes from ssi_core (see
 * ssi/core.h) or, without that module, from the application's supervisor.
 *
 * The socket enters the socket table as "expected", which makes claims.c claim its port. The process is
 * woken once the port's default responder has applied the claim, or when another node turns out to own the
 * port. Expected sockets that never start listening are removed again.
 *
 * A TCP client that connects from an unclaimed port is treated likewise. It waits by repeating its SYN.
 */
#include "claims_int.h"

#include <errno.h>
#include <linux/genetlink.h>
#include <stdlib.h>
#include <string.h>

#include <ssi/core.h>

#include "userland/lib/proto/messages/network.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/net/genl.h"
#include "userland/lib/util/log.h"
#include "userland/netd/claims/claims_owner.h"
#include "userland/netd/system/loop/beat.h"
#include "userland/netd/membership/member.h"

#define TICK_MS	  1000
#define EXPECT_MS 2000 /* time allowed between the reply and the listen event */

struct ask {
	struct ask *next;
	struct claims_asks *asks;
	struct ctl_request *request; /* a supervisor's, or NULL if ssi_core has asked */
	uint32_t id;		     /* of ssi_core, which never uses 0 */
	uint64_t cookie;
	bool connects; /* nobody has asked, and the socket is such a client */
};

struct claims_asks {
	struct port_claims_subsystem *claims;
	struct genl *genl; /* NULL without ssi_core */
	struct ask *all;
	uint32_t limit_ms; /* timeout last sent to the kernel */
	uv_poll_t poll;
	struct beat tick;
};

/* A parsed notification from ssi_core. */
struct notice {
	uint32_t id;
	uint8_t reason;
	struct claims_listening_socket sock;
	uint8_t addr[16];
	bool six;
};

static uint64_t now_ms(const struct claims_asks *a)
{
	return uv_now(a->claims->netd->loop);
}

/* ---- messages to the kernel ---- */
static void register_with_kernel(struct claims_asks *a)
{
	struct nlmsghdr *nlh = genl_message(a->genl, SSI_CORE_CMD_SERVE, 0);
	int err;

	a->limit_ms =
		member_get_setting_uint_or_default(a->claims->netd->member, "answer_ms", SSI_CLAIM_LIMIT_MS);
	mnl_attr_put_u32(nlh, SSI_CORE_A_LIMIT_MS, a->limit_ms);
	err = genl_send(a->genl, nlh);
	if (err)
		log_err("cannot register with ssi_core for listen() requests: %s", strerror(-err));
	else
		log_info("listen() waits up to %u ms for the port claim", a->limit_ms);
}

static void answer(struct claims_asks *a, uint32_t id, int error)
{
	struct nlmsghdr *nlh = genl_message(a->genl, SSI_CORE_CMD_ANSWER, 0);
	int err;

	nlh->nlmsg_flags &= ~NLM_F_ACK;
	mnl_attr_put_u32(nlh, SSI_CORE_A_ID, id);
	mnl_attr_put_u32(nlh, SSI_CORE_A_ERROR, (uint32_t)error);
	err = genl_send(a->genl, nlh);
	if (err)
		log_err("cannot reply to a process waiting in listen(): %s", strerror(-err));
}

/* ---- pending requests ---- */
static struct ask *add_request(struct claims_asks *a, uint64_t cookie)
{
	struct ask *ask = must(malloc(sizeof(*ask)));

	*ask = (struct ask){.next = a->all, .asks = a, .cookie = cookie};
	a->all = ask;
	claims_schedule_reconcile(a->claims, 0);
	return ask;
}

static void ask_again(struct ctl_request *r)
{
	ctl_fail(r, CTL_FAILED, "try again", "netd cannot decide on the port yet");
}

static void reply(struct ctl_request *r, int error)
{
	ctl_reply_ok(r, json_pack("[o]", ENCODE(port_await_reply, .error = error)));
}

static void free_request(struct ask **at)
{
	struct ask *ask = *at;

	*at = ask->next;
	free(ask);
}

/* Returns 0 if the port is granted on all VIPs, EADDRINUSE, or EINPROGRESS. */
static int verdict(struct port_claims_subsystem *c, const struct claims_listening_socket *s)
{
	struct port_claim_key k = {.proto = s->proto, .port = s->port};
	int rc = 0;

	k.node = claims_socket_backend_id(c, s);
	for (k.vip = 0; k.vip < DATAPATH_VIPS; k.vip++) {
		int one = claims_socket_covers_port(c, s, &k) ? claims_check_socket_may_use_port(c, &k, s)
							      : 0;

		if (one == EADDRINUSE)
			return one;
		if (one)
			rc = one;
	}
	return rc;
}

/* From now on, the connection itself keeps the claim. Without one, it must not come about. */
static void settle_client(struct port_claims_subsystem *c, uint64_t cookie, bool has_port)
{
	claims_socket_table_remove_expected(c, cookie);
	if (!has_port)
		sockdiag_destroy_cookie(datapath_get_sock_diag(c->netd->datapath), IPPROTO_TCP, cookie);
}

/* Returns true if the request was answered. */
static bool decide(struct claims_asks *a, const struct ask *ask)
{
	struct port_claims_subsystem *c = a->claims;
	struct claims_listening_socket *s = claims_socket_table_find_by_cookie(c, ask->cookie);
	int rc = s ? verdict(c, s) : 0;

	if (rc == EINPROGRESS)
		return false;
	if (rc)
		claims_report_refusal(c, s->app, s->pid, s->comm, s->proto, s->port);
	if (ask->connects) {
		settle_client(c, ask->cookie, s && !rc);
		return true;
	}
	if (!ask->request)
		answer(a, ask->id, rc);
	else if (s)
		reply(ask->request, rc);
	else /* an interrupted call on the same socket has been refused, or has timed out */
		ask_again(ask->request);
	if (s && rc)
		claims_socket_table_remove_expected(c, ask->cookie);
	else if (s && s->expected_ms)
		s->expected_ms = now_ms(a) + EXPECT_MS;
	return true;
}

void claims_bind_requests_answer_pending(struct port_claims_subsystem *c)
{
	struct claims_asks *a = c->asks;
	struct ask **at = a ? &a->all : nullptr;

	if (!a || !datapath_is_synced(c->netd->datapath))
		return;
	while (*at) {
		if (decide(a, *at))
			free_request(at);
		else
			at = &(*at)->next;
	}
}

static void handle_claim_request(struct claims_asks *a, struct notice *n)
{
	struct port_claims_subsystem *c = a->claims;

	if (claims_netd_is_in_nested_pid_ns())
		n->sock.pid = 0;
	n->sock.expected_ms = now_ms(a) + a->limit_ms + EXPECT_MS;
	if (!claims_find_app_of_cgroup(n->sock.cgroup, n->sock.app) ||
	    claims_socket_table_add_expected(c, &n->sock, n->six, n->addr)) {
		answer(a, n->id, 0); /* the port is claimed on the listen event instead */
		return;
	}
	add_request(a, n->sock.cookie)->id = n->id;
}

static void handle_request_ended(struct claims_asks *a, const struct notice *n)
{
	struct ask **at = &a->all;
	const struct claims_listening_socket *s;

	while (*at && (*at)->id != n->id)
		at = &(*at)->next;
	if (!*at)
		return;
	s = claims_socket_table_find_by_cookie(a->claims, (*at)->cookie);
	if (s && n->reason == SSI_CLAIM_R_TIME_OUT)
		log_warn("%s (PID %u, %.16s) timed out after %u ms waiting for %s port %u; see netctl status",
			 s->app, s->pid, s->comm, a->limit_ms, s->proto == IPPROTO_TCP ? "TCP" : "UDP",
			 s->port);
	claims_socket_table_remove_expected(a->claims, (*at)->cookie);
	free_request(at);
}

void claims_on_unclaimed_source_port(struct port_claims_subsystem *c, const struct dip_event *ev)
{
	struct claims_listening_socket s;

	claims_parse_listener_from_socket_event(ev, nullptr, claims_netd_is_in_nested_pid_ns(), &s);
	if (!c->asks || claims_socket_table_find_by_cookie(c, s.cookie) ||
	    !claims_find_app_of_cgroup(s.cgroup, s.app))
		return;
	s.connects = true;
	s.expected_ms = now_ms(c->asks) + SSI_CLAIM_LIMIT_MS;
	if (!claims_socket_table_add_expected(c, &s, s.addr.family == DIP_INET6, s.addr.addr))
		add_request(c->asks, s.cookie)->connects = true;
}

/* ---- requests of supervisors ---- */
static void on_supervisor_gave_up(void *arg)
{
	struct ask *ask = arg, **at = &ask->asks->all;

	while (*at != ask)
		at = &(*at)->next;
	claims_socket_table_remove_expected(ask->asks->claims, ask->cookie);
	ask_again(ask->request);
	free_request(at);
}

/* Returns false if the socket needs no claim. An interrupted call may ask after its repetition has succeeded. */
static bool expect_socket(struct claims_asks *a, const struct port_await_arguments *given)
{
	const struct claims_listening_socket *known =
		claims_socket_table_find_by_cookie(a->claims, given->cookie);
	struct claims_listening_socket s = {.cookie = given->cookie,
					    .cgroup = claims_cgroup_of_app(given->app),
					    .proto = IPPROTO_TCP,
					    .only6 = given->only6,
					    .expected_ms = now_ms(a) + SSI_CLAIM_LIMIT_MS + EXPECT_MS,
					    .port = (uint16_t)given->port,
					    .pid = given->pid};

	if ((known && !known->expected_ms) || !s.cgroup || !ipaddr_parse(given->addr, &s.addr))
		return false;
	snprintf(s.app, sizeof(s.app), "%s", given->app);
	claims_refresh_comm(&s);
	return !claims_socket_table_add_expected(a->claims, &s, s.addr.family == DIP_INET6, s.addr.addr);
}

void claims_on_port_await(void *arg, struct ctl_request *r, json_t *args)
{
	const struct port_await_arguments given = DECODE(port_await_arguments, args);
	const struct netd *n = arg;
	struct claims_asks *a = n->claims ? n->claims->asks : nullptr;
	struct ask *ask;

	if (!a) {
		ask_again(r);
	} else if (expect_socket(a, &given)) {
		ask = add_request(a, given.cookie);
		ask->request = r;
		ctl_set_disconnect_callback(r, on_supervisor_gave_up, ask);
	} else {
		reply(r, 0);
	}
}

/* ---- messages from the kernel ---- */
static int notice_attr(const struct nlattr *attr, void *arg)
{
	struct notice *n = arg;

	switch (mnl_attr_get_type(attr)) {
	case SSI_CORE_A_ID:
		n->id = mnl_attr_get_u32(attr);
		break;
	case SSI_CORE_A_ADDR4:
	case SSI_CORE_A_ADDR6:
		n->six = mnl_attr_get_type(attr) == SSI_CORE_A_ADDR6;
		memcpy(n->addr, mnl_attr_get_payload(attr), n->six ? 16 : 4);
		break;
	case SSI_CORE_A_PROTO:
		n->sock.proto = mnl_attr_get_u8(attr);
		break;
	case SSI_CORE_A_PORT:
		n->sock.port = mnl_attr_get_u16(attr);
		break;
	case SSI_CORE_A_REASON:
		n->reason = mnl_attr_get_u8(attr);
		break;
	case SSI_CORE_A_COOKIE:
		n->sock.cookie = mnl_attr_get_u64(attr);
		break;
	case SSI_CORE_A_CGROUP:
		n->sock.cgroup = mnl_attr_get_u64(attr);
		break;
	case SSI_CORE_A_PID:
		n->sock.pid = mnl_attr_get_u32(attr);
		break;
	case SSI_CORE_A_COMM:
		strncpy(n->sock.comm, mnl_attr_get_str(attr), sizeof(n->sock.comm) - 1);
		break;
	case SSI_CORE_A_ONLY6:
		n->sock.only6 = true;
		break;
	}
	return MNL_CB_OK;
}

static int notice_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct genlmsghdr *genl = mnl_nlmsg_get_payload(nlh);
	struct claims_asks *a = arg;
	struct notice n = {};

	mnl_attr_parse(nlh, sizeof(*genl), notice_attr, &n);
	if (genl->cmd == SSI_CORE_CMD_CLAIM)
		handle_claim_request(a, &n);
	else if (genl->cmd == SSI_CORE_CMD_ENDED)
		handle_request_ended(a, &n);
	return MNL_CB_OK;
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct claims_asks *a = poll->data;
	int rc;

	if (status < 0) /* the socket overflowed, and libuv stopped polling it */
		uv_poll_start(poll, UV_READABLE, on_readable);
	while ((rc = genl_read(a->genl, notice_cb, a)) != -EAGAIN) {
		/* -ENOENT only means that the process stopped waiting before the reply. */
		if (rc && rc != -ENOENT)
			log_err("ssi_core: %s", *genl_why(a->genl) ? genl_why(a->genl) : strerror(-rc));
		if (rc == -EBUSY)
			a->limit_ms = 0; /* another netd is still registered; retry on the next tick */
		if (rc == -ENOBUFS || rc == -EBADF)
			break;
	}
}

static void on_tick(void *arg)
{
	struct claims_asks *a = arg;

	if (a->genl && member_get_setting_uint_or_default(a->claims->netd->member, "answer_ms",
							  SSI_CLAIM_LIMIT_MS) != a->limit_ms)
		register_with_kernel(a);
	claims_socket_table_expire_expected(a->claims, now_ms(a));
}

/* ---- open and close ---- */
int claims_bind_requests_open_channel(struct port_claims_subsystem *c)
{
	struct claims_asks *a = must(calloc(1, sizeof(*a)));
	int err;

	a->claims = c;
	a->tick = (struct beat){.every_ms = TICK_MS, .due = on_tick, .arg = a};
	beat_start(&a->tick);
	c->asks = a;
	err = genl_open(SSI_CORE_FAMILY, SSI_CORE_VERSION, &a->genl);
	if (!err)
		err = uv_poll_init(c->netd->loop, &a->poll, genl_fd(a->genl));
	if (err) {
		genl_close(take_ptr(a->genl));
		return err;
	}
	a->poll.data = a;
	uv_poll_start(&a->poll, UV_READABLE, on_readable);
	register_with_kernel(a);
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	free(handle->data);
}

void claims_bind_requests_close_channel(struct port_claims_subsystem *c, bool grant)
{
	struct claims_asks *a = c->asks;

	if (!a)
		return;
	c->asks = nullptr;
	beat_stop(&a->tick);
	while (a->all) {
		if (a->all->request)
			ask_again(a->all->request);
		else if (grant && a->all->id)
			answer(a, a->all->id, 0);
		free_request(&a->all);
	}
	if (!a->genl) {
		free(a);
		return;
	}
	uv_poll_stop(&a->poll);
	genl_close(a->genl);
	a->genl = nullptr;
	uv_close((uv_handle_t *)&a->poll, on_closed);
}
