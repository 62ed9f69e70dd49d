// SPDX-License-Identifier: GPL-2.0
/*
 * Handling of disk, log and startup failures. There are five cases:
 *
 * - The disk is not writable at startup (full, read-only, I/O errors). Wait and retry, and
 *   report it in `netctl status`. No state is discarded.
 * - The same happens at run time. netd restarts and then waits as above.
 * - The log is damaged or lacks acknowledged entries. It is never used again. The node takes
 *   a new Raft ID, like a reinstalled machine, and asks the members in STATE_DIR/peers to
 *   readmit it; they remove the old ID. The old log stays in STATE_DIR/raft.damaged until
 *   the node has rejoined.
 * - Other nodes lost entries, and their history contradicts what this node has committed.
 *   The node stops its applications and stays out of the cluster, even after a restart.
 *   An administrator must decide which history to keep.
 * - The address that other nodes use for this node is not configured on this machine. Wait and retry.
 */
#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/netd/membership/member_int.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/lib/proto/messages/cluster.h"
#include "userland/netd/membership/state/member_erase.h"

#define RETRY_MS      3000
#define FAST_RETRY_MS 200
#define STABLE_MS     5000 /* reset the failure time after the log has worked for this long */
#define STALLED_MS    2000
#define ASK_MS	      1000
#define REMIND_MS     30000
#define FORGOT_MS     3000 /* longer than a rejected AppendEntries can be in flight */
#define TELL_MS	      500

#define REMEDY_CHECK_VOTERS \
	"check `netctl status` and the disks on the other voters; the cluster resumes automatically"

struct member_disk {
	enum member_trouble trouble; /* changed only by set_trouble() and clear_trouble() */
	char failure[512], remedy[160];
	uint64_t next_ms;	     /* TROUBLE_WAITS, TROUBLE_BROKEN: when to restart the engine or netd */
	uint64_t first_ms;	     /* time of the first log failure; 0: the log works */
	uint64_t failed_ms;	     /* time of the last failure, or of netd's start */
	uint64_t writes, written_ms; /* completed disk writes, and when that count last changed */
	uint64_t commit, commit_ms;  /* leader: the stuck commit index, and since when it is stuck */
	/* Recovery from a damaged log. */
	bool rejoining; /* this node is asking to be readmitted with an empty log */
	bool asking;	/* a request is in flight */
	struct retry ask, remind;
	size_t next;				 /* index of the next member to ask */
	uint64_t forgot, forgot_term, forgot_ms; /* entry that the leader says this node acknowledged */
	/* leader: rate limit for reporting lost entries to a follower */
	struct retry tell_forgot;
};

/* ---- retry timing ---- */

/*
 * The first retry is immediate. The node's applications are terminated if its lease expires, so retry
 * quickly while the lease may still be valid, and slowly afterwards.
 */
static uint64_t next_try_ms(struct member *m)
{
	struct member_disk *d = m->disk;
	uint64_t now = member_now_ms();

	d->failed_ms = now;
	if (d->first_ms)
		return now + (now - d->first_ms < member_lease_duration_ms(m) ? FAST_RETRY_MS : RETRY_MS);
	d->first_ms = now;
	return now;
}

uint64_t member_raft_log_failing_since_ms(const struct member *m)
{
	return m->disk->first_ms;
}

/* ---- error reporting ---- */

static void __attribute__((format(printf, 4, 5))) set_trouble(struct member *m, enum member_trouble trouble,
							      const char *remedy, const char *fmt, ...)
{
	struct member_disk *d = m->disk;
	char text[sizeof(d->failure)];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (trouble == d->trouble && !strcmp(text, d->failure))
		return; /* already logged */
	assert(member_trouble_may(d->trouble, trouble));
	d->trouble = trouble;
	strcpy(d->failure, text);
	snprintf(d->remedy, sizeof(d->remedy), "%s", remedy);
	log_err("%s; %s", d->failure, d->remedy);
}

static void clear_trouble(struct member *m, enum member_trouble trouble, const char *notice)
{
	if (m->disk->trouble != trouble)
		return;
	m->disk->trouble = TROUBLE_NONE;
	if (notice)
		log_notice("%s", notice);
}

const char *member_disk_describe_failure(const struct member *m, const char **remedy)
{
	*remedy = m->disk->remedy;
	return m->disk->trouble == TROUBLE_NONE ? nullptr : m->disk->failure;
}

/* ---- rejoining with a new Raft ID ---- */

static void rejoin(struct member *m)
{
	int r;

	m->disk->rejoining = true;
	/* End the incarnation that ran with the old log. */
	member_own_node_fence(m);
	member_raft_log_rename_as_damaged(m);
	r = member_raft_prepare_log_dir(m, true);
	if (!r && !strcmp(m->id.transport, "tipc"))
		transport_tipc_format_address((uint32_t)(m->id.raft_id & 0x7fffffff), m->id.address);
	if (!r)
		r = member_identity_save(m);
	if (!r)
		r = member_consensus_start(m, false);
	if (r < 0 && member_disk_on_consensus_start_failure(m, r) < 0)
		log_err("cannot start with an empty Raft log: %s", strerror(-r));
}

static void on_readmit_reply(void *arg, int status, json_t *reply, int fd)
{
	const char *error = field_string(reply, "error");
	struct member *m = arg;

	if (fd >= 0)
		close(fd);
	m->disk->asking = false;
	if (status && m->disk->rejoining &&
	    retry_step(&m->disk->remind, REMIND_MS, member_now_ms()) == RETRY_TRY)
		log_warn("the cluster has not readmitted this node yet: %s",
			 error ? error : strerror(-status));
}

static void request_readmission(struct member *m, uint64_t now)
{
	struct secure_connect_params c = {.done = on_readmit_reply, .arg = m};
	char text[2 * sizeof(struct node_info) + 1];
	struct node_info info;

	if (m->disk->asking || !member_known_addresses_get_nth(m, 0) ||
	    retry_step(&m->disk->ask, ASK_MS, now) != RETRY_TRY)
		return;
	c.address = member_known_addresses_get_nth(m, m->disk->next++);
	member_fill_own_node_info(m, &info);
	member_encode_hex(&info, sizeof(info), text);
	c.hello = member_make_hello(m, "join");
	json_object_set_new(c.hello, "info", json_string(text));
	m->disk->asking = secure_connect(m->secure, &c);
	json_decref(c.hello);
}

static void rejoin_tick(struct member *m, uint64_t now)
{
	if (member_has_caught_up(m)) {
		m->disk->rejoining = false;
		member_raft_log_delete_damaged(m);
		clear_trouble(m, TROUBLE_DAMAGED, nullptr);
		log_notice("readmitted to the cluster with a complete log");
	} else if (member_consensus_is_running(m) && !member_own_node_info(m)) {
		request_readmission(m, now);
	}
}

/* ---- failures ---- */

static bool can_wait(int r)
{
	return r == -ENOSPC || r == -EDQUOT || r == -EROFS || r == -EIO || r == -EACCES || r == -EPERM;
}

/* The address is not configured yet, or this machine is a clone. */
static void report_missing_address(struct member *m)
{
	set_trouble(m, TROUBLE_WAITS,
		    "configure the address and netd retries automatically; if this machine is a clone, "
		    "run `netctl leave` here, then `netctl join`",
		    "this machine does not have the address %s, with which it joined as node %s", m->id.tcp,
		    m->id.name);
}

/* Returns the remedy for libraft's error `text` if the kernel has run out of AIO contexts, else `disk`. */
static const char *remedy_for(const char *text, const char *disk)
{
	bool requests = strstr(text, "io_setup") || strstr(text, "AIO events");

	return requests ? "raise fs.aio-max-nr (see `netctl check`); netd retries automatically" : disk;
}

static void schedule_retry(struct member *m, int r)
{
	const char *text = m->raft ? kddm_raft_failure(m->raft) : nullptr;

	text = text ?: strerror(-r);
	m->disk->next_ms = next_try_ms(m);
	if (r == -EADDRNOTAVAIL)
		report_missing_address(m);
	else
		set_trouble(m, TROUBLE_WAITS,
			    remedy_for(text,
				       "free space in /var/lib/netssi or make it writable; netd retries "
				       "automatically"),
			    "the replicated log cannot be written: %s", text);
}

static void on_halted(struct member *m)
{
	if (member_is_stopping(m))
		return;
	if (m->disk->trouble == TROUBLE_DAMAGED && member_known_addresses_get_nth(m, 0))
		rejoin(m);
}

static int damaged(struct member *m, const char *why)
{
	member_known_addresses_load(m);
	if (member_known_addresses_get_nth(m, 0))
		set_trouble(
			m, TROUBLE_DAMAGED,
			"wait until the other nodes have declared its old incarnation dead; see `netctl "
			"status` there",
			"the log of this node is damaged (%s); the node is asking to be readmitted with an "
			"empty log",
			why);
	else
		set_trouble(m, TROUBLE_DAMAGED,
			    "run `netctl leave` and create a new cluster; the cluster state is lost",
			    "the log of this node is damaged (%s) and no other node is known to have a copy",
			    why);
	member_consensus_stop(m, on_halted);
	return 0;
}

/* ---- diverged history ---- */

static void report_diverged(struct member *m)
{
	set_trouble(m, TROUBLE_DIVERGED,
		    "most voters lost acknowledged entries, check their disks; to discard what only this "
		    "node has, run `netctl leave` here, then `netctl join`",
		    "the log of this node has diverged from the cluster's: %s", m->id.diverged);
}

static void halt_diverged(struct member *m)
{
	snprintf(m->id.diverged, sizeof(m->id.diverged), "%s", kddm_raft_failure(m->raft));
	report_diverged(m);
	if (member_identity_save(m) < 0)
		log_err("cannot write to %s: the divergence will be forgotten when netd restarts",
			m->state_dir);
	member_own_node_fence(m);
	member_consensus_stop(m, nullptr);
}

/* ---- startup ---- */

int member_disk_on_consensus_start_failure(struct member *m, int r)
{
	bool wait = can_wait(r) || r == -EADDRNOTAVAIL;

	if (m->raft && kddm_raft_damaged(m->raft))
		return damaged(m, kddm_raft_failure(m->raft));
	if (!wait)
		return r;
	schedule_retry(m, r);
	member_consensus_stop(m, on_halted);
	return 0;
}

int member_consensus_start_from_disk(struct member *m)
{
	int r;

	member_consensus_mark_as_cluster_member(m);
	if (m->id.diverged[0]) {
		report_diverged(m);
		return 0;
	}
	r = member_raft_prepare_log_dir(m, false);
	if (r == -ENODATA || r == -EILSEQ)
		return damaged(m, "it is missing, or its metadata files are truncated");
	if (!r)
		r = member_consensus_start(m, false);
	if (r < 0)
		return member_disk_on_consensus_start_failure(m, r);
	/* If netd was killed while joining, the log is empty or does not list this node yet. */
	m->disk->rejoining = kddm_raft_role(m->raft, m->id.raft_id) < 0;
	return 0;
}

/* ---- stalled writes ---- */

static bool others_vote(struct member *m)
{
	const struct raft_configuration *conf = kddm_raft_members(m->raft);
	unsigned int n = 0;

	for (unsigned int i = 0; i < conf->n; i++)
		n += conf->servers[i].role == RAFT_VOTER;
	return n > 1;
}

/*
 * libraft waits for disk space without reporting it. Detect the stall and hand over leadership, so that the
 * cluster continues without this node.
 */
static void check_write_stall(struct member *m, uint64_t now)
{
	uint64_t done;
	bool running = member_consensus_is_running(m) && m->raft,
	     waiting = running && kddm_raft_writes(m->raft, &done);

	/*
	 * With another leader there may be no pending writes, which does not mean that the disk has space
	 * again.
	 */
	if (running && !waiting && m->disk->trouble == TROUBLE_STALLED && member_disk_is_full(m))
		return;
	if (!waiting || done + 1 != m->disk->writes) {
		m->disk->writes = waiting ? done + 1 : 0;
		m->disk->written_ms = now;
		clear_trouble(m, TROUBLE_STALLED, "the disk accepts log writes again");
		return;
	}
	if (m->disk->trouble == TROUBLE_STALLED)
		kddm_raft_barrier(m->raft); /* test whether the disk has space again */
	if (m->disk->trouble != TROUBLE_NONE || now - m->disk->written_ms < STALLED_MS)
		return;
	if (!member_disk_is_full(m) && kddm_raft_refused(m->raft)) {
		set_trouble(m, TROUBLE_STALLED, REMEDY_CHECK_VOTERS,
			    "the cluster state cannot be changed: most voters have no disk space for the "
			    "replicated log");
		return;
	}
	set_trouble(m, TROUBLE_STALLED, "free space in /var/lib/netssi; netd resumes automatically",
		    "writes to the replicated log have been stalled for %d s%s", STALLED_MS / 1000,
		    member_disk_is_full(m) ? ": the disk is full" : "");
	if (member_is_leader(m) && others_vote(m))
		member_start_leadership_transfer(m);
}

/*
 * Detect that this node is the leader and holds a lease, but too few voters store its entries to commit
 * them.
 */
static void check_commit_stall(struct member *m, uint64_t now)
{
	uint64_t commit = member_consensus_is_running(m) && m->raft && member_is_leader(m)
				  ? kddm_raft_commit_index(m->raft)
				  : 0;
	bool waiting = commit && commit < kddm_raft_last_index(m->raft) && member_holds_lease(m);

	if (!waiting || commit != m->disk->commit) {
		m->disk->commit = waiting ? commit : 0;
		m->disk->commit_ms = now;
		clear_trouble(m, TROUBLE_UNCOMMITTED,
			      "a majority of the voters is storing log entries again");
		return;
	}
	if (m->disk->trouble != TROUBLE_NONE || now - m->disk->commit_ms < STALLED_MS)
		return;
	set_trouble(m, TROUBLE_UNCOMMITTED, REMEDY_CHECK_VOTERS,
		    "the cluster state cannot be changed: most voters have not stored log entries for %d s",
		    STALLED_MS / 1000);
}

/* ---- acknowledged entries lost by the disk ---- */

static void on_forgot_reply(void *arg, int status, json_t *answer)
{
}

/*
 * Leader: tell a follower that it lost acknowledged entries. The follower's mark file (kddm_mark.h) is
 * written immediately but synced slightly later. If a power failure in between also truncates the log, the
 * follower cannot detect the loss, and the leader would wait for those entries forever.
 */
void member_disk_notify_node_of_lost_entries(struct member *m, uint64_t raft_id, uint64_t stored)
{
	const struct node_info *info = nodes_find_by_raft_id(m->nodes, raft_id);
	json_t *request;

	if (!info || retry_step(&m->disk->tell_forgot, TELL_MS, member_now_ms()) != RETRY_TRY)
		return;
	request = ENCODE(lost_entries_request, .raft_id = raft_id, .stored = stored,
			 .term = kddm_raft_term(m->raft));
	peer_call(m->peers, info->number, member_forgot_call.name, request, ASK_MS, on_forgot_reply, m);
	json_decref(request);
}

static void handle_forgot(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct lost_entries_request lost = DECODE(lost_entries_request, request);
	struct member *m = arg;

	(void)from; /* node numbers are unknown until the log has been applied */
	if (m->raft && lost.raft_id == m->id.raft_id && lost.term == kddm_raft_term(m->raft) &&
	    (lost.stored != m->disk->forgot || lost.term != m->disk->forgot_term)) {
		m->disk->forgot = lost.stored;
		m->disk->forgot_term = lost.term;
		m->disk->forgot_ms = member_now_ms();
	}
	peer_call_send_reply(call, json_object());
}

void member_disk_monitor_init(struct member *m)
{
	m->disk = must(calloc(1, sizeof(*m->disk)));
	m->disk->first_ms = m->params.log_failed_ms;
	m->disk->failed_ms = member_now_ms();
	peer_register_call_handler(m->peers, member_forgot_call.name, handle_forgot, m);
}

/*
 * Within one term, the log must contain every entry acknowledged to that term's leader. A later leader may
 * legitimately truncate it.
 */
static bool check_lost_entries(struct member *m, uint64_t now)
{
	uint64_t last = member_consensus_is_running(m) && m->raft ? kddm_raft_last_index(m->raft)
								  : UINT64_MAX;
	char why[120];

	if (!m->disk->forgot || last >= m->disk->forgot || kddm_raft_term(m->raft) != m->disk->forgot_term) {
		m->disk->forgot = 0;
		return false;
	}
	if (now - m->disk->forgot_ms < FORGOT_MS)
		return false;
	snprintf(why, sizeof(why), "entries up to %llu were acknowledged, but the log ends at %llu",
		 (unsigned long long)m->disk->forgot, (unsigned long long)last);
	m->disk->forgot = 0;
	damaged(m, why);
	return true;
}

/* ---- periodic work ---- */

static void retry_start(struct member *m)
{
	int r;

	m->disk->next_ms = next_try_ms(m);
	r = member_consensus_start_from_disk(m);
	if (r < 0) { /* a different error, for example the port is in use */
		set_trouble(m, TROUBLE_WAITS, "see netd's log; netd retries automatically",
			    "this node cannot participate in the cluster: %s", strerror(-r));
		member_consensus_stop(m, nullptr);
	} else if (member_consensus_is_running(m)) {
		clear_trouble(m, TROUBLE_WAITS, nullptr);
	}
}

/*
 * A log write failed. Stop the engine before libraft retries on its own. A restart within the lease time is
 * invisible to other nodes.
 */
static void halt_broken(struct member *m, uint64_t now)
{
	const char *text = kddm_raft_failure(m->raft);

	if (kddm_raft_damaged(m->raft)) {
		damaged(m, text);
		return;
	}
	set_trouble(
		m, TROUBLE_BROKEN,
		remedy_for(text,
			   "netd is restarting; if this recurs, check the disk that holds /var/lib/netssi"),
		"the replicated log cannot be written: %s", text);
	m->disk->next_ms = next_try_ms(m);
	if (m->disk->next_ms >= now + FAST_RETRY_MS)
		member_consensus_stop(m, nullptr);
}

void member_disk_on_cluster_left(struct member *m)
{
	*m->disk = (struct member_disk){.failed_ms = member_now_ms()};
}

bool member_is_rejoining_with_empty_log(const struct member *m)
{
	return m->disk->rejoining;
}

void member_erase_old_values(struct member *m)
{
	if (m->raft)
		kddm_raft_erase_old_values(m->raft);
}

void member_disk_monitor_tick(struct member *m)
{
	uint64_t now = member_now_ms();
	const char *text;

	if (member_consensus_is_running(m) && now - m->disk->failed_ms >= STABLE_MS)
		m->disk->first_ms = 0;
	if (member_is_stopping(m) || !member_belongs_to_cluster(m) || m->id.diverged[0])
		return;
	if (member_consensus_is_running(m) && m->raft && kddm_raft_diverged(m->raft)) {
		halt_diverged(m);
		return;
	}
	if (m->disk->rejoining)
		rejoin_tick(m, now);
	if (member_consensus_is_running(m) && m->raft && kddm_raft_broken(m->raft))
		halt_broken(m, now);
	if (check_lost_entries(m, now))
		return;
	check_write_stall(m, now);
	check_commit_stall(m, now);
	if (m->disk->trouble == TROUBLE_WAITS && now >= m->disk->next_ms && !m->secure)
		retry_start(m);
	text = member_consensus_is_running(m) && m->raft ? kddm_raft_failure(m->raft) : nullptr;
	if (text && m->disk->trouble == TROUBLE_NONE) {
		set_trouble(m, TROUBLE_BROKEN,
			    "netd is restarting; if this recurs, check the disk that holds /var/lib/netssi",
			    "the replicated log has failed: %s", text);
		m->disk->next_ms = next_try_ms(m);
	}
	/* Read the clock again: next_ms may just have been set to a time after `now`. */
	if (m->disk->trouble == TROUBLE_BROKEN && member_now_ms() >= m->disk->next_ms &&
	    m->params.events->restart)
		m->params.events->restart(m->params.arg);
}
