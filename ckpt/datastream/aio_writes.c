// SPDX-License-Identifier: GPL-2.0
/*
 * Holds back the reports of Linux AIO writes until their content is in the file. That is known once io_submit()
 * has returned and its process has then had no request in flight.
 */
#include "ckpt/datastream/sender.h"
#include "userland/lib/bpf/inspect/file_writes.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

#define HELD_MAX (1U << 21) /* writes; they take 80 MB */

static uint64_t write_bytes(const struct file_write *w)
{
	return w->to == FILE_WRITE_END ? 0 : w->to - w->from;
}

void file_write_list_add(struct file_write_event_list *all, const struct file_write *w)
{
	all->write = grow(all->write, &all->size, all->n * sizeof(*w), sizeof(*w));
	all->write[all->n++] = *w;
	all->bytes += write_bytes(w);
}

/* The list stays 0-terminated. */
static void note_submitter(struct pending_aio_writes *aio, pid_t pid)
{
	for (size_t i = aio->submitters; i--;)
		if (aio->submitter[i] == pid)
			return;
	aio->submitter =
		grow(aio->submitter, &aio->submitter_size, aio->submitters * sizeof(pid), 2 * sizeof(pid));
	aio->submitter[aio->submitters++] = pid;
	aio->submitter[aio->submitters] = 0;
}

/* A `submitter` of 0 stands for all threads. */
static void end_submission(struct pending_aio_writes *aio, uint32_t submitter)
{
	struct file_write_event_list *calls = &aio->submitting;
	size_t kept = 0;

	for (size_t i = 0; i < calls->n; i++) {
		const struct file_write *w = &calls->write[i];

		if (submitter && w->submitter != submitter) {
			calls->write[kept++] = *w;
			continue;
		}
		note_submitter(aio, (pid_t)w->process);
		if (aio->in_flight.n < HELD_MAX)
			file_write_list_add(&aio->in_flight, w);
		else
			aio->incomplete = true;
	}
	calls->n = kept;
}

void aio_writes_track_pending_write(struct data_stream_sender *s, const struct file_write *w)
{
	if (w->kind == FILE_WRITE_SUBMITTED)
		end_submission(&s->aio, w->submitter);
	else
		file_write_list_add(&s->aio.submitting, w);
}

/* A submitter that is exiting is no longer listed among the application's processes. */
static bool have_completed(const struct data_stream_sender *s, enum aio_patience patience)
{
	_free_ pid_t *all = s->aio.incomplete ? s->source.pids() : nullptr;

	return s->source.settle_aio(s->aio.submitters ? s->aio.submitter : nullptr, patience) &&
	       s->source.settle_aio(all, patience) && !file_writes_sees_io_destroy(s->tracer);
}

/* The dump waits for all requests before it announces the freeze. */
void aio_writes_record_completed_as_changes(struct data_stream_sender *s, enum aio_patience patience)
{
	const bool is_frozen = s->pass >= DATA_PASS_FROZEN;
	struct pending_aio_writes *aio = &s->aio;

	if (is_frozen)
		end_submission(aio, 0);
	if ((!aio->in_flight.n && !aio->incomplete) || (!is_frozen && !have_completed(s, patience)))
		return;
	for (size_t i = 0; i < aio->in_flight.n; i++)
		file_changes_record_write(s, &aio->in_flight.write[i]);
	if (aio->incomplete)
		file_changes_queue_all_for_compare(s);
	aio->in_flight.n = aio->in_flight.bytes = aio->submitters = 0;
	aio->incomplete = false;
}

void aio_writes_free(struct data_stream_sender *s)
{
	free(s->aio.submitting.write);
	free(s->aio.in_flight.write);
	free(s->aio.submitter);
}
