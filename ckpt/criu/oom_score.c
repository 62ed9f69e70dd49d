// SPDX-License-Identifier: GPL-2.0
/* See oom_score.h. */
#include "ckpt/criu/oom_score.h"

#include <linux/oom.h>

#include "ckpt/criu/criu_image.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/system/dirs.h"

enum core_field { CORE_TASK = 3 };
enum task_field { TASK_OOM_SCORE_ADJ = 14 };

void oom_score_volunteer(void)
{
	value_write(OOM_SCORE_ADJ_MAX, "/proc/self/oom_score_adj");
}

static bool had_highest_score(int images, pid_t pid)
{
	_free_ unsigned char *data = nullptr;
	struct protobuf_reader core;
	char name[32];

	snprintf(name, sizeof(name), "core-%d.img", nested_pid_inner(pid));
	return criu_image_load_single_entry(images, name, CRIU_IMAGE_CORE, &data, &core) == 0 &&
	       protobuf_get_field(protobuf_get_field(core, CORE_TASK).bytes, TASK_OOM_SCORE_ADJ).value ==
		       OOM_SCORE_ADJ_MAX;
}

/* CRIU has restored every adjustment except 0. */
int oom_score_restore(const char *images, char error[CKPT_ERROR_MAX])
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	proc_each_process(p) {
		int err;

		if (value_read("", 0, "/proc/%d/oom_score_adj", p.number) != OOM_SCORE_ADJ_MAX ||
		    had_highest_score(dir, p.number))
			continue;
		err = value_write(0, "/proc/%d/oom_score_adj", p.number);
		if (!err || err == -ENOENT || err == -ESRCH) /* a helper of CRIU may have exited */
			continue;
		snprintf(error, CKPT_ERROR_MAX, "cannot restore oom_score_adj of process %d: %s", p.number,
			 strerror(-err));
		return err;
	}
	return 0;
}
