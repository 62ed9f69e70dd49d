// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the process-tree snapshot that is built from another node's CRIU images (input format: criu.h). The
 * images are parsed twice and the results are compared.
 */
#include "ckpt/census.h"
#include "ckpt/images.h"
#include "criu.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char dir[64], error[CKPT_ERROR_MAX] = "";
	struct census a = {0}, b = {0};
	const struct census_process *who;

	if (!fuzz_images(dir, "pstree.img", CRIU_IMAGE_TREE, data, size))
		return 0;
	fuzz_check(census_of_images(&a, dir, NULL, true) == census_of_images(&b, dir, NULL, true));
	fuzz_check(a.processes == b.processes && a.files == b.files);
	fuzz_check(!census_compare(&a, &b, error) == !*error);
	census_odd(&a, 3, &who);
	census_free(&a);
	census_free(&b);
	ckpt_dir_remove(dir);
	return 0;
}
