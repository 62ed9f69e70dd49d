// SPDX-License-Identifier: GPL-2.0
/* Loads and runs the iterator over TCP handshakes; see handshakes.h. */
#include "handshakes.h"

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "handshakes.skel.h"
#include "userland/lib/util/cleanup.h"

int handshakes_open(void)
{
	LIBBPF_OPTS(bpf_link_create_opts, opts);
	struct handshakes *skel = handshakes__open_and_load();
	int link =
		skel ? bpf_link_create(bpf_program__fd(skel->progs.half_open_each), 0, BPF_TRACE_ITER, &opts)
		     : -1;

	handshakes__destroy(skel); /* the link keeps the program loaded */
	malloc_trim(0);		   /* libbpf has freed the kernel's BTF */
	return link;
}

int handshakes_each(int link, void (*fn)(void *arg, const struct half_open *h), void *arg)
{
	_close_ int fd = link < 0 ? -EOPNOTSUPP : bpf_iter_create(link);
	struct half_open h;
	ssize_t n;

	if (fd < 0)
		return fd;
	while ((n = read(fd, &h, sizeof(h))) == sizeof(h) && h.family)
		fn(arg, &h);
	return n < 0 ? -errno : 0;
}

bool handshakes_cookies_on(void)
{
	_close_ int fd = open("/proc/sys/net/ipv4/tcp_syncookies", O_RDONLY | O_CLOEXEC);
	char c = '0';

	return fd >= 0 && read(fd, &c, 1) == 1 && c != '0';
}
