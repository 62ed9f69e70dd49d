// SPDX-License-Identifier: GPL-2.0
#include "ckpt/sockets/inet/inner.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/sockets/unix/passed.h"
#include "ckpt/sockets/socket_checks.h"
#include "ckpt/sockets/sockopt.h"
#include "ckpt/sockets/state_int.h"
#include "userland/lib/kernel/net/sock_diag.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/util/cleanup.h"

static int report(int err, char error[CKPT_ERROR_MAX])
{
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot list the connections within the application: %s",
			 strerror(-err));
	return err;
}

/* ---- running processes ---- */

struct listing {
	open_sockets_fn *fn;
	void *arg;
};

static void skip_connection(void *listing, const struct open_socket *s)
{
	const struct listing *l = listing;

	if (s->state == TCP_LISTEN || !(socket_is_tcp(s) || (s->family == AF_UNIX && s->type != SOCK_DGRAM)))
		l->fn(l->arg, s);
}

static int list_other_fds(pid_t pid, open_sockets_fn *fn, void *arg)
{
	return open_sockets_and_files(pid, skip_connection, &(struct listing){fn, arg});
}

void inner_spare_connections(bool on)
{
	fds_lister = on ? list_other_fds : open_sockets_and_files;
}

/* ---- the worker ---- */

struct search {
	struct inode_set own, *inner;
};

/*
 * Returns true if CRIU can restore the socket although the application lacks its peer. The peer is then a
 * service that every node has, or the application has closed it. An outside process has the PID 0 here.
 */
static bool needs_no_peer(int fd, int events)
{
	struct sockaddr_un name;
	socklen_t len = sizeof(name);
	struct ucred peer = {0};

	if (getpeername(fd, (struct sockaddr *)&name, &len) < 0)
		return true;
	if (sockopt_get(fd, SOL_SOCKET, SO_TYPE) == SOCK_DGRAM)
		return node_names_at(&name, len);
	getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)});
	return peer.pid && (events & (POLLHUP | POLLERR)) == POLLHUP;
}

/* Returns true if the socket has messages that can be peeked at without clearing an error. */
static bool add_own(struct search *s, int fd)
{
	struct pollfd p = {.fd = fd, .events = POLLIN};
	struct stat st;

	if (sockopt_get(fd, SOL_SOCKET, SO_DOMAIN) != AF_UNIX || fstat(fd, &st) < 0 || poll(&p, 1, 0) < 0)
		return false;
	inode_set_add(&s->own, st.st_ino);
	if (needs_no_peer(fd, p.revents))
		inode_set_add(s->inner, st.st_ino);
	return (p.revents & (POLLIN | POLLERR)) == POLLIN;
}

static void add_passed(void *search, int fd)
{
	add_own(search, fd);
}

static void add_open(void *search, const struct ckpt_process_fd *f)
{
	_close_ int fd = S_ISSOCK(f->st.st_mode) ? fds_dup_from_process(f) : -1;

	if (fd >= 0 && add_own(search, fd) && fds_read_fdinfo_number(f, "scm_fds: %u") > 0)
		scm_rights_for_each(fd, add_passed, search);
}

/*
 * The other ends of a listener are the clients in its accept queue. A datagram socket whose peer is closed receives
 * nothing more, so its queue can be saved.
 */
static int add_pairs(const struct nlmsghdr *nlh, void *search)
{
	const struct unix_diag_msg *m = mnl_nlmsg_get_payload(nlh);
	struct search *s = search;
	const struct nlattr *a;

	if (!inode_set_has(&s->own, m->udiag_ino))
		return MNL_CB_OK;
	mnl_attr_for_each(a, nlh, sizeof(*m))
	{
		const uint32_t *ends = mnl_attr_get_payload(a);
		const bool has_ends = a->nla_type == UNIX_DIAG_PEER || a->nla_type == UNIX_DIAG_ICONS;

		for (size_t i = 0; has_ends && i < mnl_attr_get_payload_len(a) / sizeof(*ends); i++)
			if (inode_set_has(&s->own, ends[i])) {
				inode_set_add(s->inner, m->udiag_ino);
				inode_set_add(s->inner, ends[i]);
			} else if (!ends[i] && m->udiag_type == SOCK_DGRAM) {
				inode_set_add(s->inner, m->udiag_ino);
			}
	}
	return MNL_CB_OK;
}

static int find_pairs(struct search *s)
{
	const struct unix_diag_req body = {.udiag_states = ~0U,
					   .udiag_show = UDIAG_SHOW_PEER | UDIAG_SHOW_ICONS};
	struct sock_diag_request request;
	struct nl *nl = nullptr;
	int err;

	qsort(s->own.at, s->own.n, sizeof(ino_t), compare_inodes);
	err = nl_open(NETLINK_SOCK_DIAG, 0, 0, &nl)
		      ?: nl_talk(nl, sock_diag_unix(&request, NLM_F_DUMP, body), add_pairs, s);
	nl_close(nl);
	return err;
}

static int put_sorted(FILE *f, const void *set)
{
	const struct inode_set *s = set;

	if (!s->n)
		return 0;
	qsort(s->at, s->n, sizeof(ino_t), compare_inodes);
	return fwrite(s->at, sizeof(ino_t), s->n, f) == s->n ? 0 : -EIO;
}

int inner_sockets_save(const pid_t *pids, struct inode_set *inner, const char *dir,
		       char error[CKPT_ERROR_MAX])
{
	_close_ int images = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct search s = {.inner = inner};
	int err;

	fds_for_each(pids, add_open, &s);
	err = s.own.n ? find_pairs(&s) : 0;
	free(s.own.at);
	return report(err ?: criu_image_replace_file(images, INNER_SOCKETS_FILE, put_sorted, inner), error);
}

/* ---- the supervisor ---- */

static bool is_outer(const struct inode_set *inner, const struct ckpt_process_fd *f)
{
	const struct open_socket *s = &f->socket;
	_close_ int fd = -1;

	if (s->state == TCP_LISTEN || (s->family != AF_UNIX && !socket_is_tcp(s)))
		return false;
	if (s->family == AF_UNIX || s->state != TCP_CLOSE)
		return !inode_set_has(inner, s->inode);
	fd = fds_dup_from_process(f);
	return s->error || socket_was_ever_connected(fd);
}

int inner_sockets_mark_others(struct ckpt_fd_list *all, const char *dir, char error[CKPT_ERROR_MAX])
{
	_close_ int images = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	_free_ unsigned char *data = nullptr;
	size_t size = 0;
	const int err = criu_image_read_whole_file(images, INNER_SOCKETS_FILE, &data, &size);
	const struct inode_set inner = {.at = (ino_t *)data, .n = size / sizeof(ino_t)};

	for (size_t i = 0; !err && i < all->n; i++) {
		struct open_socket *s = &all->fd[i].socket;

		if (is_outer(&inner, &all->fd[i])) {
			s->flags = SOCKET_IS_OUTER | (s->flags & OPEN_SOCKET_PATH);
			s->error = socket_is_tcp(s) ? s->error ?: ECONNRESET : 0;
		} else if (socket_is_udp(s)) {
			s->flags &= ~(uint32_t)OPEN_SOCKET_ERROR_QUEUE;
			s->error = 0;
		}
	}
	return report(err, error);
}
