/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The typed objects of netd's KDDM sets: keys and values as they stand in the
 * log and on the wire. Little endian, fixed width, no pointers. A value may
 * grow at its end only: a reader takes what it knows of a longer value and
 * sees zeros behind a shorter one (object_read()). Who lets one grow makes its
 * _valid() accept the old length, and its on_death rule write the old length.
 * The set `nodes` is in nodes.h.
 */
#ifndef SSI_OBJECTS_H
#define SSI_OBJECTS_H

#include <assert.h>
#include <stdint.h>

#include "kddm.h"

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "objects are little endian");

enum object_type {
	OBJECT_NODES = 1,
	OBJECT_CONF = 2,
	OBJECT_TOKENS = 3,
	OBJECT_VIPS = 16,
	OBJECT_PORTS = 17,
	OBJECT_APPS = 18,
	OBJECT_MOVES = 19,
	OBJECT_BLOCKS = 20,
	OBJECT_FLOWS = 21,
};

#define APP_NAME_MAX  64 /* NUL included */
#define NODE_NAME_MAX 64 /* NUL included */

/* vips: owner 0 (a VIP belongs to the cluster). */
struct vip_key {
	uint8_t family; /* 4 or 6 */
	uint8_t pad[3];
	uint8_t addr[16]; /* IPv4 in the first four bytes */
};

enum vip_mode {
	VIP_AUTO,
	VIP_SHARED,
	VIP_FRONT,
	VIP_TUNNEL /* a front that reaches every node by the tunnel */
};

struct vip_value {
	uint8_t index; /* row of the port table, 0..15 */
	uint8_t prefix;
	uint8_t mode;	  /* enum vip_mode */
	uint8_t datapath; /* 0 ebpf, 1 netfilter */
	uint8_t mac[6];
	uint8_t pad[6];
	uint64_t since_ms; /* Unix time */
	char devs[256];	   /* "eth1" or "n1:eth1,n2:eth2,eth0"; "" = by address */
};

/*
 * ports: one claim; owner = the node that answers. A port that several nodes serve has a claim of each, whose key names the
 * node where the server began, and one without owner that says how clients are spread over them (port_ring.h).
 */
#define PORT_VIP_LOCAL 0xff /* not on a VIP: a loopback listener, for display */

struct port_key {
	uint8_t vip;   /* vip_value.index or PORT_VIP_LOCAL */
	uint8_t proto; /* IPPROTO_TCP or IPPROTO_UDP */
	uint16_t port; /* host order */
	uint16_t node; /* PORT_VIP_LOCAL: whose loopback; of several servers: where it began; else 0 */
	uint16_t pad;
};

#define PORT_WEIGHT	100 /* of one of several servers, unless it says another */
#define PORT_WEIGHT_MAX 1000

enum port_state { PORT_OWNED = 1, PORT_HOLD = 2 };
#define PORT_PINNED 0x01 /* by `netctl port add`, not by a socket; without owner while `node` is dead */
#define PORT_SOURCE 0x02 /* the application calls from there, and moved */
#define PORT_TOLD   0x04 /* ... and each connection of `node` from there has its exception in `flows` */
#define PORT_RING   0x08 /* several nodes serve it: struct port_ring */
#define PORT_QUIET  0x10 /* one of several servers, which does not listen any more: it gets no new clients */
#define PORT_CLIENT 0x20 /* ... which wants all connections of a client on one node */

struct port_value {
	uint16_t node; /* equals the object's owner, see PORT_PINNED */
	uint16_t next; /* PORT_HOLD: the node the port moves to */
	uint8_t state; /* enum port_state */
	uint8_t flags;
	uint16_t share;	 /* one of several servers: 1 + its weight; else 0 */
	uint32_t pid;	 /* on `node`, in its first pid namespace */
	uint8_t addr[4]; /* IPv4 address of the listener; zero: all */
	uint64_t since_ms;
	char comm[16];
	char app[APP_NAME_MAX]; /* "" when pinned */
	uint8_t addr6[16];	/* IPv6 address of the listener; zero: all */
};

/* apps: key is the name without NUL; owner = the node it runs on. */
enum app_state { APP_STARTING = 1, APP_RUNNING = 2, APP_MOVING = 3 };
#define APP_DETACHED 0x01
#define APP_STANDBY  0x02 /* started by a --standby supervisor */
#define APP_FROZEN   0x04 /* APP_RUNNING, but stands still by `netctl freeze` */
#define APP_CHECKED  0x08 /* its supervisor asks whether it serves, and has an answer */
#define APP_FAILING  0x10 /* ... which was no the last time */
#define APP_CLIENT   0x20 /* PORT_CLIENT, for its ports */

struct app_value {
	uint16_t node;
	uint16_t origin; /* node whose ssi-run started it */
	uint8_t state;
	uint8_t flags;
	uint16_t share; /* it shares its ports with other nodes: 1 + its weight; else 0 */
	uint32_t pid;	/* of the application's root process on `node` */
	uint32_t uid;
	uint64_t since_ms;
	char cmd[256];		  /* shortened, for display */
	char home[NODE_NAME_MAX]; /* whose localhost it knows: a node, or a name that some share. See app_home() */
};

/*
 * moves: key is the application's name; owner = source node. There is a record
 * from "prepared" until the source has cleaned up; its step decides who may run
 * the application:
 *   PREPARED, IMAGE_COMPLETE   the source (frozen or running)
 *   FLIPPED                    the target
 *   ABORTED                    the source
 */
enum move_step { MOVE_PREPARED = 1, MOVE_IMAGE_COMPLETE, MOVE_FLIPPED, MOVE_ABORTED };

struct move_value {
	uint64_t id; /* unique, chosen by the source */
	uint16_t src, dst;
	uint8_t step;
	uint8_t round;	    /* while it is prepared: the last that was sent */
	uint16_t round_mib; /* and how much that was */
	uint64_t since_ms;
	char reason[160];  /* why aborted */
	uint64_t still_ms; /* Unix time: its clients wait since; 0: they do not, or an older node wrote this */
};

/*
 * blocks: source ports. Key: which BLOCK_PORTS of them (number * BLOCK_PORTS and on), of TCP and UDP and on
 * all cluster addresses; owner = the node that has leased them. Ports that somebody has a claim for
 * (set `ports`) are left out, whoever has the block.
 */
#define BLOCK_PORTS 64
#define BLOCKS	    (65536 / BLOCK_PORTS)

#define BLOCK_GIVES \
	0x01 /* the node gives a port that none of its programs uses to who asks (claims_lent.c) */

struct block_key {
	uint32_t number; /* below BLOCKS */
};

struct block_value {
	uint16_t node; /* equals the object's owner */
	uint8_t flags;
	uint8_t pad[5];
	uint64_t since_ms; /* Unix time */
};

/*
 * flows: a TCP connection that stays with the node that has its socket while the port belongs to another: no program
 * has it any more, so it did not move; or it is held, and the port went with another program that called from it, too.
 * Owner = that node.
 */
struct flow_key {
	uint8_t vip;	       /* vip_value.index */
	uint8_t family;	       /* 4 or 6 */
	uint16_t lport, rport; /* of the VIP, of the peer; host order */
	uint16_t pad;
	uint8_t raddr[16]; /* the peer; IPv4 in the first four bytes */
};

struct flow_value {
	uint16_t node; /* equals the object's owner; 0: kept for a checkpoint, nobody answers */
	uint8_t held;  /* by a program */
	uint8_t pad[5];
	uint64_t since_ms;	/* Unix time */
	char app[APP_NAME_MAX]; /* whose it was */
	uint64_t until_ms;	/* kept: Unix time */
};

/* Copy a value of any version into *dst, zero-filled. */
void object_read(const struct kddm_object *obj, void *dst, size_t size);

struct objects {
	struct kddm_set *vips, *ports, *apps, *moves, *blocks, *flows;
};

/* The key of an application or a move, with its NUL. */
void objects_name(const struct kddm_object *obj, char name[APP_NAME_MAX]);
/* The object of an application, or of its move; false: there is none. `out` and `obj` may be NULL. */
bool objects_app(const struct objects *sets, const char *app, struct app_value *out,
		 const struct kddm_object **obj);
bool objects_move(const struct objects *sets, const char *app, struct move_value *out,
		  const struct kddm_object **obj);

/* Register these sets with their rules on death. Before kddm_start(). */
int objects_register(struct kddm *k, struct objects *out);

#endif
