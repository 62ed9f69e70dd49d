/* SPDX-License-Identifier: GPL-2.0 */
/* What two nodes must agree on before they migrate worker processes without CRIU. See ckpt/workers/workers.h. */
#ifndef SSI_PROTO_WORKERS_H
#define SSI_PROTO_WORKERS_H

#include <stdio.h>
#include <sys/utsname.h>

/* No checkpoint has this format, so a release supports only its own. */
#define WORKERS_FORMAT 1

#define WORKERS_FAMILY_MIN 4 /* CRIU migrates fewer children in about the same time */

/* Returns WORKERS_FORMAT, or 0 if this node is not amd64 with Linux 6.12 or later. */
static inline int workers_format(void)
{
	int major = 0, minor = 0;
#ifdef __x86_64__
	struct utsname system;

	if (uname(&system) == 0)
		sscanf(system.release, "%d.%d", &major, &minor);
#endif
	return major > 6 || (major == 6 && minor >= 12) ? WORKERS_FORMAT : 0;
}

/* Nodes with the same text have the same vDSO. */
struct kernel_build {
	char text[2 * sizeof(((struct utsname *)0)->release)];
};

static inline struct kernel_build workers_kernel_build(void)
{
	struct kernel_build build;
	struct utsname system = {0};

	uname(&system);
	snprintf(build.text, sizeof(build.text), "%s %s", system.release, system.version);
	return build;
}

#endif
