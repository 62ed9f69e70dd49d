// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/pid_notes.h"

#include <fnmatch.h>
#include <glob.h>

#include "userland/lib/appfiles/pid_mark.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/json/json_fields.h"

#define LOGROTATE_DIR "/etc/logrotate.d/"
#define REMEDY	      "name the PID file with PIDFile= in the unit, or use `netctl signal %s SIGNAL`"

static void note_log_rotation(json_t *notes, const char *unit, const char *service)
{
	char name[NAME_MAX + 1];

	snprintf(name, sizeof(name), "%.*s", (int)strcspn(unit, "@"), unit);
	if (!strchr(unit, '@'))
		*strrchr(name, '.') = '\0';
	dir_each(e, opendir(LOGROTATE_DIR)) {
		_close_ int fd = openat(e.dir, e.name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
		char text[16384] = "";

		if (read(fd, text, sizeof(text) - 1) > 0 && (strstr(e.name, name) || strstr(text, name)) &&
		    fnmatch("*rotate*@(kill *pid|pid*kill |.pid|reopenlogs)*", text, FNM_EXTMATCH) == 0)
			json_array_append_new(
				notes,
				json_sprintf(LOGROTATE_DIR
					     "%s sends a signal that does not reach the service; " REMEDY,
					     e.name, service));
	}
}

static void note_pid_files(json_t *notes, json_int_t server, const char *service)
{
	_cleanup_(globfree) glob_t found = {0};
	char text[PID_MARK_MAX];

	glob("/{run,run/*,var/lib/*}/*pid", GLOB_BRACE, nullptr, &found);
	for (size_t i = 0; server && i < found.gl_pathc; i++) {
		_close_ int fd = open(found.gl_pathv[i], O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);

		if (pid_mark_read(fd, text) == 0 && atoll(text) == server)
			json_array_append_new(
				notes, json_sprintf("tools that read %s will not reach the service; " REMEDY,
						    found.gl_pathv[i], service));
	}
}

/* The PID of the other units is valid on the node; see app/lifecycle/public_pid.h. */
void unit_note_pid_users(json_t *notes, const struct unit_source *u, const char *service)
{
	const char *type = field_text(u->settings, "Type");

	if (*field_text(u->settings, "PIDFile") || !strcmp(type, "forking") || strstr(type, "notify"))
		return;
	note_log_rotation(notes, field_text(u->state, "Id"), service);
	note_pid_files(notes, field_int(u->state, "MainPID"), service);
}
