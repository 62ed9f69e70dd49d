/* SPDX-License-Identifier: GPL-2.0 */
/*
 * BPF side of the distributed IP (dip) data path: programs, pinned maps and pinned links. Pinned objects
 * keep working without netd. A restarted netd opens the same maps, loads its own programs with them and
 * swaps those into the pinned links, so packet processing is never interrupted. Not thread safe.
 */
#ifndef SSI_DIP_BPF_H
#define SSI_DIP_BPF_H

#include <stdint.h>

#include <ssi/dip.h>

#include "dip_nets.h"
#include "dip_tables.h"

#ifdef __cplusplus
extern "C" {
#endif

struct dip_bpf;

/* The BPF programs, with their attach types and targets. */
enum dip_prog {
	DIP_PROG_XDP,	      /* BPF_XDP, on the interface of a VIP */
	DIP_PROG_TC_IN,	      /* BPF_TCX_INGRESS (or clsact), same interface */
	DIP_PROG_TC_OUT,      /* BPF_TCX_EGRESS (or clsact), same interface */
	DIP_PROG_TC_TAP,      /* BPF_TCX_INGRESS (or clsact), the hold device */
	DIP_PROG_TC_BACK,     /* BPF_TCX_EGRESS (or clsact), the hold device */
	DIP_PROG_TC_TUNNEL,   /* BPF_TCX_INGRESS (or clsact), the tunnel between nodes */
	DIP_PROG_SK_LOOKUP,   /* BPF_SK_LOOKUP, netd's network namespace */
	DIP_PROG_SOCK_CREATE, /* this and the following attach to the cgroup ssi.slice */
	DIP_PROG_SOCK_RELEASE,
	DIP_PROG_BIND4,
	DIP_PROG_BIND6,
	DIP_PROG_POST_BIND4,
	DIP_PROG_POST_BIND6,
	DIP_PROG_SOCKOPS,
	DIP_PROG_SOURCE_MARK,
	DIP_PROG_SOURCE_SEND4,
	DIP_PROG_SOURCE_SEND6,
	DIP_PROG_SOURCE_CONNECT4,
	DIP_PROG_SOURCE_CONNECT6,
	DIP_PROG_SOURCE_END,
	DIP_PROG_APP_INGRESS,
	DIP_PROGS,
};

struct dip_bpf_opts {		/* pass NULL for the defaults */
	const char *pin_dir;	/* NULL for DIP_PIN_DIR; must be on a bpffs */
	unsigned int flow_bits; /* log2 of the bucket count of a new flow table; 0 means 12 */
	bool no_pin;		/* do not pin the maps (tests, benchmarks) */
	bool clsact;		/* use tc filters, as on kernels before 6.6 (tests) */
};

/*
 * Loads the programs with the pinned maps, creating and initializing the maps if there are none. *reused is
 * set if existing maps were reused; their contents, including the lease, are kept, and `self` 0 keeps the
 * node number. Returns -EPROTO if incompatible maps are pinned, or another -errno from the kernel.
 * dip_bpf_last_error() has a message with the remedy.
 */
int dip_bpf_load(struct dip_bpf **out, const struct dip_bpf_opts *opts, uint16_t self, bool *reused);
/* Opens only the tables, mapped read-only. Meant for tools, and works without netd. */
int dip_bpf_open_tables_readonly(struct dip_bpf **out, const char *pin_dir);
void dip_bpf_close(struct dip_bpf *d); /* keeps the pins */
const char *dip_bpf_last_error(void);

struct dip_table_pointers *dip_bpf_get_tables(struct dip_bpf *d);
int dip_bpf_prog_fd(const struct dip_bpf *d, enum dip_prog prog);
const char *dip_bpf_prog_name(enum dip_prog prog);
/* Returns true if new tables were created because the pinned ones belonged to another version. */
bool dip_bpf_has_replaced_incompatible_tables(const struct dip_bpf *d);
int dip_bpf_event_ringbuf_fd(const struct dip_bpf *d); /* fd of the ring buffer map */

/*
 * Attaches a program with the pinned link PIN_DIR/links/NAME, or swaps it into the link already pinned
 * there. A link whose interface, cgroup or namespace is gone is replaced. `target` is an ifindex, or the fd
 * of a cgroup or namespace. `prog` determines the attach type. `flags` is XDP_FLAGS_* for XDP, otherwise 0.
 */
int dip_bpf_attach_prog(struct dip_bpf *d, enum dip_prog prog, int target, uint32_t flags, const char *name);
int dip_bpf_detach_link(struct dip_bpf *d, const char *name);
/* Converts a file name in PIN_DIR/links back to the link name, in place. */
void dip_bpf_link_name_from_pin_file(char *file);
/*
 * What the pinned link runs at `target`: nothing, a different program or one with other maps, or this
 * program.
 */
enum dip_link { DIP_LINK_NONE, DIP_LINK_OTHER, DIP_LINK_OURS };
enum dip_link dip_bpf_get_pinned_link_prog_state(const struct dip_bpf *d, enum dip_prog prog, int target,
						 const char *name);
/* Detaches all links and removes all pins. Used when the node leaves the cluster. */
int dip_bpf_detach_and_unpin_all(const char *pin_dir);

/*
 * Pending connections that the kernel should recreate on a local listener (dip.h). dip_bpf_can_restore_pending_conns()
 * returns true if the kernel supports this. dip_bpf_has_pending_conn() returns true until the peer's packet has
 * arrived.
 */
bool dip_bpf_can_restore_pending_conns(const struct dip_bpf *d);
int dip_bpf_add_pending_conn(struct dip_bpf *d, const struct dip_pending_key *k,
			     const struct dip_pending_conn *e);
void dip_bpf_del_pending_conn(struct dip_bpf *d, const struct dip_pending_key *k);
struct half_open;
typedef void dip_half_open_fn(void *arg, const struct half_open *h);
/*
 * Calls `fn` for each TCP handshake in progress in this network namespace (bpf/migrate/half_open.h). Returns
 * 0 or -errno.
 */
int dip_bpf_for_each_half_open_conn(const struct dip_bpf *d, dip_half_open_fn *fn, void *arg);
/* Returns the programs of lib/bpf/network/tcp_ecn.h, or NULL. `d` may be NULL. */
struct tcp_ecn_programs *dip_bpf_get_tcp_ecn(const struct dip_bpf *d);
bool dip_bpf_has_pending_conn(const struct dip_bpf *d, const struct dip_pending_key *k);

/*
 * Returns the reuseport selector for UDP ports (reuseport.h), valid as long as `d`, or NULL if the kernel
 * selects.
 */
const struct reuseport *dip_bpf_get_reuseport_selector(const struct dip_bpf *d);

/* Sets whether this cgroup's processes connect from the node's own address (`node`) or from a VIP. */
int dip_bpf_set_cgroup_uses_node_ip(const struct dip_bpf *d, uint64_t cgroup, bool node);

/*
 * Return the counters summed over all CPUs: the total, or those of one VIP (its index, or
 * DIP_STATS_NO_VIP).
 */
int dip_bpf_read_total_stats(const struct dip_bpf *d, struct dip_stats *out);
int dip_bpf_read_vip_stats(const struct dip_bpf *d, unsigned int vip, struct dip_stats *out);

/*
 * Start (idempotent) or stop counting a port, and read its counters. Reading returns -ENOENT if the port is
 * not counted.
 */
int dip_bpf_set_port_stats_enabled(struct dip_bpf *d, unsigned int vip, bool udp, uint16_t port, bool on);
int dip_bpf_read_port_stats(const struct dip_bpf *d, unsigned int vip, bool udp, uint16_t port,
			    struct dip_port_stats *out);

/*
 * Traces a flow in one of DIP_WANTS_MAX slots. want->on is a nonzero ID, chosen by the caller, that the
 * events carry. A NULL `want` stops tracing, although events may still arrive afterwards.
 */
void dip_bpf_set_flow_trace_filter(struct dip_bpf *d, unsigned int slot, const struct dip_want *want);
int dip_bpf_trace_ringbuf_fd(const struct dip_bpf *d); /* fd of the ring buffer map */

/*
 * Converts a CLOCK_MONOTONIC time (ns) to jiffies64. Rounds down, so that a lease set with dip_set_node_lease_expiry()
 * never ends late.
 */
int dip_bpf_time_to_jiffies(const struct dip_bpf *d, uint64_t monotonic_ns, uint64_t *jiffies);

/*
 * Sets the lease (CLOCK_MONOTONIC, ns; 0 for none) in the tables pinned by a previous netd, without loading
 * anything. Used while a new netd is still loading its programs. Returns -ENOENT if no tables are pinned.
 */
int dip_bpf_set_lease_in_pinned_tables(const char *pin_dir, uint64_t monotonic_ns);

#ifdef __cplusplus
}
#endif
#endif /* SSI_DIP_BPF_H */
