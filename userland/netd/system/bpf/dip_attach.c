// SPDX-License-Identifier: GPL-2.0
/* Attaches the BPF programs through pinned links. */
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <linux/if_link.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "dip_bpf_int.h"
#include "userland/lib/kernel/net/tcx.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/bpf/network/clsact.h"

#define LINKS "links"
/* replaces '.' in pin names; bpffs forbids dots, interface names forbid spaces */
#define DOT ' '

/* ---- programs ---- */

enum target { TO_DEVICE, TO_NETNS, TO_CGROUP };

static const struct prog_info {
	const char *name;
	enum bpf_attach_type type;
	enum target target;
} progs[DIP_PROGS] = {
	[DIP_PROG_XDP] = {"dip_xdp", BPF_XDP, TO_DEVICE},
	[DIP_PROG_TC_IN] = {"dip_tc_in", BPF_TCX_INGRESS, TO_DEVICE},
	[DIP_PROG_TC_OUT] = {"dip_tc_out", BPF_TCX_EGRESS, TO_DEVICE},
	[DIP_PROG_TC_TAP] = {"dip_tc_tap", BPF_TCX_INGRESS, TO_DEVICE},
	[DIP_PROG_TC_BACK] = {"dip_tc_back", BPF_TCX_EGRESS, TO_DEVICE},
	[DIP_PROG_TC_TUNNEL] = {"dip_tc_tunnel", BPF_TCX_INGRESS, TO_DEVICE},
	[DIP_PROG_SK_LOOKUP] = {"dip_sk_lookup", BPF_SK_LOOKUP, TO_NETNS},
	[DIP_PROG_SOCK_CREATE] = {"dip_sock_create", BPF_CGROUP_INET_SOCK_CREATE, TO_CGROUP},
	[DIP_PROG_SOCK_RELEASE] = {"dip_sock_release", BPF_CGROUP_INET_SOCK_RELEASE, TO_CGROUP},
	[DIP_PROG_BIND4] = {"dip_bind4", BPF_CGROUP_INET4_BIND, TO_CGROUP},
	[DIP_PROG_BIND6] = {"dip_bind6", BPF_CGROUP_INET6_BIND, TO_CGROUP},
	[DIP_PROG_POST_BIND4] = {"dip_post_bind4", BPF_CGROUP_INET4_POST_BIND, TO_CGROUP},
	[DIP_PROG_POST_BIND6] = {"dip_post_bind6", BPF_CGROUP_INET6_POST_BIND, TO_CGROUP},
	[DIP_PROG_SOCKOPS] = {"dip_sockops", BPF_CGROUP_SOCK_OPS, TO_CGROUP},
	[DIP_PROG_SOURCE_MARK] = {"dip_source_mark", BPF_CGROUP_INET_SOCK_CREATE, TO_CGROUP},
	[DIP_PROG_SOURCE_SEND4] = {"dip_source_send4", BPF_CGROUP_UDP4_SENDMSG, TO_CGROUP},
	[DIP_PROG_SOURCE_SEND6] = {"dip_source_send6", BPF_CGROUP_UDP6_SENDMSG, TO_CGROUP},
	[DIP_PROG_SOURCE_CONNECT4] = {"dip_source_connect4", BPF_CGROUP_INET4_CONNECT, TO_CGROUP},
	[DIP_PROG_SOURCE_CONNECT6] = {"dip_source_connect6", BPF_CGROUP_INET6_CONNECT, TO_CGROUP},
	[DIP_PROG_SOURCE_END] = {"dip_source_end", BPF_CGROUP_INET_SOCK_RELEASE, TO_CGROUP},
	[DIP_PROG_APP_INGRESS] = {"dip_app_ingress", BPF_CGROUP_INET_INGRESS, TO_CGROUP},
};

const char *dip_bpf_prog_name(enum dip_prog prog)
{
	return progs[prog].name;
}

int dip_bpf_prog_fd(const struct dip_bpf *d, enum dip_prog prog)
{
	struct bpf_program *p;

	p = bpf_object__find_program_by_name(d->skel->obj, progs[prog].name);
	return p ? bpf_program__fd(p) : -ENOENT;
}

/* ---- attaching ---- */

static void replace(char *text, char from, char to)
{
	while ((text = strchr(text, from)))
		*text = to;
}

void dip_bpf_link_name_from_pin_file(char *file)
{
	replace(file, DOT, '.');
}

static int link_path(const struct dip_bpf *d, const char *name, char out[PATH_MAX])
{
	int n = snprintf(out, PATH_MAX, "%s/" LINKS "/%s", d->dir, name);

	if (n <= 0 || n >= PATH_MAX || strchr(name, '/'))
		return dip_fail(-EINVAL, "%s: invalid link name", name);
	replace(out + n - strlen(name), '.', DOT);
	return 0;
}

/* Returns true if the pinned link is still attached to `target`. Removing a device detaches its links. */
static bool link_fits(int link, enum dip_prog prog, int target)
{
	struct bpf_link_info info = {0};
	__u32 len = sizeof(info);
	struct stat st;

	if (bpf_link_get_info_by_fd(link, &info, &len))
		return false;
	if (prog == DIP_PROG_XDP)
		return info.type == BPF_LINK_TYPE_XDP && (int)info.xdp.ifindex == target;
	if (progs[prog].target == TO_DEVICE)
		return info.type == BPF_LINK_TYPE_TCX && (int)info.tcx.ifindex == target &&
		       info.tcx.attach_type == progs[prog].type;
	if (fstat(target, &st))
		return false;
	if (progs[prog].target == TO_NETNS)
		return info.type == BPF_LINK_TYPE_NETNS && info.netns.netns_ino == st.st_ino;
	return info.type == BPF_LINK_TYPE_CGROUP && info.cgroup.cgroup_id == st.st_ino &&
	       info.cgroup.attach_type == progs[prog].type;
}

/*
 * Updates the pinned link to this program. Returns 1 on success, 0 if there is no matching link, or -errno.
 */
static int link_swap(const char *path, enum dip_prog prog, int target, int prog_fd)
{
	int link = bpf_obj_get(path), err;

	if (link == -ENOENT)
		return 0;
	if (link < 0)
		return dip_bpf_set_last_error(link, path);
	if (!link_fits(link, prog, target)) {
		bpf_link_detach(link);
		close(link);
		return unlink(path) ? dip_bpf_set_last_error(-errno, path) : 0;
	}
	err = prog == DIP_PROG_XDP && dip_bpf_link_runs_program(link, prog_fd)
		      ? 0
		      : bpf_link_update(link, prog_fd, nullptr);
	close(link);
	return err ? dip_bpf_set_last_error(err, path) : 1;
}

static bool is_tc(enum dip_prog prog)
{
	return progs[prog].target == TO_DEVICE && prog != DIP_PROG_XDP;
}

/* Attaches a clsact filter and records it by pinning its program as NAME:IFINDEX:PROG. */
static int clsact_attach_pinned(const struct dip_bpf *d, enum dip_prog prog, int ifindex, int prog_fd,
				const char *name)
{
	char path[PATH_MAX], full[NAME_MAX];
	int err;

	snprintf(full, sizeof(full), "%s:%d:%d", name, ifindex, prog);
	err = link_path(d, full, path);
	if (err)
		return err;
	unlink(path);
	err = clsact_attach(ifindex, progs[prog].type == BPF_TCX_EGRESS, CLSACT_DATAPATH, prog_fd);
	if (err)
		return dip_bpf_set_last_error(err, "tc filter");
	return bpf_obj_pin(prog_fd, path) ? dip_bpf_set_last_error(-errno, path) : 0;
}

/*
 * A link cannot change its position in a tcx chain. If another program runs before the pinned link of a
 * previous netd, this returns that link, unpinned, so that the caller attaches a new one. Otherwise it
 * returns -1.
 */
static int take_overtaken(const struct dip_bpf *d, enum dip_prog prog, int ifindex, const char *path)
{
	struct bpf_link_info link = {0};
	struct bpf_prog_info ours = {0};
	__u32 len = sizeof(link), ours_len = sizeof(ours);
	char ahead[TCX_NAME_SIZE];
	_close_ int fd = -1;

	if (!tcx_ahead(ifindex, prog == DIP_PROG_TC_OUT, ahead))
		return -1;
	fd = bpf_obj_get(path);
	/* A program can be attached to a hook only once. */
	if (fd < 0 || bpf_link_get_info_by_fd(fd, &link, &len) ||
	    bpf_prog_get_info_by_fd(dip_bpf_prog_fd(d, prog), &ours, &ours_len) || link.prog_id == ours.id ||
	    unlink(path))
		return -1;
	return take_fd(fd);
}

int dip_bpf_attach_prog(struct dip_bpf *d, enum dip_prog prog, int target, uint32_t flags, const char *name)
{
	/* A tcx chain ends at the first verdict, and these two pass on all that is not theirs. */
	bool first = prog == DIP_PROG_TC_IN || prog == DIP_PROG_TC_OUT;
	LIBBPF_OPTS(bpf_link_create_opts, opts, .flags = flags | (first ? BPF_F_BEFORE : 0));
	_close_ int overtaken = -1; /* closing it detaches it */
	int fd = dip_bpf_prog_fd(d, prog), link, err;
	char path[PATH_MAX], ifname[IF_NAMESIZE];

	snprintf(path, sizeof(path), "%s/" LINKS, d->dir);
	if (mkdir(path, 0700) && errno != EEXIST)
		return dip_bpf_set_last_error(-errno, path);
	err = link_path(d, name, path);
	if (err)
		return err;
	if (progs[prog].target == TO_DEVICE && !if_indextoname((unsigned int)target, ifname))
		return dip_fail(-ENODEV, "%s: no interface with index %d", name, target);
	if (first)
		overtaken = take_overtaken(d, prog, target, path);
	err = link_swap(path, prog, target, fd);
	if (err)
		return err < 0 ? err : 0;
	link = is_tc(prog) && d->clsact ? -EINVAL : bpf_link_create(fd, target, progs[prog].type, &opts);
	if (link == -EINVAL && is_tc(prog))
		return clsact_attach_pinned(d, prog, target, fd, name);
	if (link < 0)
		return dip_bpf_set_last_error(link, progs[prog].name);
	err = bpf_obj_pin(link, path) ? dip_bpf_set_last_error(-errno, path) : 0;
	close(link);
	return err;
}

enum dip_link dip_bpf_get_pinned_link_prog_state(const struct dip_bpf *d, enum dip_prog prog, int target,
						 const char *name)
{
	_close_ int link = -1;
	char path[PATH_MAX];

	if (link_path(d, name, path) || (link = bpf_obj_get(path)) < 0 || !link_fits(link, prog, target))
		return DIP_LINK_NONE;
	return dip_bpf_link_runs_program(link, dip_bpf_prog_fd(d, prog)) ? DIP_LINK_OURS : DIP_LINK_OTHER;
}

/* Detaches and removes one entry of the links directory: a link or the program of a tc filter. */
static int link_remove(const char *path, const char *file)
{
	const char *tc = strchr(file, ':');
	int ifindex, prog, fd;

	if (tc && sscanf(tc, ":%d:%d", &ifindex, &prog) == 2) {
		clsact_detach(ifindex, progs[prog].type == BPF_TCX_EGRESS, CLSACT_DATAPATH);
	} else {
		fd = bpf_obj_get(path);
		if (fd < 0)
			return fd;
		bpf_link_detach(fd);
		close(fd);
	}
	return unlink(path) ? -errno : 0;
}

int dip_bpf_remove_pinned_links(const char *dir, const char *name)
{
	char links[PATH_MAX], path[PATH_MAX + NAME_MAX + 1];
	struct dirent *e;
	int n = 0, err = 0;
	DIR *ls;

	snprintf(links, sizeof(links), "%s/" LINKS, dir);
	ls = opendir(links);
	if (!ls)
		return errno == ENOENT ? 0 : -errno;
	while ((e = readdir(ls))) {
		size_t len = strcspn(e->d_name, ":");

		if (e->d_name[0] == '.')
			continue;
		snprintf(path, sizeof(path), "%s/%s", links, e->d_name);
		dip_bpf_link_name_from_pin_file(e->d_name);
		if (name && (strlen(name) != len || strncmp(name, e->d_name, len)))
			continue;
		err = err ? err : link_remove(path, e->d_name);
		n++;
	}
	closedir(ls);
	if (!name)
		rmdir(links);
	return err ? err : n;
}

int dip_bpf_detach_link(struct dip_bpf *d, const char *name)
{
	int n = dip_bpf_remove_pinned_links(d->dir, name);

	if (n < 0)
		return dip_bpf_set_last_error(n, name);
	return n ? 0 : dip_fail(-ENOENT, "%s: no such link", name);
}
