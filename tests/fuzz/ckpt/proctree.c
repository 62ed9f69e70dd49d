// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz the process-tree snapshot that is built from another node's CRIU images (input format: criu.h). The
 * images are parsed twice and the results are compared. The readers of ping sockets get the same images.
 */
#include <fcntl.h>
#include <netinet/in.h>

#include "ckpt/check/verify/proctree.h"
#include "ckpt/events/parts.h"
#include "ckpt/events/preload.h"
#include "ckpt/images/images.h"
#include "criu.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/util/cleanup.h"

/* Stubs, so that the images lead to no other process and change no socket. */
pid_t nested_pid_outer(pid_t inner)
{
	return getpid();
}

int bind(int fd, __CONST_SOCKADDR_ARG at, socklen_t len)
{
	struct sockaddr_in6 copy;

	memcpy(&copy, at.__sockaddr__, len);
	return 0;
}

int connect(int fd, __CONST_SOCKADDR_ARG to, socklen_t len)
{
	return bind(fd, to, len);
}

/* The input also serves as the list of inodes. */
static void read_ping_sockets(const char *images, const uint8_t *data, size_t size)
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	fuzz_image(images, PING_SOCKETS_FILE, 0, data, data + size, size);
	ping_sockets_patch_images(dir);
	ping_sockets_rebind_after_restore(dir);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char dir[64], error[CKPT_ERROR_MAX] = "";
	struct proctree_snapshot a = {0}, b = {0};
	const struct proctree_process *who;

	if (!fuzz_images(dir, "pstree.img", CRIU_IMAGE_TREE, data, size))
		return 0;
	fuzz_check(proctree_snapshot_from_images(&a, dir, NULL, true) ==
		   proctree_snapshot_from_images(&b, dir, NULL, true));
	fuzz_check(a.processes == b.processes && a.files == b.files);
	fuzz_check(!proctree_snapshot_verify_nothing_lost(&a, &b, error) == !*error);
	proctree_find_unrestorable_process(&a, 3, &who);
	proctree_snapshot_free(&a);
	proctree_snapshot_free(&b);
	read_ping_sockets(dir, data, size);
	ckpt_image_dir_remove(dir);
	return 0;
}
