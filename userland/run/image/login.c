// SPDX-License-Identifier: GPL-2.0
#include "userland/run/image/login.h"

#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/image/reference.h"
#include "userland/lib/util/array.h"

#define AUTH_FILE_ENV "REGISTRY_AUTH_FILE"

/* A key is a registry, or a namespace or repository in it. */
static bool has_password(const char *file, const char *name)
{
	json_t *all = json_load_file(file, 0, nullptr), *unused;
	bool found = false;
	const char *key;

	json_object_foreach(json_object_get(all, "auths"), key, unused)
		found |= strncmp(name, key, strlen(key)) == 0 && strchr("/@", name[strlen(key)]);
	json_decref(all);
	return found;
}

void image_login_select(const char *reference)
{
	char own[PATH_MAX], pinned[IMAGE_REFERENCE_MAX];
	const char *const files[] = {own, "/run/containers/0/auth.json", "/run/user/0/containers/auth.json"};

	if (getenv(AUTH_FILE_ENV) || !image_reference_is_registry(reference))
		return;
	snprintf(own, sizeof(own), "%s/containers/auth.json", getenv("XDG_RUNTIME_DIR") ?: "/dev/null");
	image_reference_pin(reference, "", pinned);
	for (size_t i = 0; i < ARRAY_SIZE(files); i++)
		if (has_password(files[i], strstr(pinned, "//") + 2))
			setenv(AUTH_FILE_ENV, files[i], 0);
}
