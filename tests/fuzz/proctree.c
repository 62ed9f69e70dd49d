// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the process-tree snapshot that is built from another node's CRIU images (input format: criu.h). The
 * images are parsed twice and the results are compared.
 */
#include "ckpt/check/proctree.h"
#include "ckpt/images/images.h"
#include "criu.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char dir[64], error[CKPT_ERROR_MAX] = "";
	struct proctree a = {0}, b = {0};
	const struct proctree_process *who;

	if (!fuzz_images(dir, "pstree.img", CRIU_IMAGE_TREE, data, size))
		return 0;
	fuzz_check(proctree_of_images(&a, dir, NULL, true) == proctree_of_images(&b, dir, NULL, true));
	fuzz_check(a.processes == b.processes && a.files == b.files);
	fuzz_check(!proctree_compare(&a, &b, error) == !*error);
	proctree_find_unrestorable(&a, 3, &who);
	proctree_free(&a);
	proctree_free(&b);
	ckpt_dir_remove(dir);
	return 0;
}
