/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The keys and values of netd's replicated tables, as stored in the log and sent on the wire: little
 * endian, fixed width, no pointers. The `nodes` table is in nodes.h.
 *
 * A value may only be extended at its end. Readers ignore unknown trailing fields and see zeros for missing
 * ones (tables_copy_value_zero_padded()). When you extend a value, its _valid() function must accept the old length and its
 * on_death rule must write the old length.
 */
#ifndef SSI_OBJECTS_H
#define SSI_OBJECTS_H

#include <assert.h>
#include <stdint.h>

#include "userland/netd/tables/engine/kddm.h"
#include "userland/lib/proto/options/app_rules.h"

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "objects are little endian");

enum object_type : uint8_t {
	OBJECT_NODES = 1,
	OBJECT_CONF = 2,
	OBJECT_TOKENS = 3,
	OBJECT_VIPS = 16,
	OBJECT_PORTS = 17,
	OBJECT_APPS = 18,
	OBJECT_MOVES = 19,
	OBJECT_BLOCKS = 20,
	OBJECT_FLOWS = 21,
	OBJECT_DATA = 22,	/* data_table.h */
	OBJECT_SERVICES = 23,	/* service_table.h */
	OBJECT_VOLUMES = 24,	/* volume_table.h */
	OBJECT_KEPT = 25,	/* kept_table.h */
	OBJECT_SUSPENDED = 26,	/* suspended_table.h */
	OBJECT_SHADOWS = 27,	/* shadow_table.h */
	OBJECT_SUCCESSORS = 28, /* suspended_table.h */
	OBJECT_APP_VIPS = 29,	/* app_vips_table.h */
};

#define APP_NAME_MAX  64 /* including the NUL */
#define NODE_NAME_MAX 64 /* including the NUL */

#define JOB_PREFIX "job/" /* begins the key of a queued job in `conf`; see apps/job_key.h */

/* vips: the owner is 0, because a VIP belongs to the cluster. */
struct vip_key {
	uint8_t family; /* 4 or 6 */
	uint8_t pad[3];
	uint8_t addr[16]; /* IPv4 uses the first four bytes */
};

enum vip_mode : uint8_t {
	VIP_AUTO, /* director mode without the tunnel */
	VIP_SHARED,
	VIP_FRONT,
	VIP_TUNNEL, /* director mode in which all nodes are reached through the tunnel */
	VIP_ROUTED  /* every node announces the VIP and forwards */
};

struct vip_record {
	uint8_t index; /* row in the port table, 0..15 */
	uint8_t prefix;
	enum vip_mode mode;
	uint8_t datapath; /* 0: eBPF, 1: netfilter */
	uint8_t mac[6];
	uint8_t onlink;	      /* nodes without the VIP's subnet can be on its segment; see vips_segment.h */
	uint8_t requires_esp; /* see tunnel_path.h; a VIP from release 0.6 may be tunnelled without it */
	uint8_t anchor[4];    /* with `onlink`: an IPv4 address on that segment, or zero */
	uint64_t since_ms;    /* Unix time */
	char devs[256];	      /* "eth1" or "n1:eth1,n2:eth2,eth0"; "": choose by address */
};
static_assert(sizeof(struct vip_record) == 280);

/*
 * ports: one claim per object; the owner is the node that answers. A load-balanced port has one claim per
 * backend, keyed by the node where that backend started, and one ownerless object that distributes the
 * clients (port_ring.h).
 */
#define PORT_VIP_LOCAL 0xff /* not on a VIP: a loopback listener */

struct port_claim_key {
	uint8_t vip;	  /* vip_record.index or PORT_VIP_LOCAL */
	uint8_t proto;	  /* IPPROTO_TCP or IPPROTO_UDP */
	uint16_t port;	  /* host byte order */
	uint16_t node;	  /* PORT_VIP_LOCAL: the listener's node; backend: its starting node; else 0 */
	uint16_t address; /* PORT_VIP_LOCAL: claims_loopback_address_key(); else 0 */
};

#define PORT_WEIGHT	100 /* default weight of a backend */
#define PORT_WEIGHT_MAX 1000

enum port_state : uint8_t { PORT_OWNED = 1, PORT_HOLD = 2 };
#define PORT_PINNED 0x01 /* set by `netctl port add`, not by a socket; ownerless while `node` is dead */
#define PORT_SOURCE 0x02 /* source port of outgoing connections of a migrated application */
#define PORT_TOLD   0x04 /* with PORT_SOURCE: all of `node`'s connections from it are in `flows` */
#define PORT_RING   0x08 /* load-balanced port; the value is a struct port_ring */
#define PORT_QUIET  0x10 /* backend that has stopped listening and gets no new clients */
#define PORT_CLIENT 0x20 /* backend wants all connections of a client on one node */
#define PORT_DEFERS 0x40 /* with PORT_RING: the step `first` of port_ring.h */

struct port_claim_record {
	uint16_t node; /* equals the object's owner, except as noted at PORT_PINNED */
	uint16_t next; /* PORT_HOLD: the target node of the migration */
	enum port_state state;
	uint8_t flags;
	uint16_t share;	 /* backend: 1 + its weight; else 0 */
	uint32_t pid;	 /* PID in the initial PID namespace of `node` */
	uint8_t addr[4]; /* IPv4 listen address; zero: wildcard */
	uint64_t since_ms;
	char comm[16];
	char app[APP_NAME_MAX]; /* "" if pinned */
	uint8_t addr6[16];	/* IPv6 listen address; zero: wildcard */
};
static_assert(sizeof(struct port_claim_record) == 120);

/* apps: the key is the name without a NUL; the owner is the node that runs the application. */
enum app_state : uint8_t { APP_STARTING = 1, APP_RUNNING = 2, APP_MOVING = 3 };
#define APP_DETACHED 0x01
/* The bit 0x02 is reserved, because stored records of release 0.6 and earlier have it for a standby. */
#define APP_FROZEN    0x04 /* APP_RUNNING, but frozen by `netctl freeze` */
#define APP_CHECKED   0x08 /* its supervisor runs health checks and has a result */
#define APP_FAILING   0x10 /* the last health check failed; without APP_CHECKED, a backend awaits its first */
#define APP_CLIENT    0x20 /* its ports get PORT_CLIENT */
#define APP_UNCERTAIN 0x40 /* its start record was reconstructed and may be incomplete */
#define APP_SERVICE   0x80 /* an instance of a service (service_table.h) */

#define APP_MODE_WITHHOLDS 0x80 /* in `modes`: a failing health check never stops the program */

struct app_record {
	uint16_t node;
	uint16_t origin; /* the node whose ssi-run started it */
	enum app_state state;
	uint8_t flags;
	uint16_t share; /* if its ports are load-balanced, 1 + its weight; else 0 */
	uint32_t pid;	/* PID of the application's root process on `node` */
	uint32_t uid;
	uint64_t since_ms;
	char cmd[256];		  /* truncated command line, for display */
	char home[NODE_NAME_MAX]; /* home node or group whose localhost it uses, see app_home_node() */
	char health_why[128];	  /* why the last health check failed */
	/* The on_death rule drops these two; placement_rules_sync_with_supervisor() restores them. */
	uint64_t moved_ms; /* Unix time of the last migration or attempt; 0: none */
	struct app_rules rules;
	uint8_t modes;	 /* see app_localhost.h, and APP_MODE_WITHHOLDS */
	uint16_t caller; /* for display: the node of `ssi-run --node`, or 0 */
};
static_assert(sizeof(struct app_record) == 824);

/*
 * moves: migrations, keyed by application name; the owner is the source node. A record exists from
 * preparation until the source node has cleaned up. Its step determines which node may run the application:
 *   PREPARED, IMAGE_COMPLETE   the source node (frozen or running)
 *   FLIPPED                    the target node (after the switchover)
 *   ABORTED                    the source node
 */
enum move_step : uint8_t { MOVE_PREPARED = 1, MOVE_IMAGE_COMPLETE, MOVE_FLIPPED, MOVE_ABORTED };

/* For the history. */
struct move_order {
	char actor[64];
	char cause[176];
};

struct migration_record {
	uint64_t id; /* unique, chosen by the source node */
	uint16_t src, dst;
	enum move_step step;
	uint8_t round;	    /* MOVE_PREPARED: the last pre-copy iteration sent */
	uint16_t round_mib; /* size of that iteration in MiB */
	uint64_t since_ms;
	char reason[160];  /* why the migration was aborted */
	uint64_t still_ms; /* Unix time when the freeze began; 0: none, or dropped by the on_death rule */
	struct move_order order;
};
static_assert(sizeof(struct migration_record) == 432);

/*
 * blocks: leases of ephemeral ports. Block `number` covers BLOCK_PORTS ports starting at number *
 * BLOCK_PORTS, for TCP and UDP on all VIPs. The owner is the node that leased it. Ports with a claim in
 * `ports` are excluded, whichever node has the block.
 */
#define BLOCK_PORTS 64
#define BLOCKS	    (65536 / BLOCK_PORTS)

#define BLOCK_GIVES 0x01 /* COMPAT(0.6): it asks for an unused port only with this flag (claims_lent.c) */

struct ephemeral_port_block_key {
	uint32_t number; /* less than BLOCKS */
};

struct ephemeral_port_block_lease {
	uint16_t node; /* equals the object's owner */
	uint8_t flags;
	uint8_t pad[5];
	uint64_t since_ms; /* Unix time */
};
static_assert(sizeof(struct ephemeral_port_block_lease) == 16);

/*
 * flows: a TCP connection that stays on the node that has its socket while its port belongs to another
 * node. Either no program holds the socket any longer, so it was not migrated, or a program holds it and
 * the port migrated with another program that used the same source port. The owner is the node with the
 * socket.
 */
struct tcp_flow_exception_key {
	uint8_t vip;	       /* vip_record.index */
	uint8_t family;	       /* 4 or 6 */
	uint16_t lport, rport; /* VIP port and peer port, in host byte order */
	uint16_t pad;
	uint8_t raddr[16]; /* peer address; IPv4 uses the first four bytes */
};

struct tcp_flow_exception_record {
	uint16_t node; /* the object's owner; 0: reserved for a checkpoint, no node answers */
	uint8_t held;  /* a program holds the socket */
	uint8_t pad[5];
	uint64_t since_ms;	/* Unix time */
	char app[APP_NAME_MAX]; /* the application that it belonged to */
	uint64_t until_ms;	/* Unix time at which a checkpoint's reservation expires */
};
static_assert(sizeof(struct tcp_flow_exception_record) == 88);

/* Copy a value of any version into *dst, zero-filling missing fields. */
void tables_copy_value_zero_padded(const struct kddm_object *obj, void *dst, size_t size);

struct replicated_tables {
	struct kddm_set *vips, *ports, *apps, *moves, *blocks, *flows, *data, *services, *volumes, *kept,
		*suspended, *successors, *shadows, *app_vips;
};

/* Copy the key of an application or migration into a NUL-terminated string. */
void tables_key_to_app_name(const struct kddm_object *obj, char name[APP_NAME_MAX]);
/* Look up an application or its migration. Return false if there is none. `out` and `obj` may be NULL. */
bool tables_read_app_record(const struct replicated_tables *sets, const char *app, struct app_record *out,
			    const struct kddm_object **obj);
bool tables_read_migration_record(const struct replicated_tables *sets, const char *app,
				  struct migration_record *out, const struct kddm_object **obj);

/* Register these tables and their on_death rules. Call before kddm_close_set_registration(). */
int tables_register_replicated(struct kddm *k, struct replicated_tables *out);

#endif
