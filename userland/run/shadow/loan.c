// SPDX-License-Identifier: GPL-2.0
#include "userland/run/shadow/loan.h"

#include <string.h>

#include "ckpt/files/round_files.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/run/migrate/migrate_int.h"
#include "userland/run/shadow/observe.h"
#include "userland/run/shadow/outbox.h"
#include "userland/run/shadow/rounds.h"

#define PATIENCE_MS \
	3000 /* with an obstacle; this exceeds the pause of the rounds after an aborted migration */
#define RECENT_MS  1000 /* a round that was confirmed later has left too many changes behind */
#define ROUNDS_MAX 3

enum loan_state { LOAN_NONE, LOAN_WANTED, LOAN_GRANTED, LOAN_SENDS, LOAN_DELIVERED };

static struct loan {
	enum loan_state state;
	struct supervisor_request rq;
	json_t *program; /* as in the request */
	int64_t asked_ms;
	unsigned int rounds;
	uint64_t bytes;
} loan;

bool loan_is_wanted(void)
{
	return loan.state == LOAN_WANTED;
}

bool loan_is_granted(void)
{
	return loan.state >= LOAN_GRANTED;
}

/* A thaw ends the request `send`, and then becomes the current request. */
static bool answers_send(void)
{
	return loan.state == LOAN_SENDS && migration.phase == SOURCE_SENDS;
}

void loan_end(const char *why)
{
	const bool was_sending = answers_send();
	const struct loan was = loan;

	loan = (struct loan){0};
	json_decref(was.program);
	migration.sender = nullptr;
	if (was.state == LOAN_WANTED)
		supervisor_error(was.rq, MIGRATE_UNHARMED, "%s", why);
	else if (was_sending)
		migrate_answer_error(MIGRATE_UNHARMED, why);
}

void loan_withdraw(void)
{
	if (loan_is_wanted())
		loan_end("the operation was aborted");
}

void loan_requester_gone(unsigned int conn)
{
	if (loan.rq.conn != conn)
		return;
	if (loan.state == LOAN_GRANTED && run.state == RUN_RUNNING)
		migrate_memory_stop(); /* that ends the epoch */
	loan_withdraw();
}

static void send_dump(void)
{
	int err;

	if (!observe_hints_fit(&rounds_epoch()->hints)) {
		migrate_answer_error(MIGRATE_UNHARMED,
				     "the application uses PIDs for which the shadow was not prepared");
		return;
	}
	loan.state = LOAN_SENDS;
	err = round_files_save(migration.dir, loan.program, nullptr) ?: outbox_hand_over();
	if (err)
		loan_end(strerror(-err));
}

/* The CRIU that waits on the shadow's node has its pipes already. */
static const char *find_mismatch(const struct recv_request *epoch)
{
	json_auto_t *pipes = migrate_pipes_json(false);

	if (!epoch->plan.memory_stream)
		return "the shadow does not track the application's memory";
	return json_equal(pipes, epoch->hints.pipes)
		       ? nullptr
		       : "the application uses the pipes of its caller directly";
}

static void grant(void)
{
	const char *mismatch = find_mismatch(rounds_epoch());
	json_auto_t *plan = nullptr;

	if (mismatch) {
		loan_end(mismatch);
		return;
	}
	plan = ENCODE(plan_request, .plan = rounds_epoch()->plan);
	loan.state = LOAN_GRANTED;
	migration.sender = send_dump;
	outbox_hurry();
	supervisor_ok(loan.rq, ENCODE(shadow_loan, .plan = plan, .bytes = loan.bytes));
}

void loan_on_confirmed(uint64_t bytes)
{
	if (answers_send()) {
		loan.state = LOAN_DELIVERED;
		migrate_answer_ok(ENCODE(bytes_reply, .bytes = bytes));
	}
	if (!loan_is_wanted())
		return;
	loan.bytes += bytes;
	if (++loan.rounds == ROUNDS_MAX || boottime_ms() - migration.frozen_ns / 1000000 < RECENT_MS)
		grant();
}

void loan_on_obstacle(const char *why)
{
	if (loan_is_wanted() && loop_now_ms() - loan.asked_ms > PATIENCE_MS)
		loan_end(why);
}

/* The inbox closes the stream when it has the dump. Ending the tracking then would lengthen the freeze. */
bool loan_on_broken(const char *why)
{
	if (loan_is_wanted())
		loan_end(why);
	return loan.state == LOAN_GRANTED || loan.state == LOAN_SENDS;
}

void op_shadow_lend(struct supervisor_request rq, const struct loan_request *args, int fd)
{
	_close_ int stream = fd;

	if (stream < 0 || loan.state != LOAN_NONE || !rounds_use_stream(args->id, take_fd(stream))) {
		supervisor_error(rq, MIGRATE_UNHARMED, "the shadow no longer gets rounds");
		return;
	}
	loan = (struct loan){.state = LOAN_WANTED,
			     .rq = rq,
			     .program = json_incref(args->program) ?: json_object(),
			     .asked_ms = loop_now_ms()};
}
