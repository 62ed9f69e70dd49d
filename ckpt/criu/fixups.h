/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Patches applied to the images on the target, before the restore, for cases that CRIU would restore
 * incorrectly. Functions that return int return 0 or -errno.
 */
#ifndef SSI_CKPT_FIXUPS_H
#define SSI_CKPT_FIXUPS_H

#include <sys/types.h>

/*
 * Keep threads waiting in poll() across a restore, which would otherwise return EINTR. The source calls
 * ckpt_polls_note() before each pre-copy iteration, and ckpt_polls_save() before the freeze to write
 * CKPT_POLLS_FILE. ckpt_polls_patch() patches the images using that file.
 */
#define CKPT_POLLS_FILE "polls"
void ckpt_polls_note(const pid_t *pids);
int ckpt_polls_save(const pid_t *pids, const char *images);
void ckpt_polls_patch(const char *images);
/* Sets MAP_NORESERVE on large mappings that only reserve address space. */
int ckpt_reserved_mark(const char *images);
/*
 * Keeps periodic timerfds running if they expire during the freeze. The kernel rearms such a timer only
 * when it is read and reports 0 time remaining until then, so CRIU would restore it disarmed. The remaining
 * time is patched to 1 ns.
 */
int ckpt_timers_mark(const char *images);

#endif
