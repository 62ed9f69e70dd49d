// SPDX-License-Identifier: GPL-2.0
#include "tested_criu.h"

#include <string.h>

#include "userland/lib/util/system/conf_value.h"

bool criu_version_is_untested(const char *version)
{
	return strverscmp(version, CRIU_NEWEST_TESTED) > 0;
}

bool criu_version_is_permitted(const char *version)
{
	char allowed[CRIU_VERSION_SIZE] = "";

	if (!criu_version_is_untested(version))
		return true;
	conf_value(CRIU_CONSENT_KEY, allowed, sizeof(allowed));
	return strcmp(allowed, version) == 0;
}
