/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Director mode: one node receives all frames for a VIP and forwards them. Private to the data path. Event
 * loop thread only.
 *
 *   director.c          director selection and takeover
 *   director_entries.h  the replicated state
 *   director_plan.h     assigns directors to VIPs
 *   director_backup.h   the backup director, which takes over before a failure is declared
 *   director_follow.h   gives the role to the owner of all ports
 *   director_hooks.h    the operator's takeover hooks
 *   director_tunnel.h   the tunnel to nodes behind a router
 */
#ifndef SSI_DIRECTOR_H
#define SSI_DIRECTOR_H

#include <jansson.h>
#include <stdint.h>

struct datapath;
struct vip;

/* Node numbers of the director and the backup director; 0 means none. */
struct director_node_pair {
	uint16_t director, backup;
	bool all; /* the VIP is routed, so every node forwards */
};

/* Returns 0 or -errno. */
int director_selection_start(struct datapath *dp);
void director_selection_stop(struct datapath *dp);
/* Schedules a re-evaluation of the directors in this event loop iteration. */
void director_schedule_selection(struct datapath *dp);

/* Returns true if the VIP uses a director, as it does in the modes auto, front and tunnel. */
bool director_is_used_by_vip(const struct datapath *dp, const struct vip *v);
/* Returns the DIP_VIP_* flags for this node's BPF table. */
uint32_t director_get_vip_bpf_flags(const struct datapath *dp, const struct vip *v);
/* Returns the VIP's director and backup. datapath_lb_groups_write_to_bpf() is called when they change. */
struct director_node_pair director_get_primary_and_backup(const struct datapath *dp, const struct vip *v);
/* Returns true while the VIP's director is still being determined. vip-add waits for that. */
bool director_selection_is_pending(const struct datapath *dp, const struct vip *v);
/* Adds "way", "why" and "front" to the VIP's entry in the `vips` output. */
void director_add_fields_to_vip_json(const struct datapath *dp, const struct vip *v, json_t *o);
/* Returns true if a director problem makes the VIP unreachable for clients. */
bool director_fault_makes_vip_unreachable(const struct datapath *dp, const struct vip *v);
/* Adds the director problems of all VIPs to the problem list of `status`. */
void director_append_status_problems(const struct datapath *dp, json_t *list);

#endif
