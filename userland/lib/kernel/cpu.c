// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/cpu.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"

#define PLATFORM_PREFIX "platform: "

#ifdef __aarch64__

#define MIDR_MODEL 0xff00fff0 /* the implementer and the part number */

/*
 * A program depends on the length of the SVE vectors. Its stack holds return addresses that are either unsigned, or
 * signed with an algorithm that depends on the CPU model.
 */
json_t *cpu_platform(void)
{
	const int vector = prctl(PR_SVE_GET_VL);
	_fclose_ FILE *f = fopen("/sys/devices/system/cpu/cpu0/regs/identification/midr_el1", "re");
	char sve[32] = "", signing[64] = "";
	unsigned long midr = 0;

	if (vector > 0)
		snprintf(sve, sizeof(sve), ", %d-bit SVE", 8 * (vector & PR_SVE_VL_LEN_MASK));
	if (!f || fscanf(f, "%lx", &midr) != 1)
		midr = 0;
	if (getauxval(AT_HWCAP) & HWCAP_PACA)
		snprintf(signing, sizeof(signing), ", pointer authentication of CPU model %08lx",
			 midr & MIDR_MODEL);
	return json_sprintf("arm64 with %d KiB pages%s%s", getpagesize() / 1024, sve, signing);
}

#else

json_t *cpu_platform(void)
{
	return json_string(CPU_PLATFORM_AMD64);
}

#endif

const char *cpu_platform_in(json_t *features)
{
	json_t *feature;
	size_t i;

	json_array_foreach(features, i, feature)
	{
		const char *name = json_string_value(feature) ?: "";

		if (strncmp(name, PLATFORM_PREFIX, strlen(PLATFORM_PREFIX)) == 0)
			return name + strlen(PLATFORM_PREFIX);
	}
	return CPU_PLATFORM_AMD64;
}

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

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		size_t len = strcspn(names[i], "*");

		if (strncmp(flag, names[i], len) == 0 && (names[i][len] || !flag[len]))
			return true;
	}
	return false;
}

json_t *cpu_features(void)
{
	FILE *f = fopen("/proc/cpuinfo", "re");
	json_t *list = json_array(), *platform = cpu_platform();
	char *line = nullptr, *rest, *word;
	bool x86 = false, found = false;
	size_t size = 0;

	if (strcmp(json_string_value(platform), CPU_PLATFORM_AMD64) != 0)
		json_array_append_new(list, json_sprintf(PLATFORM_PREFIX "%s", json_string_value(platform)));
	json_decref(platform);
	while (f && !found && getline(&line, &size, f) > 0) {
		x86 = strncmp(line, "flags\t", 6) == 0;
		found = x86 || strncmp(line, "Features\t", 9) == 0;
	}
	rest = found ? strchr(line, ':') : nullptr;
	for (word = rest ? strtok_r(rest + 1, " \n", &rest) : nullptr; word;
	     word = strtok_r(nullptr, " \n", &rest))
		if (!x86 || is_userspace_flag(word))
			json_array_append_new(list, json_string(word));
	free(line);
	if (f)
		fclose(f);
	return list;
}
