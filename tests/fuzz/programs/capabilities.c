// SPDX-License-Identifier: GPL-2.0
/* Fuzz the patch of another node's thread image (input format: criu.h). A patched image must be accepted again. */
#include "ckpt/task/state.h"
#include "ckpt/task/tasks.h"
#include "tests/fuzz/ckpt/criu.h"

static void put_snapshot(const char *dir)
{
	struct task_thread thread = {.tid = 3, .pid = 3};
	const struct task_snapshot all = {.thread = &thread, .threads = 1};
	char path[128];
	FILE *f;

	thread.value[ATTR_CAP_PERMITTED] = 0x1ffffffffff;
	snprintf(path, sizeof(path), "%s/" TASKS_FILE, dir);
	f = fopen(path, "we");
	fuzz_check(f != NULL);
	task_snapshot_write_text(&all, f);
	fclose(f);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char dir[64];

	if (!fuzz_images(dir, "core-3.img", CRIU_IMAGE_CORE, data, size))
		return 0;
	put_snapshot(dir);
	if (ckpt_tasks_patch_apparmor_caps(dir) == 0)
		fuzz_check(ckpt_tasks_patch_apparmor_caps(dir) == 0);
	ckpt_image_dir_remove(dir);
	return 0;
}
