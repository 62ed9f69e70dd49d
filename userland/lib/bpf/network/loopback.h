/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Data path for loopback TCP connections that are split across two nodes. Packets sent by the local end are
 * redirected to a TAP device, and packets written to that device are injected into lo. The device and its
 * state are released when the process exits.
 */
#ifndef SSI_LOOPBACK_H
#define SSI_LOOPBACK_H

#include <stddef.h>
#include <stdint.h>

#include "bpf/loopback/loopback_channel.h"
#include "bpf/loopback/loopback_datagram.h"
#include "bpf/loopback/loopback_pair.h"
#include "bpf/loopback/loopback_syn.h"
#include "bpf/loopback/loopback_way.h"

/*
 * Returns the non-blocking fd of the TAP device, which the first call creates, or -errno. Each read or
 * write transfers one packet: a struct virtio_net_hdr followed by the frame. The header is needed because a
 * packet can be up to 64 KB long and lack a checksum.
 */
int loopback_device(void);
/*
 * Sets the idle mode, in which all packets on lo bypass the redirection. It is used while no connection is
 * split across nodes.
 */
void loopback_rest(bool on);
/*
 * Grows the BPF maps if needed, given that `pairs` connections are now split across nodes. Returns 0 or
 * -errno.
 */
int loopback_room(size_t pairs);
/* Starts or stops redirecting this direction of a connection to the device. Returns 0 or -errno. */
int loopback_take(const struct loopback_pair *p, bool on);
/*
 * Returns true if this direction is redirected. Redirection stops when a new local connection with the same
 * ports is accepted.
 */
bool loopback_takes(const struct loopback_pair *p);
/* Looks up the redirection entry of this direction. Returns false if it is not redirected. */
bool loopback_way(const struct loopback_pair *p, struct loopback_way *out);
/*
 * Makes the kernel forward this direction's packets of up to `room` bytes directly through `interface`. If
 * `interface` is 0, they are read from the device again. Returns 0 or -errno.
 */
int loopback_carry(const struct loopback_pair *p, uint32_t interface, uint32_t room);
/* Combines loopback_take() and loopback_carry() for a new connection, and resets the counters of an older one. */
int loopback_renew(const struct loopback_pair *p, uint32_t interface, uint32_t room);
/*
 * Attaches the ingress program to a tunnel interface from another node, until the interface is removed.
 * Packets of connections set up with loopback_carry() are delivered directly. All others are read from the
 * device, with the interface index in the first bytes of the Ethernet header. Returns 0 or -errno.
 */
int loopback_hear(uint32_t interface);
/*
 * Makes the applications in `cgroup` use the loopback of the home node with the ID `home`, or the local
 * loopback if `home` is 0. Their connection attempts to that loopback are read from the device, as are
 * those that no local socket answers. Returns 0 or -errno.
 */
int loopback_guest(uint64_t cgroup, uint32_t home);
/* Adds or removes a per-node port. `key` is from loopback_declared_port(). Returns 0 or -errno. */
int loopback_declare_port(uint32_t key, bool on);
/*
 * Starts or stops deferring the connection attempts to a port, which is in network byte order. They are read
 * from the device with LOOPBACK_TAG_DEFERRED, and their connections are not redirected.
 */
void loopback_defer_port(uint16_t port, bool on);

/* The functions for channels (bpf/loopback/loopback_channel.h) need the device. This returns the memory of the tc programs. */
struct loopback_channels *loopback_channels(void);
/* Assigns an outbound channel to the datagrams for a socket. Returns 0 or -errno. */
int loopback_channel_add(const struct loopback_socket *to, uint32_t slot);
void loopback_channel_remove(const struct loopback_socket *to);
/* Makes the kernel deliver a socket's datagrams from the tunnel `interface`, or from none if that is 0. Returns 0 or -errno. */
int loopback_sender_expect(const struct loopback_socket *from, uint32_t interface);
/* Sets the function that gets the copies. Returns -errno, or an fd that has an edge-triggered event when many are unread. */
int loopback_copies_open(void (*keep)(const struct loopback_copy *copy));
void loopback_copies_read(void);

/* The functions for SYNs in the tunnel (bpf/loopback/loopback_syn.h) need the device as well. */
struct loopback_gate *loopback_gate(void);
/* Lets SYNs use a tunnel that has this room, or stops that if `room` is 0. */
void loopback_syn_tunnel(uint32_t interface, uint32_t room);
/* Returns the fd of the map in which netd stores a new generation when it revokes its leases. */
int loopback_generation_map(void);
uint64_t loopback_generation(void);
/* Stores the lease for a server, or removes it if `lease` is NULL. */
void loopback_lease(const struct loopback_socket *server, const struct loopback_lease *lease);
/* These are like the functions for the copies. */
int loopback_calls_open(void (*add)(const struct loopback_new_call *call));
void loopback_calls_read(void);

/* Removes all state, including any left by a killed process. */
void loopback_close(void);

/*
 * Returns true if a previous process was killed. Its pinned program still keeps redirected traffic from
 * reaching the wrong node.
 */
bool loopback_has_ended(void);
/*
 * Pins this process's program so that it survives a kill, replacing the program and state of the previous
 * process.
 */
void loopback_outlives(void);

#endif
