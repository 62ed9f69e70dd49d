/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Functions with which netd writes the tables of <ssi/dip.h>. They operate on plain memory and make no BPF
 * calls (dip_bpf.h maps the memory). Callers must serialize writes; readers may run at any time. On failure
 * they return -errno and change nothing.
 */
#ifndef SSI_DIP_TABLES_H
#define SSI_DIP_TABLES_H

#include <stddef.h>
#include <stdint.h>

#include <ssi/dip.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Pointers to the tables. */
struct dip_table_pointers {
	struct dip_conf *conf;
	struct dip_slot *ports; /* DIP_SLOTS entries */
	struct dip_bucket *flows;
	uint32_t flow_mask;	  /* number of buckets - 1 */
	struct dip_group *groups; /* DIP_GROUPS entries; NULL after dip_bpf_open_tables_readonly() */
	/* Waits until no reader uses unpublished data any more. May be NULL. */
	void (*grace)(void);
};

/* Parameters of a VIP. `mac` is in wire order. */
struct dip_vip_spec {
	uint8_t family; /* DIP_INET, DIP_INET6 */
	union dip_addr addr;
	uint8_t mac[6];
	uint32_t ifindex;
	uint32_t flags; /* DIP_VIP_* */
};

/* One connection. Ports are in host byte order. */
struct dip_flow_tuple {
	uint8_t vip; /* VIP index */
	bool udp;
	uint8_t family;
	union dip_addr raddr; /* remote address */
	uint16_t rport, lport;
};

/* Initializes new tables with the ABI, secrets and node number, but no lease, VIPs or live nodes. */
int dip_tables_init(struct dip_table_pointers *m, uint16_t self);
/* Returns 0 if the memory holds tables of this ABI, written by a previous netd. */
int dip_tables_check_abi(const struct dip_table_pointers *m);
void dip_tables_set_own_node_number(struct dip_table_pointers *m, uint16_t self);
void dip_tables_set_hold_device_ifindex(struct dip_table_pointers *m, uint32_t tap_ifindex);
void dip_tables_set_netns_cookie(struct dip_table_pointers *m, uint64_t cookie);

/* The lease expiry is in jiffies64; 0 means no lease. */
void dip_set_node_lease_expiry(struct dip_table_pointers *m, uint64_t expiry_jiffies);
uint64_t dip_get_node_lease_expiry(const struct dip_table_pointers *m);

/*
 * Adds a VIP and returns its index (0..15), -ENOSPC or -EINVAL. An existing VIP keeps its index, and its
 * MAC, ifindex and flags are updated. All ports of a new VIP are FREE.
 */
int dip_vip_add(struct dip_table_pointers *m, const struct dip_vip_spec *spec);
int dip_vip_del(struct dip_table_pointers *m, uint8_t family, const union dip_addr *addr);
/* Returns the index of a VIP, or -ENOENT. `out` may be NULL. */
int dip_vip_get_by_address(const struct dip_table_pointers *m, uint8_t family, const union dip_addr *addr,
			   struct dip_vip *out);
/* Looks up a VIP by index. Returns -ENOENT if the index is unused. */
int dip_vip_get_by_index(const struct dip_table_pointers *m, unsigned int index, struct dip_vip *out);

/* Read or write a port slot with a single 64-bit access. */
struct dip_slot dip_port_slot_get(const struct dip_table_pointers *m, unsigned int vip, bool udp,
				  uint16_t port);
void dip_port_slot_set(struct dip_table_pointers *m, unsigned int vip, bool udp, uint16_t port,
		       struct dip_slot slot);
/*
 * These set a slot's state. They preserve EXCEPTIONS and EXPECTED and derive the LEFT flag from the previous
 * value.
 */
void dip_port_slot_set_free(struct dip_table_pointers *m, unsigned int vip, bool udp, uint16_t port);
void dip_port_slot_set_owner(struct dip_table_pointers *m, unsigned int vip, bool udp, uint16_t port,
			     uint16_t owner, uint16_t epoch, bool releasing);
/* Mark the port as an ephemeral port leased by `owner`. A spare port can be released on request. */
void dip_port_slot_set_leased(struct dip_table_pointers *m, unsigned int vip, bool udp, uint16_t port,
			      uint16_t owner);
void dip_port_slot_set_leased_releasable(struct dip_table_pointers *m, unsigned int vip, bool udp,
					 uint16_t port, uint16_t owner);
void dip_port_slot_set_packet_hold(struct dip_table_pointers *m, unsigned int vip, bool udp, uint16_t port,
				   uint16_t owner, uint16_t next, uint16_t epoch);

/*
 * Assigns default responders by rendezvous hashing, so all nodes compute the same table from the same live
 * nodes. Only changed entries are written.
 */
void dip_assign_default_responders(struct dip_table_pointers *m, const uint16_t *live, size_t n);
/* Returns the default responder for a port (host byte order), or 0 if there is none. */
uint16_t dip_port_default_responder(const struct dip_table_pointers *m, bool udp, uint16_t port);

/*
 * Per-connection exceptions. dip_flow_exception_set() adds or updates one and returns -ENOSPC if the table is full.
 * It sets the port's EXCEPTIONS flag, which the caller must clear with dip_flow_exception_flush_port().
 */
int dip_flow_exception_set(struct dip_table_pointers *m, const struct dip_flow_tuple *f,
			   enum dip_flow_state state, uint16_t node);
int dip_flow_exception_del(struct dip_table_pointers *m, const struct dip_flow_tuple *f);
int dip_flow_exception_get(const struct dip_table_pointers *m, const struct dip_flow_tuple *f,
			   enum dip_flow_state *state, uint16_t *node);
/* Removes all exceptions of a port, clears its EXCEPTIONS flag, and returns the number removed. */
size_t dip_flow_exception_flush_port(struct dip_table_pointers *m, unsigned int vip, bool udp, uint16_t port);
size_t dip_flow_exception_count(const struct dip_table_pointers *m);
/* Calls `fn` for every exception. IPv6 addresses are stored only as hashes, so `raddr` is zero for them. */
void dip_flow_exception_for_each(const struct dip_table_pointers *m,
				 void (*fn)(const struct dip_flow_tuple *f, enum dip_flow_state state,
					    uint16_t node, void *arg),
				 void *arg);

#ifdef __cplusplus
}
#endif
#endif /* SSI_DIP_TABLES_H */
