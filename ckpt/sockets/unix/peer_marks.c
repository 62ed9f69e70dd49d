// SPDX-License-Identifier: GPL-2.0
/* The restore worker's part of peer_plan.h: derives the jobs from the images, and marks their sockets. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "ckpt/criu/criu_fds.h"
#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/criu_image.h"
#include "ckpt/criu/hooks.h"
#include "ckpt/sockets/unix/bind_aside.h"
#include "ckpt/sockets/unix/peer_abstract.h"
#include "ckpt/sockets/unix/peer_plan.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/system/fd_limit.h"

enum { UNIX_BACKLOG = 7, UNIX_SHUTDOWN = 12 }; /* more of enum unix_field */
#define SHUTDOWN_BOTH 3
#define AUTOMATIC_LEN 6 /* of the abstract names that the kernel chooses */

struct sock {
	uint32_t inode;
	struct protobuf_reader entry;
	uint32_t identity;		/* as in struct peer_actor */
	const struct peer_names *names; /* NULL if neither end has a name */
	int mark;			/* 0 if the socket has no job */
};

struct planning {
	int dir;
	int tmpfs; /* stays open for the jobs; -1 until one needs it */
	unsigned char *files, *identities, *names;
	struct sock *sock; /* sorted by inode */
	size_t n, size;
	struct peercred_restore_job *job;
	size_t jobs, jobs_size;
	struct protobuf_reader *listened; /* the names of the listeners */
	size_t listeners, listened_size;
	struct peer_claims claims;
};

static void planning_free(struct planning *p)
{
	close_fd(&p->dir);
	free(p->files);
	free(p->identities);
	free(p->names);
	free(p->sock);
	free(p->job);
	free(p->listened);
	peer_claims_release(&p->claims);
}

static struct peercred_restore_plan plan_of(const struct planning *p)
{
	return (struct peercred_restore_plan){p->job, p->jobs, p->identities};
}

/* ---- reading the images ---- */

static uint64_t field(const struct sock *s, unsigned int number)
{
	return protobuf_get_field(s->entry, number).value;
}

/* CRIU describes another program's socket as a listening datagram socket. */
static bool is_listener(const struct sock *s)
{
	return field(s, UNIX_STATE) == TCP_LISTEN && field(s, UNIX_TYPE) != SOCK_DGRAM;
}

static int by_inode(const void *a, const void *b)
{
	const struct sock *x = a, *y = b;

	return (x->inode > y->inode) - (x->inode < y->inode);
}

static struct sock *find(const struct planning *p, uint64_t inode)
{
	const struct sock key = {.inode = (uint32_t)inode};

	return p->n ? bsearch(&key, p->sock, p->n, sizeof(key), by_inode) : nullptr;
}

/* Omits the sockets of other programs and the connections that ssi-streams provides. */
static int read_sockets(struct planning *p)
{
	struct protobuf_reader all, entry;
	size_t size = 0;
	int err = criu_image_read_whole_file(p->dir, CRIU_FILES_NAME, &p->files, &size);

	all = (struct protobuf_reader){p->files, p->files + size};
	err = err ?: criu_image_check_and_skip_magic(&all, CRIU_IMAGE_FILES);
	while (!err && criu_image_next_entry(&all, &entry) > 0) {
		struct sock s = {.entry = protobuf_get_field(entry, ENTRY_UNIX).bytes,
				 .identity = PEER_IDENTITY_NOBODY};

		if (!s.entry.at || (field(&s, UNIX_USE) && !is_listener(&s)))
			continue;
		if (is_listener(&s)) {
			p->listened = grow(p->listened, &p->listened_size,
					   p->listeners * sizeof(*p->listened), sizeof(*p->listened));
			p->listened[p->listeners++] = protobuf_get_field(s.entry, UNIX_NAME).bytes;
		}
		s.inode = (uint32_t)field(&s, UNIX_INODE);
		p->sock = grow(p->sock, &p->size, p->n * sizeof(s), sizeof(s));
		p->sock[p->n++] = s;
	}
	if (p->n)
		qsort(p->sock, p->n, sizeof(*p->sock), by_inode);
	return err;
}

static int assign_identities(struct planning *p, size_t size)
{
	const struct unix_peer_credentials *id;

	for (size_t at = 0; at < size; at += peercred_record_size(id)) {
		struct sock *s;

		id = peercred_parse(p->identities + at, size - at);
		if (!id)
			return -EPROTO;
		s = find(p, id->inode);
		if (s)
			s->identity = (uint32_t)at;
	}
	return 0;
}

static bool is_valid(const struct peer_name *name)
{
	return !name->path[STREAMS_NAME_MAX] && name->abstract_len <= (*name->path ? 0 : STREAMS_NAME_MAX);
}

static int assign_names(struct planning *p)
{
	size_t size = 0;
	const int err = criu_image_read_whole_file(p->dir, PEER_NAMES_FILE, &p->names, &size);
	const struct peer_names *names = (const void *)p->names;

	for (size_t i = 0; !err && i < size / sizeof(*names); i++) {
		struct sock *s = find(p, names[i].inode);

		if (!is_valid(&names[i].of[0]) || !is_valid(&names[i].of[1]))
			return -EPROTO;
		if (s)
			s->names = &names[i];
	}
	return err == -ENOENT ? 0 : err;
}

/* ---- the names of the ends ---- */

/* A path in the images includes its NUL. */
static bool is_listened_on(const struct planning *p, const struct peer_name *name)
{
	const size_t len = name->abstract_len ?: strlen(name->path) + 1;

	for (const struct protobuf_reader *r = p->listened; r < p->listened + p->listeners; r++)
		if ((size_t)(r->end - r->at) == len && !memcmp(r->at, name->path, len))
			return true;
	return false;
}

/* The kernel does not tell which end was accepted. It is taken to be the one whose name has the higher rank. */
static enum {
	UNNAMED,
	AUTOMATIC,
	PATH,
	ABSTRACT,
	LISTENED
} rank(const struct planning *p, const struct peer_name *name)
{
	if (!*name->path && !name->abstract_len)
		return UNNAMED;
	return is_listened_on(p, name)		     ? LISTENED
	       : *name->path			     ? PATH
	       : name->abstract_len == AUTOMATIC_LEN ? AUTOMATIC
						     : ABSTRACT;
}

static bool is_accepted(const struct planning *p, const struct sock *s)
{
	return s->names && rank(p, &s->names->of[0]) > rank(p, &s->names->of[1]);
}

/* Only a listener can give the accepted end an abstract name without occupying it. */
static bool needs_listener(const struct planning *p, const struct sock *s)
{
	return s->names && s->names->of[!is_accepted(p, s)].abstract_len;
}

static int prepare_names(struct planning *p, struct peercred_restore_job *job)
{
	const struct peercred_restore_plan plan = plan_of(p);
	struct peer_name *of = job->names.of;
	int sock;

	if ((*of[0].path || *of[1].path) && p->tmpfs < 0 && (p->tmpfs = unix_bind_mount_tmpfs()) < 0)
		return -errno;
	job->tmpfs = p->tmpfs;
	for (int end = 0; end < (job->kind == PEER_CONNECTION ? 1 : 2); end++)
		if (of[end].abstract_len)
			peer_claim_for_end(&p->claims, &of[end], job->argument, !is_listened_on(p, &of[end]));
	if (job->kind != PEER_CONNECTION || !of[1].abstract_len)
		return 0;
	sock = peer_claim_for_listener(&p->claims, &of[1], job->argument,
				       peercred_plan_get_credentials(&plan, job->actor));
	return sock < 0 ? 0 : peercred_job_put_bound_socket(job, sock);
}

/* ---- the jobs ---- */

/* Only a live process has this image. A zombie, a thread or one of CRIU's helpers cannot act. */
static struct peer_actor actor_of(const struct planning *p, const struct sock *s)
{
	const struct peercred_restore_plan plan = plan_of(p);
	struct peer_actor actor = {.identity = s->identity};
	char image[32];

	actor.pid = peercred_plan_get_credentials(&plan, &actor)->pid;
	snprintf(image, sizeof(image), "ids-%d.img", actor.pid);
	actor.restored = faccessat(p->dir, image, F_OK, 0) == 0;
	return actor;
}

/* One of the two ends may be NULL, because it is closed. */
static int add_job(struct planning *p, enum peer_job_kind kind, struct sock *first, struct sock *second)
{
	const struct sock *s = first ?: second;
	struct peercred_restore_job job = {.kind = kind,
					   .inode = s->inode,
					   .argument = (int)field(s, kind == PEER_LISTENER ? UNIX_BACKLOG
											   : UNIX_TYPE),
					   .worker = getpid(),
					   .actor[0] = actor_of(p, s)};
	int err;

	if (kind == PEER_CONNECTION)
		job.actor[1] = actor_of(p, second ?: first);
	job.actor[1].is_forked = kind == PEER_CONNECTION && job.actor[0].restored && !job.actor[1].restored;
	if (s->names)
		job.names = (struct peer_names){s->inode, {s->names->of[!first], s->names->of[!!first]}};
	if (socketpair(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0, job.mailbox) < 0)
		return -errno;
	if ((err = prepare_names(p, &job)) < 0)
		return err;
	if (first)
		first->mark = PEER_MARK((int)p->jobs, 0);
	if (second)
		second->mark = PEER_MARK((int)p->jobs, 1);
	p->job = grow(p->job, &p->jobs_size, p->jobs * sizeof(job), sizeof(job));
	p->job[p->jobs++] = job;
	return 0;
}

static bool same_identity(const struct planning *p, const struct peer_actor *a, const struct peer_actor *b)
{
	const struct peercred_restore_plan plan = plan_of(p);

	return peercred_equals(peercred_plan_get_credentials(&plan, a),
			       peercred_plan_get_credentials(&plan, b));
}

static bool has_name(const struct sock *s)
{
	struct protobuf_reader name = protobuf_get_field(s->entry, UNIX_NAME).bytes;

	return name.at != name.end;
}

/* An unnamed client cannot be the accepted end. CRIU must not need the PID of the process that connects it. */
static bool needs_fork(const struct planning *p, const struct sock *client, const struct sock *accepted)
{
	return is_accepted(p, accepted) && rank(p, &accepted->names->of[1]) == UNNAMED &&
	       actor_of(p, client).restored && !criu_images_use_pid(p->dir, actor_of(p, accepted).pid);
}

/*
 * The second end is the accepted one, which inherits the listener's address. The worker's temporary processes act before
 * the restored ones exist, so they must not wait for one to listen.
 */
static int add_connection(struct planning *p, struct sock *a, struct sock *b)
{
	const struct peer_actor x = actor_of(p, a), y = actor_of(p, b);
	const bool keeps_roles = x.restored == y.restored || needs_fork(p, a, b) || needs_fork(p, b, a);
	const bool swap = keeps_roles ? is_accepted(p, a) : x.restored;

	if (field(a, UNIX_TYPE) == SOCK_DGRAM || (same_identity(p, &x, &y) && !needs_listener(p, a)))
		return add_job(p, PEER_PAIR, a, b);
	return add_job(p, PEER_CONNECTION, swap ? b : a, swap ? a : b);
}

static int add_half_closed(struct planning *p, struct sock *s)
{
	if (!needs_listener(p, s))
		return add_job(p, PEER_PAIR, s, nullptr);
	return is_accepted(p, s) ? add_job(p, PEER_CONNECTION, nullptr, s)
				 : add_job(p, PEER_CONNECTION, s, nullptr);
}

static int add_socket(struct planning *p, struct sock *s)
{
	struct sock *peer = find(p, field(s, UNIX_PEER));

	if (s->mark)
		return 0;
	if (is_listener(s))
		return add_job(p, PEER_LISTENER, s, nullptr);
	if (field(s, UNIX_PEER))
		return peer && peer != s && field(peer, UNIX_PEER) == s->inode ? add_connection(p, s, peer)
									       : 0;
	if (field(s, UNIX_TYPE) != SOCK_DGRAM)
		return field(s, UNIX_STATE) == TCP_ESTABLISHED ? add_half_closed(p, s) : 0;
	/* Only a connected socket has an identity. */
	if (s->identity != PEER_IDENTITY_NOBODY && !has_name(s) && !field(s, UNIX_SHUTDOWN))
		return add_job(p, PEER_CLOSED_PAIR, s, nullptr);
	return 0;
}

static int add_jobs(struct planning *p)
{
	int err = 0;

	raise_fd_limit(); /* each mailbox takes two fds */
	for (size_t i = 0; !err && i < p->n; i++)
		err = add_socket(p, &p->sock[i]);
	peer_claims_release(&p->claims);
	return err;
}

static int put_jobs(FILE *f, const void *planning)
{
	const struct planning *p = planning;

	return fwrite(p->job, sizeof(*p->job), p->jobs, f) == p->jobs ? 0 : -EIO;
}

/*
 * CRIU takes a marked socket for a stream. It binds a stream only if it is not established, and connects one
 * to a closed peer only if it is shut down. The preloaded library skips that shutdown().
 */
static void put_mark(void *planning, struct protobuf_reader all, struct protobuf_reader entry,
		     struct protobuf_writer *more)
{
	const struct planning *p = planning;
	const struct sock *s = find(p, protobuf_get_field(entry, UNIX_INODE).value);
	const struct peercred_restore_job *job = s && s->mark ? &p->job[PEER_MARK_JOB(s->mark)] : nullptr;

	if (!job)
		return;
	protobuf_put_varint_field(more, job->kind == PEER_LISTENER ? UNIX_BACKLOG : UNIX_TYPE,
				  (uint64_t)s->mark);
	criu_hooks_require(job->kind == PEER_LISTENER ? HOOK_LISTEN : HOOK_SOCKETPAIR);
	if (job->kind == PEER_PAIR && job->argument == SOCK_DGRAM)
		protobuf_put_varint_field(more, UNIX_STATE, TCP_CLOSE);
	if (job->kind == PEER_CLOSED_PAIR) {
		protobuf_put_varint_field(more, UNIX_STATE, TCP_ESTABLISHED);
		protobuf_put_varint_field(more, UNIX_SHUTDOWN, SHUTDOWN_BOTH);
		criu_hooks_require(HOOK_SHUTDOWN);
	}
}

/* ---- temporary processes ---- */

static int act_as(const struct peercred_restore_plan *plan, int actor, pid_t pid)
{
	const pid_t child = peercred_fork_as(pid, 0);

	if (child == 0)
		_exit(-peercred_plan_run_jobs_for_pid(plan, actor, pid, false));
	return peercred_await_child(child);
}

static bool needs_temporary(const struct peercred_restore_job *job, int actor)
{
	return peercred_job_needs_syscall_from_end(job, actor) && !job->actor[actor].restored &&
	       !job->actor[actor].is_forked;
}

/* One process handles all jobs of a PID, when the first of them is reached. */
static int act_for_absent(const struct peercred_restore_plan *plan, int actor)
{
	int err = 0;

	for (const struct peercred_restore_job *job = plan->job; !err && job < plan->job + plan->n; job++) {
		const struct peercred_restore_job *first = plan->job;
		pid_t pid = job->actor[actor].pid;

		if (!needs_temporary(job, actor))
			continue;
		while (!needs_temporary(first, actor) || first->actor[actor].pid != pid)
			first++;
		if (first == job)
			err = act_as(plan, actor, pid);
	}
	return err;
}

/* ---- all steps ---- */

static int prepare(struct planning *p, const char *images)
{
	struct peercred_restore_plan plan;
	size_t size = 0;
	int err = criu_image_read_whole_file(p->dir, PEERS_FILE, &p->identities, &size);

	/* The application has no such sockets, or an earlier release wrote the images. */
	if (err == -ENOENT || (!err && !size))
		return 0;
	err = err ?: read_sockets(p) ?: assign_identities(p, size) ?: assign_names(p) ?: add_jobs(p);
	if (err || !p->jobs)
		return err;
	plan = plan_of(p);
	err = act_for_absent(&plan, 0) ?: act_for_absent(&plan, 1);
	err = err ?: criu_image_replace_file(p->dir, PEER_PLAN_FILE, put_jobs, p);
	return err
		       ?: criu_files_img_append_fields(
				  images, &(struct criu_files_img_extra_fields){ENTRY_UNIX, put_mark, p});
}

/* The mailboxes stay open until the worker exits. */
int peercred_plan_build_from_images(const char *images, char error[CKPT_ERROR_MAX])
{
	_cleanup_(planning_free) struct planning p = {.dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC),
						      .tmpfs = -1};
	int err = p.dir < 0 ? -errno : prepare(&p, images);

	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot restore the peer credentials of the UNIX sockets: %s",
			 strerror(-err));
	return err;
}
