// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU during a restore, so that a process that has disabled transparent huge pages, as Redis
 * does, gets none. CRIU restores PR_SET_THP_DISABLE only after it has filled the memory. One used page would
 * then occupy 2 MB, and the next migration would copy all of that.
 */
#include "ckpt/preload/memory/huge_pages.h"

#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "ckpt/criu/adopt.h"
#include "ckpt/criu/criu_image.h"
#include "userland/lib/util/cleanup.h"

enum mm_field { MM_THP_DISABLED = 17 };

/* Each process opens its own page map before it reads its first page. Its parent's setting may differ. */
void thp_restore_setting_on_criu_open(int dir, const char *path)
{
	_free_ unsigned char *data = nullptr;
	struct protobuf_reader mm;
	char image[32];
	int pid;

	if (sscanf(path, "pagemap-%d.img", &pid) != 1 || pid != getpid() || !getenv(ADOPT_ENV))
		return;
	snprintf(image, sizeof(image), "mm-%d.img", pid);
	if (criu_image_load_single_entry(dir, image, CRIU_IMAGE_MM, &data, &mm) == 0)
		prctl(PR_SET_THP_DISABLE, protobuf_get_field(mm, MM_THP_DISABLED).value, 0, 0, 0);
}
