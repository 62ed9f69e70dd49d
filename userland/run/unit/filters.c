// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/filters.h"

#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/run/unit/treatment.h"

/* systemd joins the lists of a unit and its slices, and an allowed address wins at any level. */
static void add_addresses(json_t *filters, const struct unit_source *u, const char *key)
{
	json_auto_t *all = json_array();
	json_t *slice;
	size_t i;

	json_array_extend(all, json_object_get(u->settings, key));
	json_array_foreach(u->slices, i, slice) json_array_extend(all, json_object_get(slice, key));
	if (json_array_size(all) && unit_treatment(u, key) == TREAT_FILTER)
		json_object_set(filters, key, all);
}

/*
 * PrivateDevices= implies a policy, and so does a list of devices. Even a strict policy must admit the application's own
 * pseudo terminals, because a restore creates /dev/ptmx in the cgroup, and `netctl enter` opens it there.
 */
static void add_devices(json_t *filters, const struct unit_source *u)
{
	json_t *policy = json_object_get(u->settings, "DevicePolicy");
	const bool is_wanted = json_object_get(u->keys, "DevicePolicy") ||
			       json_object_get(u->keys, "DeviceAllow") ||
			       unit_treatment(u, "PrivateDevices") == TREAT_SANDBOX;
	json_auto_t *allowed = field_equals(u->settings, "DevicePolicy", "strict")
				       ? json_pack("[[s s] [s s]]", "/dev/ptmx", "rwm", "char-pts", "rw")
				       : json_array();

	if (unit_treatment(u, "DeviceAllow") == TREAT_FILTER)
		json_array_extend(allowed, json_object_get(u->settings, "DeviceAllow"));
	if (is_wanted && unit_treatment(u, "DevicePolicy") == TREAT_FILTER &&
	    (json_array_size(allowed) || !unit_property_is_off(policy)))
		json_object_update_new(filters,
				       json_pack("{sO sO}", "DevicePolicy", policy, "DeviceAllow", allowed));
}

json_t *unit_filters(const struct unit_source *u)
{
	json_t *filters = json_object();

	add_addresses(filters, u, "IPAddressAllow");
	add_addresses(filters, u, "IPAddressDeny");
	add_devices(filters, u);
	return filters;
}

void unit_refuse_slice_settings(const struct unit_source *u, json_t *refused)
{
	static const char *const keys[] = {"DevicePolicy",	  "DeviceAllow",
					   "SocketBindDeny",	  "RestrictNetworkInterfaces",
					   "IPIngressFilterPath", "IPEgressFilterPath",
					   "BPFProgram",	  "NFTSet"};

	for (size_t k = 0; k < ARRAY_SIZE(keys); k++) {
		bool is_set = false;

		for (size_t i = 0; i < json_array_size(u->slices); i++)
			is_set |=
				!unit_property_is_off(json_object_get(json_array_get(u->slices, i), keys[k]));
		if (is_set && !json_object_get(u->omitted, keys[k]))
			json_array_append_new(refused, json_string(keys[k]));
	}
}
