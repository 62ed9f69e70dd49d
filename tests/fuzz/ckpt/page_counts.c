// SPDX-License-Identifier: GPL-2.0
/* Fuzz the patch of another node's page maps (input format: criu.h). A patched image must be accepted again. */
#include "ckpt/criu/fixups.h"
#include "criu.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char dir[64];

	if (!fuzz_images(dir, "pagemap-3.img", CRIU_IMAGE_PAGEMAP, data, size))
		return 0;
	if (ckpt_patch_pagemaps_for_old_criu(dir) == 0)
		fuzz_check(ckpt_patch_pagemaps_for_old_criu(dir) == 0);
	ckpt_image_dir_remove(dir);
	return 0;
}
