// SPDX-License-Identifier: GPL-2.0
/*
 * Records each changed setting as an empty file SETTING.IFINDEX, since interfaces can be renamed. Not
 * thread safe.
 */
#include "undo.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/ethtool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "nic.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/log.h"
#include "userland/netd/paths.h"

#define UNDO_DIR NETD_RUN_DIR "/undo"

#define ACCEPT_LOCAL "accept_local"
#define ARP_ANNOUNCE "arp_announce" /* the record appends the former value */
#define PROMISC	     "promisc"
#define LRO	     "lro"

struct mark {
	char path[sizeof(UNDO_DIR) + 32];
};

static struct mark mark_of(const char *setting, int index)
{
	struct mark m;

	snprintf(m.path, sizeof(m.path), UNDO_DIR "/%.16s.%d", setting, index);
	return m;
}

/* Call before making the change, because an unrecorded change is never reverted. */
static int record_change(const char *setting, int index)
{
	struct mark m = mark_of(setting, index);
	_close_ int fd = -1;

	if (mkdir(UNDO_DIR, 0700) < 0 && errno != EEXIST)
		return -errno;
	fd = open(m.path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	return fd < 0 ? -errno : 0;
}

static bool consume_record(const char *setting, int index)
{
	struct mark m = mark_of(setting, index);

	return !unlink(m.path);
}

static int sysctl_open(const char *ifname, const char *name)
{
	char path[128];

	snprintf(path, sizeof(path), "/proc/sys/net/ipv4/conf/%s/%s", ifname, name);
	return open(path, O_RDWR | O_CLOEXEC);
}

/* Changes a sysctl of one digit if it is `from`. */
static int change_sysctl(const struct rtnl_link *link, const char *name, const char *record, char from,
			 char to)
{
	_close_ int fd = sysctl_open(link->name, name);
	char was;
	int err;

	if (fd < 0 || pread(fd, &was, 1, 0) != 1)
		return -errno;
	if (was != from)
		return 0;
	err = record_change(record, link->index);
	if (!err && pwrite(fd, &to, 1, 0) != 1)
		err = -errno;
	return err;
}

static void restore_sysctl(const struct rtnl_link *link, const char *name, char value)
{
	_close_ int fd = sysctl_open(link->name, name);

	if (fd >= 0 && pwrite(fd, &value, 1, 0) != 1)
		log_warn("cannot restore %s on %s: %m", name, link->name);
}

int undo_accept_local(const struct rtnl_link *link)
{
	return change_sysctl(link, ACCEPT_LOCAL, ACCEPT_LOCAL, '0', '1');
}

bool undo_has_enabled_accept_local(const struct rtnl_link *link)
{
	return !access(mark_of(ACCEPT_LOCAL, link->index).path, F_OK);
}

static bool is_listed(int index, const int *indexes, size_t n)
{
	while (n--)
		if (indexes[n] == index)
			return true;
	return false;
}

void undo_arp_announce(struct rtnl *r, const int *indexes, size_t n)
{
	struct rtnl_link link;
	char was;
	int index;

	dir_each(e, opendir(UNDO_DIR)) {
		if (sscanf(e.name, ARP_ANNOUNCE "%c.%d", &was, &index) != 2 || is_listed(index, indexes, n))
			continue;
		if (!rtnl_link_get(r, index, nullptr, &link))
			restore_sysctl(&link, ARP_ANNOUNCE, was);
		consume_record(was == '0' ? ARP_ANNOUNCE "0" : ARP_ANNOUNCE "1", index);
	}
	while (n--) {
		if (rtnl_link_get(r, indexes[n], nullptr, &link))
			continue;
		change_sysctl(&link, ARP_ANNOUNCE, ARP_ANNOUNCE "0", '0', '2');
		change_sysctl(&link, ARP_ANNOUNCE, ARP_ANNOUNCE "1", '1', '2');
	}
}

int undo_promisc(struct rtnl *r, const struct rtnl_link *link)
{
	int err = link->promisc ? 0 : record_change(PROMISC, link->index);

	return err || link->promisc ? err : rtnl_set_promiscuous(r, true, link->index);
}

static int set_lro(const struct rtnl_link *link, bool on)
{
	struct ethtool_value is = {.cmd = ETHTOOL_GFLAGS};

	if (nic_ethtool(link->name, &is) || !!(is.data & ETH_FLAG_LRO) == on)
		return 0;
	is = (struct ethtool_value){.cmd = ETHTOOL_SFLAGS, .data = is.data ^ ETH_FLAG_LRO};
	return (on ? 0 : record_change(LRO, link->index)) ?: nic_ethtool(link->name, &is);
}

int undo_no_lro(const struct rtnl_link *link)
{
	return set_lro(link, false);
}

void undo_restore_lro(const struct rtnl_link *link)
{
	if (consume_record(LRO, link->index))
		set_lro(link, true);
}

void undo_link(struct rtnl *r, int index)
{
	bool accept_local = consume_record(ACCEPT_LOCAL, index), promisc = consume_record(PROMISC, index),
	     lro = consume_record(LRO, index);
	struct rtnl_link link;

	if (!(accept_local || promisc || lro) || rtnl_link_get(r, index, nullptr, &link))
		return;
	if (lro)
		set_lro(&link, true);
	if (promisc)
		rtnl_set_promiscuous(r, false, index);
	if (accept_local)
		restore_sysctl(&link, ACCEPT_LOCAL, '0');
}

void undo_all(struct rtnl *r)
{
	undo_arp_announce(r, nullptr, 0);
	dir_each(e, opendir(UNDO_DIR)) {
		const char *dot = strchr(e.name, '.');

		if (e.name[0] != '.' && dot)
			undo_link(r, atoi(dot + 1));
	}
	rmdir(UNDO_DIR);
}
