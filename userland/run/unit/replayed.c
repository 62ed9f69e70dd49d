// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/replayed.h"

#include <fnmatch.h>
#include <string.h>

#include "userland/lib/util/array.h"

static const struct {
	enum replay replay;
	const char *pattern;
} settings[] = {
	{REPLAY_ALWAYS, "?(Pass|Unset|SetLogin)Environment|EnvironmentFile"},
	{REPLAY_ALWAYS, "Limit[A-Z][A-Z]*|UMask|Nice|OOMScoreAdjust|IgnoreSIGPIPE|Personality"},
	{REPLAY_ALWAYS,
	 "CPUAffinity|CPUScheduling@(Policy|Priority|ResetOnFork)|IOScheduling@(Class|Priority)"},
	{REPLAY_ALWAYS, "@(Runtime|State|Cache|Logs|Configuration)Directory?(Mode)"},
	{REPLAY_ALWAYS, "@(Load|Set)Credential?(Encrypted)|ImportCredential|@(Requires|Wants)MountsFor"},
	{REPLAY_SANDBOX, "@(ReadWrite|ReadOnly|Inaccessible)@(Paths|Directories)|?(No)ExecPaths"},
	{REPLAY_SANDBOX, "Protect@(System|Home|Clock|Hostname|ControlGroups|Kernel@(Tunables|Modules|Logs))"},
	{REPLAY_SANDBOX, "Private@(Tmp|Devices)|Restrict@(AddressFamilies|Namespaces|Realtime|SUIDSGID)"},
	{REPLAY_SANDBOX,
	 "SystemCall@(Filter|ErrorNumber|Architectures|Log)|LockPersonality|MemoryDenyWriteExecute"},
	{REPLAY_SANDBOX, "CapabilityBoundingSet|SecureBits|NoNewPrivileges"},
	{REPLAY_INHERENT, "ProtectProc|PrivateIPC|RemoveIPC|PrivateMounts"},
};

enum replay unit_setting_replay(const char *key)
{
	for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
		char pattern[160];

		stpcpy(stpcpy(stpcpy(pattern, "@("), settings[i].pattern), ")");
		if (fnmatch(pattern, key, FNM_EXTMATCH) == 0)
			return settings[i].replay;
	}
	return REPLAY_NONE;
}

const char *unit_setting_property(const char *key)
{
	static const char *const renamed[][2] = {{"EnvironmentFile", "EnvironmentFiles"},
						 {"ReadWriteDirectories", "ReadWritePaths"},
						 {"ReadOnlyDirectories", "ReadOnlyPaths"},
						 {"InaccessibleDirectories", "InaccessiblePaths"}};

	for (size_t i = 0; i < ARRAY_SIZE(renamed); i++)
		if (!strcmp(key, renamed[i][0]))
			return renamed[i][1];
	return key;
}
