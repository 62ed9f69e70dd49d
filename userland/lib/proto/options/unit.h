/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The modes of ssi-run for packaged systemd units:
 *
 *   ssi-run --describe-unit UNIT        Reads a unit_request on stdin, and prints a description, which can contain secrets.
 *   ssi-run --block-units UNIT...       Stops and blocks these units, and unblocks all others (run/system/unit_block.h).
 *                                       UNIT=VOLUME or UNIT=DIRS, with a newline after each directory, also guards
 *                                       the unit. Each proxy then gets its service's state.
 *   ssi-run --unit-action ACTION UNIT   systemd runs this to start, reload or stop a blocked unit (run/unit/action.c).
 *                                       netd uses the action "resume" after a failed conversion.
 *
 * The description is {"error","remedy"}, or has these fields:
 *
 *   unit        as in service.h
 *   notes       sentences for the user
 *   state       only with StateDirectory=: the {"uid","gid","mode"} with which a missing one must be created
 *   is_assumed  the server is not running, so its data directories are not confirmed
 *   paths       the configuration that the running server has led to
 *   writable    the directories in which the server may store files (run/unit/writable.h)
 *   contents    {DIRECTORY: checksum}
 *   facts       see run/unit/facts.h
 *   active      the unit's own program is running on this node
 *   unblocked   systemd has not loaded the drop-in that blocks the unit
 *   dependents  the running services that require the unit
 *   inputs      with "cached", also beside an error: {PATH: file_stamp()} for the files that the description depends on
 */
#ifndef SSI_UNIT_H
#define SSI_UNIT_H

#include "userland/lib/util/json/json_fields.h"

#define UNIT_DESCRIBE_OPTION "--describe-unit"
#define UNIT_BLOCK_OPTION    "--block-units"
#define UNIT_ACTION_OPTION   "--unit-action"
#define UNIT_EXIT_BUSY	     75 /* of --block-units: a proxy is in use, so the command must be repeated */

/* Options of a service that only concern its unit. */
#define UNIT_NO_SANDBOX "--no-sandbox"
#define UNIT_NO_DATA	"--no-data"
#define UNIT_OMIT	"--omit"

#define UNIT_REFUSED_TEXT "netssi cannot apply the protection %s="

/* Returns a refused setting that the stored translation lacks, or NULL. Those of releases before 0.7 admit all. */
static inline const char *unit_newly_refused(const json_t *current, const json_t *stored)
{
	const char *key;

	for (size_t i = 0; (key = json_string_value(json_array_get(json_object_get(current, "refused"), i)));
	     i++)
		if (json_object_get(stored, "refused") && !field_contains(stored, "refused", key))
			return key;
	return nullptr;
}

/* The drop-in UNIT_DIR/UNIT.d/UNIT_BLOCK_FILE blocks a unit. */
#define UNIT_DIR	 "/etc/systemd/system/"
#define UNIT_BLOCK_FILE	 "zz-netssi-service.conf"
#define UNIT_BLOCK_FILES UNIT_DIR "*.service.d/" UNIT_BLOCK_FILE

/* These drop-ins outlast a service with a volume or with data, and keep the unit from starting on outdated files. */
#define UNIT_GUARD_FILE	     "zz-netssi-volume.conf"
#define UNIT_DATA_GUARD_FILE "zz-netssi-data.conf"
/* A format whose arguments are the unit and the volume. */
#define UNIT_GUARD_STEPS(indent)                                                           \
	indent "ssi-run --volume %2$s:/mnt/volume -- cp -aT /mnt/volume NEW_DIR\n" indent  \
	       "(replace the unit's data directory with NEW_DIR)\n" indent "rm '" UNIT_DIR \
	       "%1$s.d/" UNIT_GUARD_FILE "'; systemctl daemon-reload\n"

#endif
