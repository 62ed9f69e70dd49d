/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The source's part in handing over the locks in the directories of ssi-run --exclusive. The frozen processes
 * release them before the images are complete, and the restored ones take them just before they resume.
 *
 * From the release on, each process must have a pending SIGSTOP, which only a successful lock_handover_reacquire_locks()
 * allows to be cancelled. Whichever helper is killed, no process then runs without its locks.
 *
 * `dirs` is an array of the directories, or NULL. Functions that return int return 0, or -errno with a message.
 */
#ifndef SSI_CKPT_HANDOVER_H
#define SSI_CKPT_HANDOVER_H

#include <jansson.h>
#include <sys/types.h>

#include "ckpt/error.h"

/* Removes the locks that will be handed over from a ckpt_list_target_requirements() list, so that the target does not test them. */
void lock_handover_omit_locks_from_target_check(json_t *dirs, json_t *files);
/* In the supervisor, after CRIU's dump: selects the locks, and lists them in the images. */
int lock_handover_select_and_save_locks(json_t *dirs, const pid_t *pids, const char *images,
					char error[CKPT_ERROR_MAX]);
/* Writes the cached data to the file server. A call before the freeze leaves less for lock_handover_release_locks(). */
int lock_handover_flush_data_to_file_server(json_t *dirs, char error[CKPT_ERROR_MAX]);
/* In the worker, at CKPT_HELD: writes back the data, and releases the selected locks. */
int lock_handover_release_locks(json_t *dirs, int criu_socket, char error[CKPT_ERROR_MAX]);
/* In the supervisor, when CRIU has left the processes stopped: takes the selected locks again. */
int lock_handover_reacquire_locks(char error[CKPT_ERROR_MAX]);

#endif
