/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Patches applied to the images on the target, before the restore, for cases that CRIU would restore
 * incorrectly. Functions that return int return 0 or -errno.
 */
#ifndef SSI_CKPT_FIXUPS_H
#define SSI_CKPT_FIXUPS_H

/*
 * Keeps threads waiting in poll() if the images come from an older release, which may list some of them in
 * CKPT_POLLS_FILE.
 */
#define CKPT_POLLS_FILE "polls"
void ckpt_patch_interrupted_polls_in_images(const char *images);
/* Sets MAP_NORESERVE on large mappings that only reserve address space. */
int ckpt_patch_mappings_noreserve(const char *images);
/* Makes the page maps of CRIU 4.2 readable for CRIU 4.1, including those of the pre-copy iterations. */
int ckpt_patch_pagemaps_for_old_criu(const char *images);

#endif
