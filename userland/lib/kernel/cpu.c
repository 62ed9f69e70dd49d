// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/cpu.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/*
 * Returns true for x86 CPU flags that affect user-space code. A trailing '*' in the list matches any
 * suffix.
 */
static bool is_userspace_flag(const char *flag)
{
	static const char *const names[] = {
		"abm",	  "adx",   "aes",	 "amx_*",    "avx*",   "bmi*",	"clflushopt", "clwb",
		"cx16",	  "f16c",  "fma*",	 "fsgsbase", "gfni",   "hle",	"lahf_lm",    "movbe",
		"movdi*", "ospke", "pclmulqdq",	 "pni",	     "popcnt", "rdpid", "rdrand",     "rdseed",
		"rdtscp", "rtm",   "serialize",	 "sha_ni",   "sha512", "sm3",	"sm4",	      "sse*",
		"ssse3",  "vaes",  "vpclmulqdq", "waitpkg",  "xop",    "xsave", "xsavec",
	};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		size_t len = strcspn(names[i], "*");

		if (strncmp(flag, names[i], len) == 0 && (names[i][len] || !flag[len]))
			return true;
	}
	return false;
}

json_t *cpu_features(void)
{
	FILE *f = fopen("/proc/cpuinfo", "re");
	json_t *list = json_array();
	char *line = NULL, *rest, *word;
	bool x86 = false, found = false;
	size_t size = 0;

	while (f && !found && getline(&line, &size, f) > 0) {
		x86 = strncmp(line, "flags\t", 6) == 0;
		found = x86 || strncmp(line, "Features\t", 9) == 0;
	}
	rest = found ? strchr(line, ':') : NULL;
	for (word = rest ? strtok_r(rest + 1, " \n", &rest) : NULL; word; word = strtok_r(NULL, " \n", &rest))
		if (!x86 || is_userspace_flag(word))
			json_array_append_new(list, json_string(word));
	free(line);
	if (f)
		fclose(f);
	return list;
}
