// SPDX-License-Identifier: GPL-2.0
/* Exports and imports all TCP connections of a set of processes at once, using the ssi_core module. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/genetlink.h>
#include <ssi/conn.h>
#include <ssi/core.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ckpt/sockets/conns.h"
#include "ckpt/proc/fds.h"
#include "ckpt/sockets/open.h"
#include "ckpt/sockets/sockets.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/net/conns.h"
#include "userland/lib/kernel/net/genl.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/grow.h"

#define TASKS_MAX 480 /* per request, limited by GENL_MESSAGE_MAX */

/* ---- fds that the module cannot see ---- */

struct sent {
	unsigned long *sockets; /* sorted inodes of this node's UNIX sockets */
	size_t n;
	unsigned int fds;
};

static void list_unix(struct sent *s)
{
	FILE *f = fopen("/proc/self/net/unix", "re");
	unsigned long inode;
	char line[256];
	size_t size = 0;

	while (f && fgets(line, sizeof(line), f)) {
		if (sscanf(line, "%*s %*s %*s %*s %*s %*s %lu", &inode) != 1)
			continue;
		s->sockets = grow(s->sockets, &size, s->n * sizeof(inode), sizeof(inode));
		s->sockets[s->n++] = inode;
	}
	if (f)
		fclose(f);
	if (s->n)
		qsort(s->sockets, s->n, sizeof(*s->sockets), compare_inodes);
}

/* Counts fds that are queued on one of the application's UNIX sockets and so belong to no process. */
static void count_sent(void *arg, const struct ckpt_process_fd *f)
{
	unsigned long inode = f->st.st_ino;
	struct sent *s = arg;

	if (S_ISSOCK(f->st.st_mode) && s->n &&
	    bsearch(&inode, s->sockets, s->n, sizeof(inode), compare_inodes))
		s->fds += value_read("scm_fds:", 0, "/proc/%d/fdinfo/%d", f->pid, f->fd);
}

static int refuse_sent(struct sent *s, char error[CKPT_ERROR_MAX])
{
	free(s->sockets);
	if (s->fds)
		snprintf(error, CKPT_ERROR_MAX,
			 "file descriptors are in flight between the application's processes");
	return s->fds ? -EBUSY : 0;
}

int ckpt_conns_check_no_fds_in_flight(const struct ckpt_fd_list *all, char error[CKPT_ERROR_MAX])
{
	struct sent s = {0};

	list_unix(&s);
	ckpt_fd_list_for_each(all, count_sent, &s);
	return refuse_sent(&s, error);
}

static int check_running_in_flight(const pid_t *pids, char error[CKPT_ERROR_MAX])
{
	_fds_snapshot_ *snapshot = fds_snapshot_begin(pids);
	struct sent s = {0};

	list_unix(&s);
	fds_for_each(pids, count_sent, &s);
	return refuse_sent(&s, error);
}

/* ---- parsing the connection file ---- */

struct connection {
	struct ssi_conn_ident id;
	struct ssi_conn_settings settings;
};

static size_t padded(size_t len)
{
	return (len + 7) & ~(size_t)7;
}

/* Returns the part at `at`, or NULL if no complete part is left. */
static const struct ssi_conn_part *part_at(const char *at, const char *end)
{
	const struct ssi_conn_part *p = (const void *)at;

	return (size_t)(end - at) >= sizeof(*p) && padded(p->len) <= (size_t)(end - at) - sizeof(*p)
		       ? p
		       : nullptr;
}

static void read_part(void *to, size_t size, const struct ssi_conn_part *p)
{
	memset(to, 0, size);
	memcpy(to, p + 1, p->len < size ? p->len : size);
}

static void read_connection(struct connection *c, const char *at, const char *end)
{
	const struct ssi_conn_part *p;

	memset(c, 0, sizeof(*c));
	for (; (p = part_at(at, end)); at += sizeof(*p) + padded(p->len)) {
		if (p->type == SSI_CONN_IDENT)
			read_part(&c->id, sizeof(c->id), p);
		else if (p->type == SSI_CONN_SETTINGS)
			read_part(&c->settings, sizeof(c->settings), p);
	}
}

static void add_plain(struct fds_pid_fd_set *set, const char *at, const char *end)
{
	const struct ssi_conn_part *p;
	struct connection c;
	size_t size = 0;

	for (; (p = part_at(at, end)); at += sizeof(*p) + padded(p->len)) {
		if (p->type != SSI_CONN_CONNECTION)
			continue;
		read_connection(&c, (const char *)(p + 1), (const char *)(p + 1) + p->len);
		if (!(c.settings.flags & SSI_CONN_PLAIN))
			continue;
		set->names = grow(set->names, &size, set->n * sizeof(*set->names), sizeof(*set->names));
		set->names[set->n++] = (struct fds_name){(pid_t)c.id.task, (int)c.id.fd};
	}
}

void ckpt_conns_plain(const char *dir, struct fds_pid_fd_set *set)
{
	char path[PATH_MAX], *all;
	_close_ int fd = -1;
	struct stat st;

	*set = (struct fds_pid_fd_set){0};
	snprintf(path, sizeof(path), "%s/" CKPT_CONNS_FILE, dir);
	fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	if (fd < 0 || fstat(fd, &st) < 0 || st.st_size < (off_t)sizeof(struct ssi_conn_head))
		return;
	all = mmap(nullptr, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
	if (all == MAP_FAILED)
		return;
	add_plain(set, all + sizeof(struct ssi_conn_head), all + st.st_size);
	munmap(all, (size_t)st.st_size);
	fds_pid_fd_set_sort(set);
}

/* ---- requests ------------------------------------------------------------------------------ */

static int count_attr(const struct nlattr *a, void *to)
{
	if (mnl_attr_get_type(a) == SSI_CORE_A_COUNT && mnl_attr_validate(a, MNL_TYPE_U32) == 0)
		*(int *)to = (int)mnl_attr_get_u32(a);
	return MNL_CB_OK;
}

static int take_count(const struct nlmsghdr *nlh, void *to)
{
	return mnl_attr_parse(nlh, sizeof(struct genlmsghdr), count_attr, to);
}

/* Identifies each task by its PID in the application's namespace, which is the same after a restore. */
static int put_tasks(struct nlmsghdr *nlh, const pid_t *pids)
{
	struct ssi_conn_task tasks[TASKS_MAX];
	size_t n = 0;

	for (; pids && *pids; pids++) {
		if (n == TASKS_MAX)
			return -E2BIG;
		tasks[n++] = (struct ssi_conn_task){.pid = (uint32_t)*pids,
						    .name = (uint32_t)process_pid_in_own_namespace(*pids)};
	}
	mnl_attr_put(nlh, SSI_CORE_A_TASKS, n * sizeof(*tasks), tasks);
	return 0;
}

struct request {
	uint8_t cmd;
	int attr; /* attribute sent in addition to the tasks, or 0 */
	uint32_t value;
};

static struct nlmsghdr *put_request(struct genl *g, const struct request *rq)
{
	struct nlmsghdr *nlh = genl_message(g, rq->cmd, 0);

	if (rq->attr == SSI_CORE_A_TRY)
		mnl_attr_put(nlh, SSI_CORE_A_TRY, 0, nullptr);
	else if (rq->attr)
		mnl_attr_put_u32(nlh, (uint16_t)rq->attr, rq->value);
	return nlh;
}

/* Returns the number of connections, or -errno with a message in `error`. */
static int send_request(struct request rq, const pid_t *pids, char error[CKPT_ERROR_MAX])
{
	struct nlmsghdr *nlh;
	int count = 0, err;
	struct genl *g;

	err = genl_open(SSI_CORE_FAMILY, SSI_CORE_VERSION, &g);
	if (err < 0) {
		snprintf(error, CKPT_ERROR_MAX, "the ssi_core module is no longer available: %s",
			 strerror(-err));
		return err;
	}
	nlh = put_request(g, &rq);
	err = put_tasks(nlh, pids) ?: genl_talk(g, nlh, take_count, &count);
	if (err < 0)
		snprintf(error, CKPT_ERROR_MAX, "TCP connections: %s",
			 *genl_why(g) ? genl_why(g) : strerror(-err));
	genl_close(g);
	return err < 0 ? err : count;
}

static int open_file(const char *dir, int flags, char error[CKPT_ERROR_MAX])
{
	char path[PATH_MAX];
	int fd;

	snprintf(path, sizeof(path), "%s/" CKPT_CONNS_FILE, dir);
	fd = open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0)
		snprintf(error, CKPT_ERROR_MAX, "cannot open the TCP connection file: %s", strerror(errno));
	return fd < 0 ? -errno : fd;
}

/* ---- operations ---- */

int ckpt_conns_probe_export_format(const pid_t *pids, char error[CKPT_ERROR_MAX])
{
	int format = conns_format(), err;

	if (!format) {
		snprintf(error, CKPT_ERROR_MAX, "the ssi_core module is not loaded");
		return 0;
	}
	err = check_running_in_flight(pids, error)
		      ?: send_request((struct request){SSI_CORE_CMD_EXPORT, SSI_CORE_A_TRY, 0}, pids, error);
	return err < 0 ? 0 : format;
}

int ckpt_conns_export(const pid_t *pids, const char *dir, char error[CKPT_ERROR_MAX])
{
	_close_ int fd = open_file(dir, O_WRONLY | O_CREAT | O_EXCL, error);

	return fd < 0 ? fd
		      : send_request((struct request){SSI_CORE_CMD_EXPORT, SSI_CORE_A_FD, (uint32_t)fd}, pids,
				     error);
}

int ckpt_conns_import(const pid_t *pids, const char *dir, char error[CKPT_ERROR_MAX])
{
	_close_ int fd = open_file(dir, O_RDONLY, error);

	return fd < 0 ? fd
		      : send_request((struct request){SSI_CORE_CMD_IMPORT, SSI_CORE_A_FD, (uint32_t)fd}, pids,
				     error);
}

int ckpt_conns_activate(const pid_t *pids, uint32_t advance_ms, char error[CKPT_ERROR_MAX])
{
	return send_request((struct request){SSI_CORE_CMD_RUN, SSI_CORE_A_ADVANCE, advance_ms}, pids, error);
}
