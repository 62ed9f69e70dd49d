// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the preparation of another node's mappings. The first byte gives the size of the mm image, and the page map
 * follows that image. A changed image must be accepted again.
 */
#include <fcntl.h>

#include "ckpt/memory/target/layout.h"
#include "ckpt/task/state.h"
#include "criu.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct memory_placement_plan plan = {0};
	struct vma_deferred_mprotect_list layout = {0};
	const uint8_t *rest;
	char dir[64];
	int images;

	if (!fuzz_images(dir, TASKS_FILE, 0, data, size))
		return 0;
	rest = fuzz_image(dir, "mm-3.img", CRIU_IMAGE_MM, data + 1, data + size, data[0]);
	fuzz_image(dir, "pagemap-3.img", CRIU_IMAGE_PAGEMAP, rest, data + size, size);
	images = open(dir, O_RDONLY | O_DIRECTORY);
	if (vma_merge_split_mappings_in_images(&layout, images, &plan) == 0)
		fuzz_check(vma_merge_split_mappings_in_images(&layout, images, &plan) == 0);
	free(layout.list);
	close(images);
	ckpt_image_dir_remove(dir);
	return 0;
}
