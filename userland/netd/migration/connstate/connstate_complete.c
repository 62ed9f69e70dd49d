// SPDX-License-Identifier: GPL-2.0
/*
 * Compares the imported records with the restored sockets. A socket has no record if the source tracks no connections
 * or has lost the entry, or if both of its ends are in the application.
 */
#include "connstate.h"

#include <netinet/tcp.h>

#include "connstate_scope.h"
#include "userland/lib/bpf/network/tcp_ecn.h"
#include "userland/lib/proto/formats/queued.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fnv.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/system/bpf/dip_bpf.h"
#include "userland/netd/system/net/sockdiag.h"
#include "userland/netd/migration/image_dirs.h"
#include "userland/netd/netd.h"

#define TCP_CONNECTIONS (SOCKDIAG_ALL & ~(SOCKDIAG_LISTEN | 1u << TCP_TIME_WAIT | 1u << TCP_CLOSE))

/* ---- ECN ---- */

static void restore_ecn(struct netd *n, const char *app, const struct connstate_records *records)
{
	static const char remedy[] = "they treat only packet loss as congestion until they reconnect";
	VECTOR(struct dip_pending_key) keys = {0};
	size_t accurate = 0, failed;

	vector_each(r, *records) {
		const struct conntrack_tuple *t = connstate_socket_tuple(r);
		struct dip_pending_key key = {
			.rport = t->dport, .lport = t->sport, .family = r->entry.family};

		memcpy(&key.laddr, t->src, sizeof(key.laddr));
		memcpy(&key.raddr, t->dst, sizeof(key.raddr));
		if (r->kind == CONNSTATE_ECN)
			vector_push(keys, key);
		accurate += r->kind == CONNSTATE_ACCURATE_ECN;
	}
	failed = tcp_ecn_enable(dip_bpf_get_tcp_ecn(datapath_get_bpf(n->datapath)), keys.at, keys.n);
	vector_free(keys);
	if (failed)
		loss_report(
			app, KIND_PERFORMANCE, remedy,
			"%zu TCP connections lost ECN, which needs ssi_core, or Linux 6.4 and a congestion "
			"control algorithm that BPF may select",
			failed);
	if (accurate)
		loss_report(app, KIND_PERFORMANCE, remedy,
			    "%zu TCP connections lost Accurate ECN, which the kernel cannot restore",
			    accurate);
}

/* ---- connection tracking ---- */

struct slot {
	const struct connstate_record *record;
	bool has_socket;
};

struct comparison {
	struct connstate_ports ports;
	struct connstate_loopback loopback;
	struct slot *slots; /* a hash table of the records with an entry, which is at most half full */
	size_t n_slots;
	struct connstate_records missing;
};

/* Returns the socket's slot, or the free slot for it. */
static struct slot *find_slot(const struct comparison *c, uint8_t proto, const struct conntrack_tuple *t)
{
	size_t i = fnv1a_bytes(FNV1A_START, t, sizeof(*t)) % c->n_slots;
	const struct connstate_record *r;

	while ((r = c->slots[i].record) &&
	       (r->entry.proto != proto || memcmp(connstate_socket_tuple(r), t, sizeof(*t))))
		i = (i + 1) % c->n_slots;
	return &c->slots[i];
}

static void expect(struct comparison *c, const struct connstate_record *assumed)
{
	struct slot *slot = find_slot(c, assumed->entry.proto, connstate_socket_tuple(assumed));

	if (slot->record)
		slot->has_socket = true;
	else
		vector_push(c->missing, *assumed);
}

static void expect_socket(void *arg, const struct sockdiag_sock *s)
{
	struct comparison *c = arg;
	const struct conntrack_tuple t = connstate_tuple_of(s);
	const struct connstate_claim *claim = connstate_ports_find(&c->ports, s->addr.family, s->proto, &t);
	struct connstate_record r;

	if (!s->inode || !s->rport || !(claim || connstate_loopback_has(&c->loopback, s)))
		return;
	r = connstate_assume(s->addr.family, s->proto, &t, s->state,
			     claim ? claim->sends : connstate_loopback_direction(&c->loopback, s));
	expect(c, &r);
}

/* The sockets of unaccepted connections and of handshakes appear only when the packets are released. */
static void expect_queued(void *arg, const struct queued *q)
{
	struct conntrack_tuple t = {.sport = q->lport, .dport = q->rport};
	struct connstate_record r;

	if (q->kind == QUEUED_DATAGRAM)
		return;
	memcpy(t.src, q->laddr, sizeof(t.src));
	memcpy(t.dst, q->raddr, sizeof(t.dst));
	r = connstate_assume(q->family, IPPROTO_TCP, &t,
			     q->kind == QUEUED_HALF_OPEN ? TCP_SYN_RECV : TCP_ESTABLISHED, CONNTRACK_REPLY);
	expect(arg, &r);
}

/* These connections were closed before the freeze, or stay on the source. */
static void forget_unmatched(struct netd *n, const struct comparison *c)
{
	struct connstate_records unmatched = {0};

	for (const struct slot *s = c->slots; s < c->slots + c->n_slots; s++)
		if (s->record && !s->has_socket && s->record->entry.proto == IPPROTO_TCP)
			vector_push(unmatched, *s->record);
	connstate_forget(n, &unmatched);
}

static int complete_entries(struct netd *n, const char *app, const struct connstate_records *records,
			    const struct connstate_addresses *addresses)
{
	struct sockdiag *diag = datapath_get_sock_diag(n->datapath);
	_free_ struct slot *slots = must(calloc(2 * records->n + 1, sizeof(*slots)));
	struct comparison c = {.slots = slots, .n_slots = 2 * records->n + 1};
	int err;

	vector_each(r, *records)
		if (connstate_has_entry(r) && !connstate_has_foreign_nat(addresses, r))
			find_slot(&c, r->entry.proto, connstate_socket_tuple(r))->record = r;
	c.ports = connstate_ports_of(n, app);
	move_images_for_each_queued(app, expect_queued, &c);
	err = connstate_loopback_begin(&c.loopback, diag, app);
	err = err ?: sockdiag_dump(diag, IPPROTO_TCP, TCP_CONNECTIONS, expect_socket, &c)
		      ?: sockdiag_dump(diag, IPPROTO_UDP, 1u << TCP_ESTABLISHED, expect_socket, &c);
	if (!err)
		forget_unmatched(n, &c);
	err = err ?: connstate_import(n, &c.missing, 0);
	vector_free(c.missing);
	connstate_ports_free(&c.ports);
	return err;
}

static void report_foreign_nat(const char *app, const struct connstate_records *records,
			       const struct connstate_addresses *addresses)
{
	size_t lost = 0;

	vector_each(r, *records)
		lost += connstate_has_foreign_nat(addresses, r);
	if (lost)
		loss_report(
			app, KIND_CONNECTIONS, "exclude the VIP from the NAT rule there",
			"%zu flows lost their NAT, which works only on the previous node, so their peers see "
			"another address and answers to the old one are lost",
			lost);
}

int connstate_complete(struct netd *n, const char *app, const struct connstate_records *records)
{
	struct connstate_addresses addresses = records->n ? connstate_addresses_of(n)
							  : (struct connstate_addresses){0};
	const int err = conntrack_is_active() ? complete_entries(n, app, records, &addresses) : 0;

	report_foreign_nat(app, records, &addresses);
	connstate_addresses_free(&addresses);
	restore_ecn(n, app, records);
	return err;
}
