// SPDX-License-Identifier: GPL-2.0
/* The tracker's steps: pre-copy, the verdicts of the freeze, and the image. See workers.h. */
#include <errno.h>
#include <limits.h>
#include <search.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "ckpt/files/used.h"
#include "ckpt/fastpath/fastpath.h"
#include "ckpt/fastpath/image.h"
#include "ckpt/memory/source/sharing.h"
#include "ckpt/memory/source/tracker_int.h"
#include "ckpt/workers/source/draft.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/parallel.h"

#define HOST_PID_REQUEST _IOR(0xb7, 6, int) /* NS_GET_PID_FROM_PIDNS of Linux 6.11 */
#define READ_ATTEMPTS	 3
#define RECENT_MS	 5000

struct candidate {
	struct worker_description_draft draft; /* it begins with the key, its PID */
	enum { CANDIDATE_REJECTED, CANDIDATE_PRECOPIED, CANDIDATE_UNREADABLE, CANDIDATE_FROZEN } state;
	enum worker_obstacle obstacle;		     /* the last one that pre-copy has found */
	unsigned int round;			     /* the last one that has seen the process */
	unsigned int tracked_dumps, reconsidered_at; /* count the dumps that have found WORKER_TRACKED */
	const struct worker_parent_state *parent;    /* during a round and in the freeze */
	int64_t copied_at_ms;
};

static struct worker_migration_options terms;
static int pid_namespace = -1; /* -1 if the migration has no workers */
static void *by_pid;
static VECTOR(struct candidate *) candidates, frozen;
static unsigned int round_number;
static bool offers_have_ended;

void workers_init_migration_source(const struct worker_migration_options *agreed, pid_t init)
{
	const struct worker_readers *readers = worker_readers_load();
	char path[64];

	terms = *agreed;
	snprintf(path, sizeof(path), "/proc/%d/ns/pid", init);
	if (readers && worker_open_bpf_iterator_programs(readers) == 0)
		pid_namespace = open(path, O_RDONLY | O_CLOEXEC);
	terms.has_fastpath = terms.has_fastpath && fastpath_load_bpf_iterator() == 0;
}

static struct candidate *find_candidate(pid_t pid)
{
	struct candidate **found = tfind(&pid, &by_pid, tracker_compare_pids);

	return found ? *found : nullptr;
}

static struct candidate *get_candidate(pid_t pid)
{
	struct candidate *c = find_candidate(pid);

	if (c)
		return c;
	c = must(calloc(1, sizeof(*c)));
	c->draft.pid = pid;
	must(tsearch(c, &by_pid, tracker_compare_pids));
	vector_push(candidates, c);
	return c;
}

void workers_filter_out_of_pid_list(pid_t *pids)
{
	pid_t *to = pids;

	for (; *pids; pids++) {
		const struct candidate *c = find_candidate(*pids);

		if (!c || c->state != (offers_have_ended ? CANDIDATE_FROZEN : CANDIDATE_PRECOPIED))
			*to++ = *pids;
	}
	*to = 0;
}

uint64_t workers_private_page_bytes(void)
{
	return worker_pages_stored_bytes();
}

static size_t batch_size(void)
{
	return parallel_threads() * WORKERS_PER_THREAD;
}

/* ---- pre-copy ---- */

struct precopy {
	bool may_attach;
	bool (*interrupted)(int wait_ms);
};

static void compare_running(void *batch, size_t i)
{
	struct candidate *c = ((struct candidate **)batch)[i];
	const enum worker_obstacle obstacle = worker_describe_if_eligible(&c->draft, c->parent);

	if (!private_memory_is_tracked(c->draft.pid))
		c->obstacle = obstacle;
	if (obstacle)
		c->state = CANDIDATE_REJECTED;
	else
		c->state = worker_pages_compare(&c->draft, c->parent, false) ? CANDIDATE_PRECOPIED
									     : CANDIDATE_UNREADABLE;
}

/*
 * A running process can unmap a page while it is read, so only repeated failures show a guard page. A child that fails
 * for a moment keeps its pages in the store.
 */
static void send_running(struct candidate *c)
{
	for (int attempt = 1;; attempt++) {
		if (c->state == CANDIDATE_PRECOPIED && !worker_pages_send_to_store(&c->draft))
			c->state = CANDIDATE_UNREADABLE;
		if (c->state != CANDIDATE_UNREADABLE || attempt == READ_ATTEMPTS)
			break;
		compare_running(&c, 0);
	}
	if (private_memory_is_tracked(c->draft.pid))
		worker_pages_free_store_slots(&c->draft);
	c->copied_at_ms = monotonic_ms();
}

/*
 * The freeze compares all pages in any case, and a worker mostly writes the same ones again. The rounds that only fill
 * the time until the freeze of a migration therefore omit a worker that was copied recently.
 */
static bool is_due(const struct candidate *c, const struct precopy *precopy)
{
	return precopy->may_attach || memory_sender_is_one_way() || c->state != CANDIDATE_PRECOPIED ||
	       monotonic_ms() - c->copied_at_ms > RECENT_MS;
}

/*
 * In a shadow, the obstacle for which a child is tracked may have ended long ago. Each new examination sends the child's
 * memory again, so the intervals double.
 */
static void reconsider_tracked(struct candidate *c)
{
	if (c->tracked_dumps <= 2 * c->reconsidered_at + 1 ||
	    memory_anonymous_bytes(c->draft.pid) > WORKER_LARGE_BYTES)
		return;
	c->reconsidered_at = c->tracked_dumps;
	private_memory_forget_process(c->draft.pid);
}

static void precopy_family(void *arg, struct worker_parent_state *p, const pid_t *children)
{
	const struct precopy *precopy = arg;
	const size_t size = batch_size();
	bool has_workers = false;

	if (p->obstacle || !worker_read_anon_pagemap(&p->frames, p->pid, &p->state))
		return;
	while (*children && !precopy->interrupted(0) && !memory_sender_get_error(nullptr)) {
		struct candidate *batch[PARALLEL_THREADS_MAX * WORKERS_PER_THREAD];
		size_t n = 0;

		for (; *children && n < size; children++) {
			struct candidate *c = get_candidate(*children);

			if (precopy->may_attach)
				reconsider_tracked(c);
			c->round = round_number;
			c->parent = p;
			if (is_due(c, precopy))
				batch[n++] = c;
		}
		parallel_for(n, compare_running, batch);
		for (size_t i = 0; i < n && !precopy->interrupted(0); i++) {
			send_running(batch[i]);
			has_workers |= batch[i]->state == CANDIDATE_PRECOPIED;
		}
	}
	if (has_workers && precopy->may_attach)
		private_memory_track_fork_parent(p->pid);
}

static void forget_unseen(void)
{
	for (size_t i = candidates.n; i--;) {
		struct candidate *c = candidates.at[i];

		if (c->round == round_number)
			continue;
		candidates.at[i] = candidates.at[--candidates.n];
		tdelete(c, &by_pid, tracker_compare_pids);
		worker_pages_free_store_slots(&c->draft);
		worker_description_draft_free(&c->draft);
		free(c);
	}
}

void workers_precopy_private_pages(const pid_t *pids, bool may_attach, bool (*interrupted)(int wait_ms))
{
	if (pid_namespace < 0)
		return;
	round_number++;
	worker_for_each_candidate_parent(pids, &terms, precopy_family,
					 &(struct precopy){may_attach, interrupted});
	if (!interrupted(0))
		forget_unseen();
}

void workers_resend_sample(void)
{
	for (size_t i = WORKERS_SAMPLE_SHARE / 2; i < candidates.n; i += WORKERS_SAMPLE_SHARE)
		worker_pages_resend(&candidates.at[i]->draft);
}

/* ---- the verdicts ---- */

static struct worker_eligibility_verdicts verdicts;
static size_t answered; /* the verdicts on earlier families */
static struct worker_parent_state *offering;
static VECTOR(struct worker_parent_state *) parents; /* they stay allocated for their workers */

/* CRIU has not changed the parent's memory yet. */
static void begin_family(pid_t inner)
{
	offering = must(malloc(sizeof(*offering)));
	vector_push(parents, offering);
	worker_parent_state_read(offering, ioctl(pid_namespace, HOST_PID_REQUEST, inner), WORKER_IS_STOPPED,
				 &terms);
	if (!offering->obstacle &&
	    !worker_read_anon_pagemap(&offering->frames, offering->pid, &offering->state))
		offering->obstacle = WORKER_PARENT;
}

static enum worker_obstacle examine_stopped(struct candidate *c)
{
	const enum worker_obstacle obstacle = worker_describe_if_eligible(&c->draft, offering);

	c->tracked_dumps += obstacle == WORKER_TRACKED;
	/* The tracker follows a child because of an earlier obstacle, which is the reason to report. */
	if (obstacle == WORKER_TRACKED && c->obstacle > WORKER_EXITED)
		return c->obstacle;
	if (obstacle || c->obstacle == WORKER_SIBLINGS)
		return obstacle ?: WORKER_SIBLINGS;
	if (c->state == CANDIDATE_UNREADABLE)
		return WORKER_UNREADABLE;
	c->state = CANDIDATE_FROZEN;
	c->parent = offering;
	return WORKER_QUALIFIES;
}

static void decide_verdict(void *family, size_t i)
{
	struct worker_eligibility_verdict *v = (struct worker_eligibility_verdict *)family + i;

	v->obstacle = v->obstacle ?: examine_stopped(find_candidate(v->pid));
}

void workers_add_candidate_child(const struct worker_candidate_message *offer)
{
	const pid_t pid = ioctl(pid_namespace, HOST_PID_REQUEST, offer->pid);

	if (pid <= 0)
		return;
	if (!offering)
		begin_family(offer->parent);
	get_candidate(pid)->draft.record.thread = offer->thread;
	vector_push(verdicts.all, (struct worker_eligibility_verdict){pid, offer->pid, offer->obstacle});
}

void workers_tell_criu_pids_to_skip(int criu, const char *images)
{
	_free_ int32_t *answer = must(calloc(verdicts.all.n - answered + 1, sizeof(*answer)));
	size_t n = 0;
	int err;

	parallel_for(verdicts.all.n - answered, decide_verdict, verdicts.all.at + answered);
	err = worker_verdicts_save(&verdicts, images);
	if (err)
		memory_sender_set_error(err, "cannot write to the image directory: %s", strerror(-err));
	answer[n++] = OFFER_ANSWER_MARK;
	for (; answered < verdicts.all.n; answered++) {
		const struct worker_eligibility_verdict *v = &verdicts.all.at[answered];

		if (v->obstacle)
			continue;
		answer[n++] = v->inner;
		vector_push(frozen, find_candidate(v->pid));
	}
	if (send(criu, answer, n * sizeof(*answer), MSG_NOSIGNAL) < 0)
		memory_sender_set_error(-ECANCELED, "the dump was aborted");
	offering = nullptr;
}

void workers_stop_accepting_candidates(void)
{
	offers_have_ended = true;
}

void workers_end_dump(void)
{
	vector_each(c, frozen)
		(*c)->state = CANDIDATE_PRECOPIED;
	vector_each(p, parents) {
		worker_parent_state_free(*p);
		free(*p);
	}
	frozen.n = parents.n = verdicts.all.n = answered = 0;
	offering = nullptr;
	offers_have_ended = false;
	worker_file_table_clear();
}

/* ---- the image ---- */

void workers_add_page_store_to_memory_plan(struct memory_placement_plan *plan)
{
	if (frozen.n && worker_pages_get_store_area())
		memory_plan_add_entry(plan,
				      &(struct memory_placement_plan_entry){
					      .kind = PLAN_STORE, .area = worker_pages_get_store_area()->id});
}

/* Other processes could act on the worker until they were stopped themselves. Only their signals are acceptable.
 * The dump itself opens pidfds by now, and CRIU refuses a pidfd for a process that it does not see. */
static bool has_changed(const struct worker_task *was, const struct worker_process *now)
{
	return now->obstacle == WORKER_SIGNALS || now->obstacle == WORKER_STOPPED ||
	       now->obstacle == WORKER_SESSION || was->oom_score_adj != now->task.oom_score_adj ||
	       memcmp(was->limit, now->task.limit, sizeof(was->limit)) != 0;
}

static void complete_draft(void *batch, size_t i)
{
	struct candidate *c = ((struct candidate **)batch)[i];
	struct worker_description_draft *w = &c->draft;
	struct worker_process now;

	if (!worker_read_process_attributes(&now, w->pid) || has_changed(&w->record.task, &now) ||
	    !worker_pages_compare(w, c->parent, terms.verify)) {
		c->state = CANDIDATE_UNREADABLE;
		return;
	}
	w->record.task = now.task;
	w->record.flags |= terms.verify ? WORKER_VERIFIES : 0;
	w->record.mappings = (uint32_t)w->mappings.n;
	w->record.descriptors = (uint32_t)w->descriptors.n;
	w->record.entries = (uint32_t)w->entries.n;
	w->record.runs = (uint32_t)w->runs.n;
}

#define write_vector(to, v) ((v).n ? fwrite((v).at, sizeof(*(v).at), (v).n, to) : 0)

static void write_drafts(FILE *to, FILE *used)
{
	struct workers_image_header header = {.files = worker_file_table_count(),
					      .workers = (uint32_t)frozen.n};
	const size_t batch = batch_size();

	memcpy(header.magic, WORKERS_MAGIC, sizeof(header.magic));
	fwrite(&header, sizeof(header), 1, to);
	if (!worker_file_table_write(to, used, terms.data))
		memory_sender_set_error(-EAGAIN, "a file of a worker process was deleted during the dump");
	for (size_t i = 0; i < frozen.n && !memory_sender_get_error(nullptr); i++) {
		const struct worker_description_draft *w = &frozen.at[i]->draft;

		if (i % batch == 0)
			parallel_for(MIN(batch, frozen.n - i), complete_draft, frozen.at + i);
		if (frozen.at[i]->state != CANDIDATE_FROZEN || !worker_pages_send_to_store(w))
			memory_sender_set_error(
				-EAGAIN, "process %d changed or became unreadable during the dump", w->pid);
		fwrite(&w->record, sizeof(w->record), 1, to);
		write_vector(to, w->mappings);
		write_vector(to, w->descriptors);
		write_vector(to, w->entries);
		write_vector(to, w->runs);
	}
}

void workers_write_image(const char *images)
{
	_fclose_ FILE *used = nullptr;
	char path[PATH_MAX];
	FILE *to;

	if (!frozen.n)
		return;
	snprintf(path, sizeof(path), "%s/" USED_FILES_OF_WORKERS, images);
	used = fopen(path, "we");
	snprintf(path, sizeof(path), "%s/" WORKERS_IMAGE, images);
	to = used ? fopen(path, "wxe") : nullptr;
	if (to)
		write_drafts(to, used);
	if (!to || fflush(used) | ferror(used) | ferror(to) | (fclose(to) != 0))
		memory_sender_set_error(-ENOSPC, "cannot write %s: %s", path, strerror(errno));
}

uint64_t workers_unchanged_page_bytes(void)
{
	uint64_t pages = 0;

	vector_each(c, frozen)
		pages += (*c)->draft.stored.n - (*c)->draft.unsent.n;
	return pages * MEMORY_PAGE;
}

void workers_recheck_eligibility_after_dump(const char *images, const pid_t *others)
{
	_cleanup_(fastpath_image_close) struct fastpath_image exported = {0};

	if (!frozen.n)
		return;
	fastpath_image_open(&exported, images);
	worker_scan_fds_for_pid_references(others, WORKER_IS_STOPPED);
	vector_each(c, frozen) {
		const struct worker_description_draft *w = &(*c)->draft;

		if (worker_pid_is_referenced_by_fd(w->record.task.is.pid))
			memory_sender_set_error(
				-EAGAIN, "another process has just opened a file that names process %d",
				w->pid);
		vector_each(d, w->descriptors)
			if (d->origin == DESCRIPTOR_CONNECTION &&
			    fastpath_image_connection_of_fd(&exported, w->record.task.is.pid, (int)d->fd) ==
				    FASTPATH_VISIBLE)
				memory_sender_set_error(
					-EAGAIN,
					"a connection of process %d changed its state during the dump",
					w->pid);
	}
}
