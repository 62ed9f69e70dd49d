// SPDX-License-Identifier: GPL-2.0
/* The network for the streams of a migration; see bulk_network.h. */
#include "bulk_network.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/json/remedy.h"
#include "userland/netd/migration/source/source.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/migration/check/requirements.h"

#define SMC_ADDRESS_MAX (sizeof(TRANSPORT_SMC_PREFIX) + TRANSPORT_ADDRESS_MAX)

static char own_address[TRANSPORT_ADDRESS_MAX]; /* "" if this node has no bulk address */
static bool own_smc;				/* SMC is configured, and the kernel has it */

static const char *path_address(enum bulk_path path, const char *address, char out[SMC_ADDRESS_MAX])
{
	snprintf(out, SMC_ADDRESS_MAX, "%s%s", path == BULK_SMC ? TRANSPORT_SMC_PREFIX : "", address);
	return path == BULK_CLUSTER ? nullptr : out;
}

/* ---- target ---- */

/* Listen on demand, because the second network may come up later than netd. */
static void peer_bulk(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	char address[SMC_ADDRESS_MAX];
	struct netd *n = arg;
	int r;

	if (!*own_address) {
		peer_call_send_reply(call, answer_error(REMEDY_BY_CALLER, "it has no bulk_address"));
		return;
	}
	r = peer_add_listen_address(n->peers,
				    path_address(own_smc ? BULK_SMC : BULK_TCP, own_address, address));
	peer_call_send_reply(call, r < 0 ? answer_error(REMEDY_BY_CALLER, "it cannot listen on %s: %s",
							own_address, strerror(-r))
					 : ENCODE(bulk_reply, .address = own_address, .smc = own_smc));
}

int move_bulk_network_init(struct netd *n)
{
	const struct netd_conf *c = &n->conf;
	int r;

	if (*c->bulk_address && (transport_tcp_normalize_address(c->bulk_address, c->port, own_address) < 0 ||
				 !strncmp(own_address, "0.0.0.0:", 8) || !strncmp(own_address, "[::]:", 5))) {
		log_err("netd.conf: bulk_address \"%s\" is not IP or IP:PORT of this node", c->bulk_address);
		return -EINVAL;
	}
	if (!strcmp(c->bulk, "smc")) {
		r = transport_smc_setup_modules();
		own_smc = !r;
		if (r < 0)
			log_warn("migrations will not use RDMA: %s; run `modprobe -a smc smc_diag` and "
				 "restart netd",
				 strerror(-r));
	}
	return peer_register_call_handler(n->peers, "move-bulk", peer_bulk, n);
}

/* ---- source ---- */

static bool ask_target(void *arg)
{
	struct move_source *s = arg;

	return *own_address &&
	       step_runner_call_peer(&s->steps, s->dst, "move-bulk", json_object(), MOVE_PEER_MS);
}

static enum step_failure target_declined(void *arg, int status, json_t *error)
{
	struct move_source *s = arg;

	snprintf(s->bulk.why, sizeof(s->bulk.why), "%s offers no bulk network: %s",
		 move_source_target_name(s), rpc_reply_describe_failure(status, error));
	return STEP_CONTINUES;
}

static bool target_answered(void *arg, json_t *answer)
{
	const struct bulk_reply reply = DECODE(bulk_reply, answer);
	struct move_source *s = arg;
	struct move_bulk_network_path *b = &s->bulk;

	if (!reply.address || transport_tcp_normalize_address(reply.address, 0, b->address) < 0)
		return true;
	b->path = own_smc && reply.smc ? BULK_SMC : BULK_TCP;
	if (b->path == BULK_TCP && !strcmp(s->netd->conf.bulk, "smc"))
		snprintf(b->why, sizeof(b->why), "RDMA was not used: SMC is not enabled on %s",
			 own_smc ? move_source_target_name(s) : "the source node");
	return true;
}

const struct operation_step source_bulk = {
	.begin = ask_target, .done = target_answered, .failed = target_declined};

struct opening {
	struct netd *netd;
	struct move_bulk_network_path *bulk;
	uint32_t node;
	const char *name;
	json_t *hello;
	peer_stream_fn *done;
	void *arg;
};

static void try_path(struct opening *o);

static void on_opened(void *arg, int status, int fd, const char *transport)
{
	struct opening *o = arg;
	struct move_bulk_network_path *b = o->bulk;

	if (status < 0 && b->path != BULK_CLUSTER) {
		snprintf(b->why, sizeof(b->why), "the %s connection to the bulk address %s failed: %s",
			 b->path == BULK_SMC ? "SMC" : "TCP", b->address, strerror(-status));
		log_warn("%s", b->why);
		b->path--;
		try_path(o);
		return;
	}
	b->transport = transport;
	if (b->path == BULK_SMC && strcmp(transport, "smc-r"))
		snprintf(b->why, sizeof(b->why),
			 "RDMA was not used: the kernels found no working RoCE path to %s", b->address);
	json_decref(o->hello);
	o->done(o->arg, status, fd);
	free(o);
}

static void try_path(struct opening *o)
{
	char address[SMC_ADDRESS_MAX];

	peer_stream_open_at_address(o->netd->peers, o->node,
				    path_address(o->bulk->path, o->bulk->address, address), o->name, o->hello,
				    o->bulk->pace, on_opened, o);
}

void move_bulk_open_stream(struct netd *n, struct move_bulk_network_path *b, uint32_t node, const char *name,
			   json_t *hello, peer_stream_fn *done, void *arg)
{
	struct opening *o = must(malloc(sizeof(*o)));

	*o = (struct opening){n, b, node, name, json_incref(hello), done, arg};
	try_path(o);
}

void move_bulk_add_path_to_result(const struct move_bulk_network_path *b, json_t *result)
{
	if (!b->transport)
		return;
	json_object_set_new(result, "transport", json_string(b->transport));
	json_object_set_new(result, "network", json_string(b->path == BULK_CLUSTER ? "cluster" : "bulk"));
	if (*b->why)
		move_check_add(
			json_object_get(result, "notes"), KIND_DURATION, "",
			"check that network, its firewall, and the bulk keys in netd.conf on both nodes",
			b->why);
}
