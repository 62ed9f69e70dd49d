/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Transfers an application's executables and libraries ("program files", system/store/program_files.h) if the
 * target lacks them or has different versions.
 *
 *   source                                    target
 *   lists and checksums the program files
 *   move-prepare {"program":[…]}         ->   looks up each file by path, then in the file store
 *                                        <-   {"program":{"there":[…],"send":[…],"release":…}}
 *   stream "program-files"               ->   saves the files in the file store
 *   move-prepare {"program":{NAME:PATH}} ->   has CRIU open PATH instead of NAME
 */
#ifndef SSI_MIGRATION_PROGRAM_TRANSFER_H
#define SSI_MIGRATION_PROGRAM_TRANSFER_H

#include <jansson.h>

#include "program_stream.h"
#include "userland/lib/util/vector.h"
#include "userland/netd/tables/records/objects.h"

#define PROGRAM_RELEASE 96

/* ---- source side; event loop thread, except for move_program_scan_and_hash_files() and move_program_send_files() ---- */

struct move_program_files {
	char app[APP_NAME_MAX];
	json_t *seen;	       /* [NAME, inode] of the files that the supervisor saw used read-only */
	json_t *executables;   /* has the keys "^PATH" */
	json_t *data;	       /* the application's --data directories */
	json_t *contents;      /* the other read-only files; see file_contents.h */
	json_t *filled;	       /* see move_private_paths_select(); their entries are added to `contents` */
	VECTOR(int) redundant; /* sorted; see check_reply */
	struct program_files files;
	json_t *there;	 /* each file's path on the target; NULL until the target has replied */
	uint32_t *which; /* indexes of the files to send */
	size_t n_which;
	char release[PROGRAM_RELEASE]; /* the target's distribution release */
	int stream;		       /* -1 if none */
	char error[PROGRAM_ERROR];
};

/* `seen` comes from ckpt_list_target_requirements(), and `data` lists the --data directories. All are borrowed. */
struct move_program_files *move_program_files_new(const char *app, json_t *seen, json_t *redundant,
						  json_t *data);
void move_program_files_free(struct move_program_files *p);
/* These run in worker threads. They return 0, or -errno with a message in p->error. */
int move_program_scan_and_hash_files(void *program);
int move_program_send_files(void *program);

/*
 * Call while the application is frozen and the target has failed to restore it. Returns true if `error`
 * names a program file that was not in the list, that is, one executed since the scan that differs on the
 * target. New files alone prove nothing, because CRIU runs in the same cgroup.
 */
bool move_program_restore_hit_changed_file(struct move_program_files *p, const char *error);

/*
 * Returns the time that the target may need to checksum the files. After its netd starts, it has to read
 * each file once.
 */
unsigned int move_program_locate_timeout_ms(const struct move_program_files *p);
/* Returns the file list for the target as a new reference. */
json_t *move_program_file_list_to_json(const struct move_program_files *p);
/* Record the target's reply (borrowed). */
void move_program_store_target_file_locations(struct move_program_files *p, json_t *answer);
/*
 * move_program_target_path_map() returns {NAME:PATH} for the files that have a different path on the target.
 * move_program_list_unlinked_files() returns the names of unlinked files, which CRIU must leave out of the images.
 * Both return a new reference, or NULL for none.
 */
json_t *move_program_target_path_map(const struct move_program_files *p);
json_t *move_program_list_unlinked_files(const struct move_program_files *p);
/* Returns {"files","bytes"} for the files to send, or NULL if there are none. */
json_t *move_program_totals_to_send_json(const struct move_program_files *p);
/*
 * Returns a note for `netctl migrate --dry-run` if the target runs a different distribution release,
 * otherwise NULL.
 */
json_t *move_program_distro_mismatch_note(const struct move_program_files *p, const char *target);

/* Get the name of this node's distribution, such as "Debian GNU/Linux 13 (trixie)". */
void move_program_get_distro_name(char out[PROGRAM_RELEASE]);

/* ---- target side ---- */

/*
 * Runs in a worker thread. Returns the reply shown above: each file's path on this node, and which files
 * must be sent. Blockers are added to `refusals`. Files covered by the reply are removed from `files`, in
 * which a key "^PATH" names the executable of a process.
 */
json_t *move_program_locate_files_on_target(json_t *program, json_t *files, json_t *refusals, json_t *notes);
/*
 * Runs in a worker thread. Copies the files that this node has itself into the file store, and adds the array "spares" to
 * `located`, which is the result of the previous function.
 */
void move_program_add_spares(json_t *program, json_t *located, json_t *notes);
/* Returns the array of the paths in the file store that `located` names. */
json_t *move_program_list_stored_files(json_t *located);
/* Receive the "program-files" stream. Closes `fd`. */
void move_program_receive_files(void *netd, uint32_t from, json_t *hello, int fd);

#endif
