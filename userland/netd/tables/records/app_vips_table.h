/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The replicated table `app-vips`: the VIPs to which a service, an application or a job is limited, because it existed
 * before another VIP. The key is its name, without the suffix of a backend, and the value is a struct listen_list. A name
 * without a record has all VIPs. A record has no owner and outlives its application, which may be about to restart.
 * datapath/vips/vips_publish.h writes the table.
 */
#ifndef SSI_APP_VIPS_TABLE_H
#define SSI_APP_VIPS_TABLE_H

#include <string.h>

#include "bpf/ports/listen_list.h"
#include "objects.h"

static_assert(sizeof(struct listen_list) == 272);

extern const struct kddm_set_descriptor app_vips_type;

static inline size_t app_vips_key_length(const char *app)
{
	return strcspn(app, "@");
}

/* Returns NULL if the application has all VIPs. */
const struct listen_list *app_vips_find(const struct replicated_tables *sets, const char *app);
/* Returns true if the table permits the VIP. Its mention in --listen or --source does so too. */
bool app_vips_permit(const struct replicated_tables *sets, const char *app, const struct vip_key *vip);

bool vip_list_has(const struct listen_list *list, const struct vip_key *vip);
void vip_list_add(struct listen_list *list, const struct vip_key *vip);

#endif
