// SPDX-License-Identifier: GPL-2.0
/* Loads and attaches bpf/loopback/loopback_pending.bpf.c; see loopback_accept.h. */
#include "loopback_accept.h"

#include <bpf/libbpf.h>

#include "loopback_pending.skel.h"
#include "userland/lib/bpf/inspect/handshakes.h"

#define LOOPBACK 1 /* ifindex of lo in every network namespace */

static struct loopback_pending *loaded;
static struct bpf_link *attached;

void loopback_accept_load(void)
{
	if (!loaded)
		loaded = loopback_pending__open_and_load();
}

bool loopback_accept_works(void)
{
	return loaded && handshakes_cookies_on();
}

void loopback_accept_attach(bool on)
{
	LIBBPF_OPTS(bpf_tcx_opts, first, .flags = BPF_F_BEFORE);

	if (!on) {
		bpf_link__destroy(attached);
		attached = nullptr;
	} else if (loaded && !attached) {
		attached = bpf_program__attach_tcx(loaded->progs.loopback_accept, LOOPBACK, &first);
	}
}
