/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides which applications a VIP publishes: those that begin after it, and those that vip-add names. Before a VIP is
 * added, every existing name gets a record in the table `app-vips` with the VIPs that it has. Such a record changes nothing
 * yet, so the command may be interrupted at any point. The record belongs to the name, and therefore holds on every node
 * and for every later run, until something new is declared with that name.
 *
 * The lists of VIPs in this interface are JSON arrays of addresses.
 */
#ifndef SSI_NETD_VIPS_PUBLISH_H
#define SSI_NETD_VIPS_PUBLISH_H

#include <jansson.h>

#include "userland/lib/proto/messages/network.h"
#include "userland/netd/netd.h"

struct ctl_request;

/* ---- vip-add ---- */

static inline bool vips_publish_has_names(const struct vip_publication *wanted)
{
	return wanted->all || wanted->names;
}

bool vips_publish_selects(const struct vip_publication *wanted, const char *app);
/* Returns false after failing the request. */
bool vips_publish_check(struct netd *n, struct ctl_request *r, const struct vip_key *vip,
			const struct vip_publication *wanted);
/* `status` is 0, 1 if a record has changed, or the error of kddm_write_with_retry(). */
typedef void vips_publish_fn(void *arg, int status);
/* Writes the records. A new VIP must be submitted from `done`, before further names can appear. */
void vips_publish_write(struct netd *n, const struct vip_key *vip, const struct vip_publication *wanted,
			vips_publish_fn *done, void *arg);
/* Returns the existing names that the VIP does not publish, or would not if it were added now. */
json_t *vips_list_withheld(struct netd *n, const struct vip_key *vip);

/* ---- the beginning of a service, an application or a job ---- */

json_t *vips_of_app(struct netd *n, const char *app);
json_t *vips_added_until(struct netd *n, uint64_t unix_ms);
/* Returns a VIP that is not in the list, in a static buffer, or NULL. A list that is NULL has all VIPs. */
const char *vips_find_unlisted(struct netd *n, json_t *vips);
/*
 * Adds the change that gives a new declaration these VIPs. It gets all of them only if nothing else has its name, such as
 * another backend. A list that lacks a VIP needs LEVEL_0_7 on all nodes.
 */
void vips_declare_app(struct netd *n, struct kddm_batch *b, const char *app, json_t *vips);

#endif
