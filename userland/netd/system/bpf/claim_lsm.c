// SPDX-License-Identifier: GPL-2.0
/*
 * Loads and attaches bpf/ports/claim_hooks.bpf.c. An LSM link cannot be updated, so the new program is
 * attached next to the old one and then takes over its pin. No call goes unchecked, but some are checked
 * twice.
 */
#include "claim_lsm.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include <ssi/core.h>
#include <ssi/dip.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/net/genl.h"
#include "userland/lib/kernel/lsm.h"

#include "claim_hooks.skel.h"

#define LINKS	   "links"
#define MODULE_BTF "/sys/kernel/btf/ssi_core"

struct claim_lsm {
	struct claim_hooks *skel;
	char dir[PATH_MAX / 2];
};

static char error_text[256];

const char *claim_lsm_get_error_text(void)
{
	return error_text;
}

__attribute__((format(printf, 2, 3))) static int fail(int err, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(error_text, sizeof(error_text), fmt, ap);
	va_end(ap);
	return err;
}

static int reuse(struct bpf_map *map, const char *dir, const char *name)
{
	char path[PATH_MAX];
	int fd, err;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	fd = bpf_obj_get(path);
	if (fd < 0)
		return fail(fd, "%s: %s", path, strerror(-fd));
	err = bpf_map__reuse_fd(map, fd);
	close(fd);
	return err ? fail(err, "%s: %s", path, strerror(-err)) : 0;
}

/* Resolving the generic netlink family makes the kernel load the module. */
static int module_ready(void)
{
	struct genl *genl;
	int err = genl_open(SSI_CORE_FAMILY, SSI_CORE_VERSION, &genl);

	if (err == -EPROTONOSUPPORT)
		return fail(err, "the loaded ssi_core module is from another release; see netctl check");
	if (!err)
		genl_close(genl);
	if (err || access(MODULE_BTF, R_OK))
		return fail(-EOPNOTSUPP, "the ssi_core module is not loaded; run modprobe ssi_core");
	return 0;
}

static int load(struct claim_lsm *h)
{
	int err = module_ready();

	if (err)
		return err;
	if (!lsm_runs_bpf())
		return fail(-EOPNOTSUPP, "the BPF LSM is not enabled in this kernel; boot with lsm=...,bpf");
	h->skel = claim_hooks__open();
	if (!h->skel)
		return fail(-errno, "cannot open the BPF object: %s", strerror(errno));
	err = reuse(h->skel->maps.claim_conf, h->dir, "dip_conf");
	err = err ? err : reuse(h->skel->maps.dip_socks, h->dir, "dip_socks");
	if (err)
		return err;
	err = claim_hooks__load(h->skel);
	return err ? fail(err, "cannot load the LSM programs: %s", strerror(-err)) : 0;
}

int claim_lsm_load(struct claim_lsm **out, const char *pin_dir)
{
	struct claim_lsm *h = must(calloc(1, sizeof(*h)));
	int err;

	snprintf(h->dir, sizeof(h->dir), "%s", pin_dir ? pin_dir : DIP_PIN_DIR);
	err = load(h);
	if (err) {
		claim_lsm_close(h);
		return err;
	}
	*out = h;
	return 0;
}

static int attach(const struct claim_lsm *h, const struct bpf_program *prog)
{
	_close_ int link = bpf_link_create(bpf_program__fd(prog), 0, BPF_LSM_MAC, nullptr);
	char path[PATH_MAX - 8], next[PATH_MAX];

	if (link < 0)
		return fail(link, "%s: %s", bpf_program__name(prog), strerror(-link));
	snprintf(path, sizeof(path), "%s/" LINKS "/%s", h->dir, bpf_program__name(prog));
	snprintf(next, sizeof(next), "%s_next", path);
	unlink(next);
	if (bpf_obj_pin(link, next) || rename(next, path)) {
		int err = -errno;

		unlink(next);
		return fail(err, "%s: %s", path, strerror(-err));
	}
	return 0;
}

int claim_lsm_attach(struct claim_lsm *h)
{
	char path[PATH_MAX];
	int err;

	snprintf(path, sizeof(path), "%s/" LINKS, h->dir);
	if (mkdir(path, 0700) && errno != EEXIST)
		return fail(-errno, "%s: %s", path, strerror(errno));
	err = attach(h, h->skel->progs.dip_claim_listen);
	return err ? err : attach(h, h->skel->progs.dip_claim_bind);
}

void claim_lsm_detach(const char *pin_dir)
{
	static const char *const names[] = {"dip_claim_listen", "dip_claim_bind"};
	char path[PATH_MAX];

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		snprintf(path, sizeof(path), "%s/" LINKS "/%s", pin_dir ? pin_dir : DIP_PIN_DIR, names[i]);
		unlink(path);
	}
}

void claim_lsm_close(struct claim_lsm *h)
{
	if (!h)
		return;
	if (h->skel)
		claim_hooks__destroy(h->skel);
	free(h);
}
