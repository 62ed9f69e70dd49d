// SPDX-License-Identifier: GPL-2.0
/* The name service is not asked, because it could block the event loop. */
#include <pwd.h>
#include <stdio.h>
#include <string.h>

#include "actor.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"

#define NO_LOGIN 4294967295UL

/* Copies the rest of the first record of /proc/PID/FILE that begins with `prefix`. */
static bool read_record(pid_t pid, const char *file, char end, const char *prefix, char out[ACTOR_SIZE])
{
	_free_ char *record = nullptr;
	bool found = false;
	size_t size = 0;
	char path[64];
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, file);
	f = fopen(path, "re");
	if (!f)
		return false;
	while (!found && getdelim(&record, &size, end, f) > 0)
		found = !strncmp(record, prefix, strlen(prefix));
	fclose(f);
	if (found)
		snprintf(out, ACTOR_SIZE, "%.*s", (int)strcspn(record + strlen(prefix), "\n"),
			 record + strlen(prefix));
	return found && *out;
}

static unsigned long read_uid(pid_t pid, const char *file, const char *prefix)
{
	char text[ACTOR_SIZE];

	return read_record(pid, file, '\0', prefix, text) ? strtoul(text, nullptr, 10) : NO_LOGIN;
}

static void name_user(unsigned long uid, char actor[ACTOR_SIZE])
{
	FILE *f = fopen("/etc/passwd", "re");
	const struct passwd *user = nullptr;

	while (f && (user = fgetpwent(f)) && user->pw_uid != uid)
		;
	if (user)
		snprintf(actor, ACTOR_SIZE, "%s", user->pw_name);
	else
		snprintf(actor, ACTOR_SIZE, "uid %lu", uid);
	if (f)
		fclose(f);
}

/* The kernel's login UID outlasts sudo and su, so the environment cannot override it. */
void actor_of_process(pid_t pid, char actor[ACTOR_SIZE])
{
	const unsigned long login = read_uid(pid, "loginuid", "");
	const bool is_person = login && login != NO_LOGIN;

	if (!is_person && read_record(pid, "environ", '\0', ACTOR_VARIABLE "=", actor))
		return;
	if ((!is_person || login == read_uid(pid, "environ", "SUDO_UID=")) &&
	    read_record(pid, "environ", '\0', "SUDO_USER=", actor))
		return;
	if (is_person)
		name_user(login, actor);
	else if (!login || !read_record(pid, "cgroup", '\n', "0::/system.slice/", actor))
		strcpy(actor, "root");
}

json_t *actor_add_to_hello(json_t *hello, pid_t pid)
{
	char actor[ACTOR_SIZE];

	actor_of_process(pid, actor);
	json_object_set_new(hello, "actor", jsonline_string(actor, sizeof(actor)));
	return hello;
}

char *actor_setting_of_hello(json_t *hello, char setting[ACTOR_SETTING_SIZE])
{
	snprintf(setting, ACTOR_SETTING_SIZE, ACTOR_VARIABLE "=%s", field_text(hello, "actor"));
	return *field_text(hello, "actor") ? setting : nullptr;
}
