// SPDX-License-Identifier: GPL-2.0
#include "app_vips_table.h"

static bool object_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	return key_len && key_len < APP_NAME_MAX && value_len >= sizeof(struct listen_list);
}

const struct kddm_set_descriptor app_vips_type = {
	.id = OBJECT_APP_VIPS,
	.name = "app-vips",
	.level = LEVEL_0_7,
	.valid = object_valid,
};

const struct listen_list *app_vips_find(const struct replicated_tables *sets, const char *app)
{
	const struct kddm_object *obj = kddm_find_object(sets->app_vips, app, app_vips_key_length(app));

	return obj ? obj->value : nullptr;
}

bool app_vips_permit(const struct replicated_tables *sets, const char *app, const struct vip_key *vip)
{
	const struct listen_list *list = app_vips_find(sets, app);

	return !list || vip_list_has(list, vip);
}

bool vip_list_has(const struct listen_list *list, const struct vip_key *vip)
{
	union dip_addr addr;

	memcpy(&addr, vip->addr, sizeof(addr));
	return listen_list_has(list, vip->family, &addr);
}

void vip_list_add(struct listen_list *list, const struct vip_key *vip)
{
	const size_t n = strnlen((const char *)list->family, LISTEN_MAX);

	if (n == LISTEN_MAX)
		return;
	list->family[n] = vip->family;
	memcpy(&list->addr[n], vip->addr, sizeof(list->addr[n]));
}
