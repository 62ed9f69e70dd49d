// SPDX-License-Identifier: GPL-2.0
#include "empty_messages.h"

#include <errno.h>
#include <malloc.h>
#include <sys/socket.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "empty_messages.skel.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/bpf/bpf_log.h"

static struct empty_messages *loaded;

static int load(void)
{
	int err;

	if (loaded)
		return 0;
	bpf_log_begin();
	loaded = empty_messages__open_and_load();
	malloc_trim(0); /* libbpf has freed the kernel's BTF */
	if (!loaded)
		return -errno;
	err = empty_messages__attach(loaded);
	if (err < 0) {
		empty_messages__destroy(loaded);
		loaded = nullptr;
	}
	return err;
}

int empty_messages(int fd, uint32_t *at, size_t max, uint32_t *all)
{
	socklen_t len = sizeof(loaded->bss->cookie);
	_close_ int each = -1;
	size_t had = 0;
	ssize_t n;
	int err = load();

	if (err < 0)
		return err;
	if (getsockopt(fd, SOL_SOCKET, SO_COOKIE, &loaded->bss->cookie, &len) < 0)
		return -errno;
	each = bpf_iter_create(bpf_link__fd(loaded->links.empty_each));
	if (each < 0)
		return each;
	while ((n = read(each, (char *)at + had, max * sizeof(*at) - had)) > 0)
		had += (size_t)n;
	if (n < 0 || had < sizeof(*at))
		return n < 0 ? -errno : -ENOENT;
	had = had / sizeof(*at) - 1;
	*all = at[had];
	return (int)had;
}
