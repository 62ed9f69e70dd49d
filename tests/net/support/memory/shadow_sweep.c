// SPDX-License-Identifier: GPL-2.0
/* Runs netd's sweep of the shadows' copies once, so that a test can choose the uptime. */
#include "userland/lib/appfiles/shadow_copy.h"

int main(void)
{
	shadow_copies_sweep();
	return 0;
}
