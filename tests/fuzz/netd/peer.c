// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the decrypted frame stream from another node, delivered in pieces: calls, replies, pings and
 * consensus messages. The source file is #included to reach its static symbols.
 */
#include "userland/netd/peers/peer.c"

#include "userland/netd/tables/engine/kddm_op.h"
#include "userland/netd/membership/rules/lease.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The only stream. Data sent on it is discarded. */
static struct secure_stream_callbacks stream;

int secure_conn_accept_as_fd(struct secure_conn *c, int *fd)
{
	return -ENOTSUP;
}
int secure_listen(struct secure_context *s, const char *address, struct secure_listener **out)
{
	return -ENOTSUP;
}
const char *secure_conn_transport_name(const struct secure_conn *c)
{
	return "tcp";
}
struct secure_conn *secure_connect(struct secure_context *s, const struct secure_connect_params *c)
{
	return NULL;
}
int secure_conn_start_streaming(struct secure_conn *c, const struct secure_stream_callbacks *s)
{
	stream = *s;
	return 0;
}
void secure_stream_send(struct secure_conn *c, const void *data, size_t len)
{
}
size_t secure_stream_unsent_bytes(const struct secure_conn *c)
{
	return 0;
}
void secure_conn_close_after_flush(struct secure_conn *c)
{
	stream = (struct secure_stream_callbacks){0};
}
void secure_conn_set_rate_limiter(struct secure_conn *c, struct pace *pace)
{
}
void secure_connect_cancel(struct secure_conn *c)
{
}
void secure_conn_refuse_hello(struct secure_conn *c, int code, const char *remedy, const char *fmt, ...)
{
}

static const char *no_address(void *arg, uint32_t node)
{
	return NULL;
}
static json_t *no_hello(void *arg, const char *purpose)
{
	return json_object();
}
static void on_link_state(void *arg, uint32_t node, bool up)
{
}

/* Validate the sizes before reading anything, as member.c does. */
static void on_message(void *arg, uint32_t from, uint8_t type, uint64_t id, const void *data, size_t len)
{
	if (type == PEER_KDDM_REQUESTS && !kddm_entry_check(data, len))
		for (const struct kddm_wire_request *r = NULL; (r = kddm_request_next(data, r));)
			for (const struct kddm_wire_op *op = NULL; (op = kddm_op_next(r, op));)
				(void)*(volatile const uint8_t *)op;
}

static void answer_now(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	peer_call_send_reply(call, json_incref(request ? request : json_null()));
}

static void ignore_answer(void *arg, int status, json_t *answer)
{
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct peers_params params = {
		.address = no_address, .hello = no_hello, .message = on_message, .link = on_link_state};
	size_t step = size ? data[0] * 8u + 1 : 1;
	struct peers *p;
	uint64_t *piece = malloc(step + sizeof(*piece));

	peers_new(&params, &p);
	peers_start(p, NULL);
	peers_set_own_node_number(p, 1);
	peer_register_call_handler(p, "f", answer_now, NULL);
	link_new(p, 2, NULL);
	p->next_id = 1; /* a predictable call ID lets the input reply to the call */
	peer_call(p, 2, "f", json_null(), 1000, ignore_answer, NULL);
	for (size_t at = 0; at < size && stream.data; at += step) {
		size_t n = size - at < step ? size - at : step;

		memcpy(piece, data + at, n);
		stream.data(stream.arg, piece, n);
		peers_flush(p);
	}
	peers_tick(p);
	if (stream.closed && size & 1) {
		stream.closed(stream.arg);
		stream = (struct secure_stream_callbacks){0};
	}
	peers_stop(p);
	peers_free(p);
	free(piece);
	return 0;
}
