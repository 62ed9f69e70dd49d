// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/treatment.h"

#include <fnmatch.h>
#include <string.h>

#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"

#define OFF "|no|n|false|f|off|0"

/*
 * The first match counts, and a row without a value matches all values. The rows cover [Unit] and [Service] in
 * `systemd --dump-configuration-items` of release 257. A setting without a row is refused, such as PrivateNetwork=,
 * SocketBindDeny=, BPFProgram=, AppArmorProfile=, PAMName=, and whatever a later systemd adds.
 */
static const struct {
	enum treatment treatment;
	const char *key, *value;
} rows[] = {
	/* translate.c turns these into options. */
	{TREAT_NEEDLESS,
	 "User|Group|SupplementaryGroups|AmbientCapabilities|Type|PIDFile|NotifyAccess|After|Before"},
	{TREAT_NEEDLESS, "Exec@(Start*|Reload|Stop*)|PermissionsStartOnly|@(Kill|Reload)Signal"},
	{TREAT_NEEDLESS, "Slice|Memory@(Max|High|SwapMax)|CPU@(Quota|Weight)|TasksMax"},

	{TREAT_REPLAYED, "?(Pass|Unset|SetLogin)Environment|EnvironmentFile"},
	{TREAT_REPLAYED, "Limit[A-Z][A-Z]*|UMask|Nice|OOMScoreAdjust|IgnoreSIGPIPE|Personality"},
	{TREAT_REPLAYED,
	 "CPUAffinity|CPUScheduling@(Policy|Priority|ResetOnFork)|IOScheduling@(Class|Priority)"},
	{TREAT_REPLAYED, "@(Runtime|State|Cache|Logs|Configuration)Directory?(Mode)"},
	{TREAT_REPLAYED, "@(Load|Set)Credential?(Encrypted)|ImportCredential|@(Requires|Wants)MountsFor"},

	{TREAT_FILTER, "IPAddress@(Allow|Deny)|Device@(Policy|Allow)"},

	{TREAT_NEEDLESS, "ProcSubset", "all"},
	/* CRIU cannot restore these namespaces and mounts inside the application's own. */
	{TREAT_SANDBOX_REFUSED, "ProtectControlGroups", "private|strict"},
	{TREAT_SANDBOX_REFUSED, "TemporaryFileSystem|Bind?(ReadOnly)Paths|ProcSubset|RestrictFileSystems"},
	{TREAT_SANDBOX, "@(ReadWrite|ReadOnly|Inaccessible)@(Paths|Directories)|?(No)ExecPaths"},
	{TREAT_SANDBOX, "Protect@(System|Home|Clock|Hostname|ControlGroups|Kernel@(Tunables|Modules|Logs))"},
	{TREAT_SANDBOX, "Private@(Tmp|Devices)|Restrict@(AddressFamilies|Namespaces|Realtime|SUIDSGID)"},
	{TREAT_SANDBOX,
	 "SystemCall@(Filter|ErrorNumber|Architectures|Log)|LockPersonality|MemoryDenyWriteExecute"},
	{TREAT_SANDBOX, "CapabilityBoundingSet|SecureBits|NoNewPrivileges"},
	/* An application has its own PID, IPC and mount namespaces. probe.c explains PrivateUsers=. */
	{TREAT_SANDBOX_EQUIVALENT, "ProtectProc|PrivateIPC|RemoveIPC|PrivateMounts|PrivateUsers"},

	{TREAT_NEEDLESS, "Description|Documentation|X-*|*Accounting|PrivatePIDs"},
	{TREAT_NEEDLESS, "KeyringMode", "private"},
	{TREAT_NEEDLESS, "KillMode", "mixed"},
	{TREAT_NEEDLESS, "Restart", "always|on-*"},
	{TREAT_NEEDLESS, "StandardInput", "null"},
	{TREAT_NEEDLESS, "Standard@(Output|Error)", "journal"},
	{TREAT_REFUSED, "Standard@(Output|Error)", "null"}, /* the journal would keep this output */
	{TREAT_NEEDLESS, "SendSIGKILL", "yes|true"},
	{TREAT_OMITTED, "Wants", "*.@(service|mount)*"},
	{TREAT_NEEDLESS, "Wants", "*.target*"}, /* all nodes have reached their boot targets */

	/* These concern other units, and the life cycle. */
	{TREAT_OMITTED,
	 "Wants|Requi@(res|site)?(Overridable)|Bind?(s)To|PartOf|Upholds|Conflicts|*Propagate*"},
	{TREAT_OMITTED, "?(Exec)Condition*|Assert*|On@(Success|Failure)*|@(Success|Failure)Action*|Job*"},
	{TREAT_OMITTED, "SourcePath|StopWhenUnneeded|RefuseManual*|*Isolate|DefaultDependencies|CollectMode"},
	{TREAT_OMITTED, "Restart*|StartLimit*|RebootArgument|Timeout*|Runtime@(Max|RandomizedExtra)Sec"},
	{TREAT_OMITTED, "Watchdog*|ExitType|RemainAfterExit|GuessMainPID|SuccessExitStatus|OOMPolicy"},
	{TREAT_OMITTED, "KillMode|SendSIG*|*FinalKillSignal|RuntimeDirectoryPreserve|WorkingDirectory"},
	/* These give the program something. */
	{TREAT_OMITTED, "Sockets|BusName|NonBlocking|FileDescriptorStore*|OpenFile|USBFunction*|Delegate*"},
	{TREAT_OMITTED, "JoinsNamespaceOf|KeyringMode|MountFlags|MountAPIVFS|BindLogSockets|SocketBindAllow"},
	{TREAT_OMITTED, "ExecSearchPath|RootDirectoryStartOnly|CoredumpReceive|Standard*|TTY*|Utmp*|Syslog*"},
	/* These tune the log and the use of resources. */
	{TREAT_OMITTED, "Log@(LevelMax|RateLimit*|ExtraFields)|TimerSlackNSec|NUMA*|Startup*|ManagedOOM*"},
	{TREAT_OMITTED, "Allowed@(CPUs|MemoryNodes)|CPU@(Shares|QuotaPeriodSec)|DisableControllers"},
	{TREAT_OMITTED, "?(Default|DefaultStartup)Memory@(Min|Low|Limit|ZSwap*|KSM|Pressure*)"},
	{TREAT_OMITTED, "?(Block)IO@(Weight|Device*|Read*|Write*)"},
};

static bool matches(const char *alternatives, const char *text, int flags)
{
	_free_ char *pattern = must_format("@(%s)", alternatives);

	return fnmatch(pattern, text, FNM_EXTMATCH | flags) == 0;
}

static enum treatment look_up(const char *key, const char *value)
{
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		if (matches(rows[i].key, key, 0) && matches(rows[i].value ?: "*", value, 0))
			return rows[i].treatment;
	return TREAT_REFUSED;
}

bool unit_property_is_off(json_t *value)
{
	for (size_t i = 0; i < json_array_size(value); i++)
		if (!unit_property_is_off(json_array_get(value, i)))
			return false;
	return !value || json_is_array(value) || json_is_false(value) ||
	       (json_is_string(value) && matches(OFF "|auto", json_string_value(value), 0));
}

/* HAProxy has such a mount for its chroot. It hides nothing. */
static bool binds_only_log_socket(json_t *mounts)
{
	return json_array_size(mounts) == 1 &&
	       matches("/dev/log", json_string_value(json_array_get(json_array_get(mounts, 0), 0)) ?: "", 0);
}

enum treatment unit_treatment(const struct unit_source *u, const char *key)
{
	const char *value = field_text(u->keys, key);
	json_t *property = json_object_get(u->settings, unit_setting_property(key));
	const enum treatment listed = look_up(key, value);
	const bool is_off = matches(OFF, value, FNM_CASEFOLD) && unit_property_is_off(property);

	if (listed < TREAT_FILTER)
		return listed;
	if (json_object_get(u->omitted, key))
		return TREAT_OMITTED;
	if (is_off &&
	    (listed == TREAT_REFUSED || listed == TREAT_SANDBOX_REFUSED || !strcmp(key, "PrivateUsers")))
		return TREAT_NEEDLESS;
	if (listed >= TREAT_SANDBOX &&
	    (!u->has_sandbox || (!strcmp(key, "BindReadOnlyPaths") && binds_only_log_socket(property))))
		return is_off ? TREAT_NEEDLESS : TREAT_OMITTED;
	/* This node's systemd ignores a setting or a value that it does not know. */
	if (listed >= TREAT_SANDBOX && !is_off && !json_is_array(property) && unit_property_is_off(property))
		return TREAT_SANDBOX_REFUSED;
	/* A private /tmp is in the application's own /dev/shm. */
	return u->shares_ipc && !is_off && !strcmp(key, "PrivateTmp") ? TREAT_SANDBOX_REFUSED : listed;
}

const char *unit_apply_options(struct unit_source *u, json_t *definition)
{
	const char *key;
	json_t *unused;

	u->has_sandbox = !option_value(definition, "no-sandbox");
	u->shares_ipc = !strcmp(option_value(definition, "ipc") ?: "", "host");
	each_option_use(use, definition) {
		_free_ char *names = strcmp(use.name, "omit") ? nullptr : must(strdup(use.value ?: ""));

		for (char *rest = names; (key = strsep(&rest, ",="));)
			if (*key)
				json_object_set(u->omitted, key, json_true());
	}
	json_object_foreach(u->omitted, key, unused)
	{
		if (look_up(key, "null") < TREAT_FILTER)
			return key;
	}
	return nullptr;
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
