/* SPDX-License-Identifier: GPL-2.0 */
/* Internal interfaces of the files that implement data.h. Event loop thread only. */
#ifndef SSI_DATA_INT_H
#define SSI_DATA_INT_H

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "data.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/records/data_record.h"
#include "userland/netd/tables/kddm_write.h"

/* Returns directory number `i` of the description, or NULL after the last. An image's layer is omitted. */
const char *data_dir_get_path_from_app_description(json_t *desc, size_t i);
#define data_for_each_dir(desc, i, dir) \
	for (size_t i = 0; ((dir) = data_dir_get_path_from_app_description(desc, i)); i++)

/* data_claim.c */
/* Returns true if an application other than `app` runs or is starting with the directory. */
bool data_dir_is_used_by_other_app(struct netd *n, const struct data_dir_record *v, const char *app);
/* Returns the name under which a declared service, other than that of `app`, has used the directory after `app`, or NULL. */
const char *data_dir_find_service_with_later_use(struct netd *n, const struct data_dir_record *v,
						 const char *app);
/* Returns a value for `used_ms` that is above those of all records of `app`, whatever the clocks say. */
uint64_t data_dirs_next_use_timestamp(struct netd *n, const char *app);
/* Returns true if the table knows all directories. Otherwise begins to record them. */
bool data_dirs_check_or_start_recording(struct netd *n, const char *app, json_t *desc);

/* data_settle.c */
/* Returns the error of the last attempt at this node's task for `dir`, or 0. */
int data_dir_last_task_error(const char *dir);

/* data_survey.c */
/*
 * `seen` is borrowed and has the form {NODE: {PATH: look}}. A node that is down or did not reply has no look.
 * A look has:
 *
 *   identity       for a directory: data_place_identity()
 *   unsettled      true if an interrupted migration has left the directory
 *   link, link_ms  for a link to another node: that node, and the link's Unix time
 *   bytes          only with `sizes`, and only if counting was quick enough
 *   moved, before  {"path","bytes"?,"ms"} if DIR.moved or DIR.before exists
 *   before-N       the same for DIR.before-N
 */
void data_dirs_survey_all_nodes(struct netd *n, json_t *paths, bool sizes,
				void (*done)(void *arg, json_t *seen), void *arg);
int data_dirs_survey_register_handler(struct netd *n);

static inline json_t *data_dirs_survey_get_result(json_t *seen, const char *node, const char *dir)
{
	return json_object_get(json_object_get(seen, node), dir);
}

/* data_shadows.c */
int data_shadow_copies_start(struct netd *n);

/* data_space.c */
void data_space_start(struct netd *n);
void data_space_stop(void);

/* data_guards.c */
void data_guards_start(struct netd *n);
void data_guards_cover_links(struct netd *n);

/* data_cmd.c */
void data_dirs_commands_register(struct netd *n);

#endif
