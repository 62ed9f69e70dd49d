// SPDX-License-Identifier: GPL-2.0
/* Creates and deletes the connection tracking entries of records. */
#include "connstate.h"

#include <errno.h>

#include "connstate_scope.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/ports/datapath_flows.h"
#include "userland/netd/system/net/firewall.h"
#include "userland/netd/netd.h"

typedef VECTOR(struct conntrack_request) requests_t;

static const struct connstate_record *record_of(const struct conntrack_request *request)
{
	return (const void *)request->entry; /* the entry is the first member */
}

static int apply(enum conntrack_change change, requests_t *requests)
{
	return conntrack_apply(change, requests->at, requests->n);
}

/* Returns the first error other than `harmless`. */
static int first_error(const requests_t *requests, int harmless)
{
	vector_each(r, *requests)
		if (r->error && r->error != harmless)
			return r->error;
	return 0;
}

/* The entry works without its helper, which this node may lack or not permit. */
static int create_without_helper(struct conntrack_request *request)
{
	struct conntrack_entry plain = *request->entry;
	struct conntrack_request again = {&plain};
	int err;

	memset(plain.helper, 0, sizeof(plain.helper));
	err = conntrack_apply(CONNTRACK_CREATE, &again, 1);
	request->error = again.error;
	return err;
}

static int create(requests_t *requests)
{
	int err = apply(CONNTRACK_CREATE, requests);

	vector_each(r, *requests)
		if (!err && r->error && r->error != -EEXIST && *r->entry->helper)
			err = create_without_helper(r);
	return err ?: first_error(requests, -EEXIST);
}

/* A packet, or an earlier record of the same flow, can create an entry right after the deletion. */
static int update_recreated(const requests_t *created)
{
	requests_t again = {0};
	int err = 0;

	vector_each(r, *created) {
		/* An update sets neither NAT nor sequence offsets. */
		if (r->error && r->entry->status & (IPS_NAT_MASK | IPS_SEQ_ADJUST))
			err = r->error;
		else if (r->error)
			vector_push(again, *r);
	}
	err = err ?: apply(CONNTRACK_UPDATE, &again) ?: first_error(&again, 0);
	vector_free(again);
	return err;
}

/*
 * An entry that is in the way is usually stale, from an earlier connection or an earlier stay of the application. It can
 * also serve a client on this node, which must keep its NAT, so that kind is only updated.
 */
static int resolve_conflicts(const struct connstate_addresses *addresses, const requests_t *created)
{
	requests_t shared = {0}, stale = {0};
	int err;

	vector_each(request, *created) {
		const struct connstate_record *r = record_of(request);

		if (request->error != -EEXIST)
			continue;
		if (r->kind == CONNSTATE_ASSUMED ||
		    (connstate_peer_may_be_local(addresses, r) && !(r->entry.status & IPS_NAT_MASK)))
			vector_push(shared, *request);
		else
			vector_push(stale, *request);
	}
	err = apply(CONNTRACK_UPDATE, &shared) ?: apply(CONNTRACK_DELETE, &stale)
		?: apply(CONNTRACK_DELETE_REPLY, &stale) ?: create(&stale) ?: update_recreated(&stale);
	vector_free(shared);
	vector_free(stale);
	return err;
}

/* The kernel accepts an entry with NAT even if no hook would apply it. */
static bool lacks_nat(const requests_t *requests, uint8_t family)
{
	vector_each(r, *requests)
		if (r->entry->family == family && r->entry->status & IPS_NAT_MASK)
			return !firewall_has_nat(family) || !conntrack_is_active();
	return false;
}

int connstate_import(struct netd *n, const struct connstate_records *records, size_t first)
{
	struct connstate_addresses addresses;
	requests_t requests = {0};
	int err = 0;

	if (first == records->n)
		return 0;
	addresses = connstate_addresses_of(n);
	for (size_t i = first; i < records->n; i++)
		if (connstate_has_entry(&records->at[i]) &&
		    !connstate_has_foreign_nat(&addresses, &records->at[i]))
			vector_push(requests, (struct conntrack_request){&records->at[i].entry});
	if (lacks_nat(&requests, DIP_INET) || lacks_nat(&requests, DIP_INET6))
		err = -EOPNOTSUPP;
	else if (requests.n && conntrack_is_active())
		err = create(&requests);
	if (!err && first_error(&requests, 0))
		err = resolve_conflicts(&addresses, &requests);
	connstate_addresses_free(&addresses);
	vector_free(requests);
	return err;
}

/* ---- deleting ---- */

static struct sockdiag_sock socket_of(const struct conntrack_entry *e, const struct conntrack_tuple *t)
{
	return (struct sockdiag_sock){.proto = e->proto,
				      .family = e->family == DIP_INET6 ? AF_INET6 : AF_INET,
				      .port = ntohs(t->sport),
				      .rport = ntohs(t->dport),
				      .addr = ipaddr_of(e->family, t->src),
				      .raddr = ipaddr_of(e->family, t->dst)};
}

static bool stays_by_exception(struct netd *n, const struct connstate_record *r)
{
	const struct sockdiag_sock s = socket_of(&r->entry, connstate_socket_tuple(r));
	struct tcp_flow_exception_key key;
	const struct kddm_object *obj = datapath_flow_key_from_socket(n->datapath, &s, &key)
						? kddm_find_object(n->sets.flows, &key, sizeof(key))
						: nullptr;

	return obj && obj->owner == datapath_own_node_number(n->datapath);
}

/* A TCP peer on a VIP is on this node only if its socket is. A masqueraded peer has no socket here. */
static bool serves_local_peer(const struct connstate_addresses *addresses, const struct connstate_record *r)
{
	const struct conntrack_tuple inverse = conntrack_tuple_invert(connstate_socket_tuple(r));
	struct datapath *dp = addresses->netd->datapath;
	struct sockdiag_sock peer = socket_of(&r->entry, &inverse);
	struct tcp_flow_exception_key on_vip;
	uint64_t bytes;

	return connstate_peer_may_be_local(addresses, r) &&
	       (!datapath_flow_key_from_socket(dp, &peer, &on_vip) ||
		sockdiag_received(datapath_get_sock_diag(dp), &peer, &bytes) != -ENOENT);
}

void connstate_forget(struct netd *n, struct connstate_records *records)
{
	if (records->n && conntrack_has_entries()) {
		struct connstate_addresses addresses = connstate_addresses_of(n);
		requests_t requests = {0};

		vector_each(r, *records)
			if (connstate_has_entry(r) && !stays_by_exception(n, r) &&
			    !serves_local_peer(&addresses, r))
				vector_push(requests, (struct conntrack_request){&r->entry});
		apply(CONNTRACK_DELETE, &requests); /* after a failure, the entries expire */
		vector_free(requests);
		connstate_addresses_free(&addresses);
	}
	vector_free(*records);
}
