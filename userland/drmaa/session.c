// SPDX-License-Identifier: GPL-2.0
/*
 * The session and its jobs. One lock protects them. Waiting polls the child processes, because a library must
 * not handle SIGCHLD, and a pidfd for each job would exhaust the caller's file descriptors.
 */
#include "drmaa_int.h"

#include <errno.h>
#include <pthread.h>
#include <search.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/wait.h>

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/json/json_fields.h"

#define POLL_US	      50000
#define POLL_JOB_US   100 /* added for each job that a wait for any job polls */
#define CONTROL_TRIES 600 /* one per POLL_US, while the job is being started or migrated */
#define NAME_CHARS    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define ID_SIZE	      64
#define JOB_LOST      125 /* the exit status of ssi-run if it or the job's node has failed */

enum job_state {
	JOB_HELD,
	JOB_SUBMITTED,
	JOB_CANCELLED, /* terminated while it waited; its ssi-run has not exited yet */
	JOB_ENDED,
	JOB_REAPED, /* the caller has taken the status of the child, or ignores SIGCHLD */
};

struct job {
	char id[ID_SIZE]; /* comes first, because it is the key of `by_id` */
	struct job *next, *previous;
	enum job_state state;
	json_t *attributes;
	int index, stat;
	pid_t pid;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct job *jobs;
static void *by_id; /* a search tree of `jobs` */
static size_t n_jobs;
static bool active;

static void unlock(int *unused)
{
	pthread_mutex_unlock(&lock);
}

/* Holds the lock until the end of the scope. */
#define LOCKED _cleanup_(unlock) int locked = pthread_mutex_lock(&lock)

static void pause_unlocked(size_t polled)
{
	pthread_mutex_unlock(&lock);
	usleep((useconds_t)(POLL_US + polled * POLL_JOB_US));
	pthread_mutex_lock(&lock);
}

static int check_session(const void *argument, struct diagnosis d)
{
	if (!active)
		return fail(d, DRMAA_ERRNO_NO_ACTIVE_SESSION, "no session is active; call drmaa_init()");
	return argument ? 0 : fail_null(d);
}

static struct job *find(const char *id)
{
	struct job **found = tfind(id, &by_id, compare_texts);

	return found ? *found : nullptr;
}

static int fail_unknown(const char *id, struct diagnosis d)
{
	return fail(d, DRMAA_ERRNO_INVALID_JOB, "%s: no such job", id);
}

static void dispose(struct job *j)
{
	*(j->previous ? &j->previous->next : &jobs) = j->next;
	if (j->next)
		j->next->previous = j->previous;
	tdelete(j, &by_id, compare_texts);
	n_jobs--;
	json_decref(j->attributes);
	free(j);
}

static bool has_ended(struct job *j)
{
	pid_t pid = j->state == JOB_SUBMITTED || j->state == JOB_CANCELLED
			    ? waitpid(j->pid, &j->stat, WNOHANG)
			    : 0;

	if (pid > 0 && j->state == JOB_CANCELLED)
		j->stat = ABORTED;
	if (pid)
		j->state = pid > 0 ? JOB_ENDED : JOB_REAPED;
	return j->state >= JOB_ENDED;
}

/* ---- netd ---- */

/* Steals `args`. Returns `refused` if netd replies with an error. *result, if wanted, is a new reference. */
static int ask_netd(const char *cmd, json_t *args, json_t **result, int refused, struct diagnosis d)
{
	json_t *answer = nullptr;
	int err = netdclient_call(cmd, args, nullptr, nullptr, &answer);

	if (err < 0)
		err = fail(d, DRMAA_ERRNO_DRM_COMMUNICATION_FAILURE,
			   "cannot reach netd: %s; see: systemctl status netd", strerror(-err));
	else if (json_object_get(answer, "error"))
		err = fail(d, refused, "%s; %s", field_text(answer, "error"), field_text(answer, "remedy"));
	else if (result)
		*result = json_incref(json_object_get(answer, "result"));
	json_decref(args);
	json_decref(answer);
	return err;
}

static int listed_state(const char *state)
{
	if (!strcmp(state, "waiting") || !strcmp(state, "starting"))
		return DRMAA_PS_QUEUED_ACTIVE;
	return strcmp(state, "frozen") ? DRMAA_PS_RUNNING : DRMAA_PS_USER_SUSPENDED;
}

/* Also knows the unfinished jobs of other sessions. */
static int get_state(const char *id, int *state, struct diagnosis d)
{
	struct job *j = find(id);
	json_t *list = nullptr, *entry;
	size_t i;
	int err;

	if (j && (has_ended(j) || j->state == JOB_HELD)) {
		*state = j->state == JOB_HELD	  ? DRMAA_PS_USER_ON_HOLD
			 : j->state == JOB_REAPED ? DRMAA_PS_UNDETERMINED
			 : j->stat != ABORTED && WIFEXITED(j->stat) && WEXITSTATUS(j->stat) != JOB_LOST
				 ? DRMAA_PS_DONE
				 : DRMAA_PS_FAILED;
		return 0;
	}
	*state = j ? DRMAA_PS_RUNNING
		   : DRMAA_PS_UNDETERMINED; /* it may have exited with output left to write */
	err = ask_netd("jobs", json_pack("{so}", "job", jsonline_string(id, ID_SIZE)), &list,
		       DRMAA_ERRNO_DRM_COMMUNICATION_FAILURE, d);
	json_array_foreach(list, i, entry) *state = listed_state(field_text(entry, "state"));
	json_decref(list);
	return err ?: *state == DRMAA_PS_UNDETERMINED ? fail_unknown(id, d) : 0;
}

/* ---- Session ---- */

int drmaa_init(const char *contact, char *error, size_t error_len)
{
	LOCKED;
	int err;

	if (active)
		return fail(DIAGNOSIS, DRMAA_ERRNO_ALREADY_ACTIVE_SESSION, "a session is already active");
	if (contact && *contact && strcmp(contact, CONTACT))
		return fail(DIAGNOSIS, DRMAA_ERRNO_INVALID_CONTACT_STRING,
			    "the only contact string is " CONTACT);
	if (geteuid())
		return fail(DIAGNOSIS, DRMAA_ERRNO_AUTH_FAILURE,
			    "only root can submit jobs; use sudo, and --user in the native specification");
	err = ask_netd("jobs", json_pack("{ss}", "job", ""), nullptr, DRMAA_ERRNO_DRMS_INIT_FAILED,
		       DIAGNOSIS);
	active = !err;
	return err;
}

int drmaa_exit(char *error, size_t error_len)
{
	LOCKED;
	int err = check_session("", DIAGNOSIS);

	active = false;
	while (jobs) {
		has_ended(jobs); /* leaves no zombie */
		dispose(jobs);
	}
	return err;
}

/* ---- Submission ---- */

/* The ID is the job's name in the cluster. */
static void choose_id(struct job *j)
{
	const char *name = field_text(j->attributes, DRMAA_JOB_NAME);
	size_t len = strspn(name, NAME_CHARS);
	unsigned long long random = 0;

	if (!len || *name == '.' || *name == '-')
		len = strlen(name = "drmaa");
	TEMP_FAILURE_RETRY(getrandom(&random, sizeof(random), 0));
	snprintf(j->id, sizeof(j->id), "%.*s-%010llx", len < 40 ? (int)len : 40, name, random >> 24);
}

static int release(struct job *j, struct diagnosis d)
{
	int err = spawn_job(j->attributes, j->id, j->index, &j->pid, d);

	if (!err)
		j->state = JOB_SUBMITTED;
	return err;
}

/* The new job is the first of `jobs`. */
static int submit(const drmaa_job_template_t *jt, int index, struct diagnosis d)
{
	_free_ char *cwd = getcwd(nullptr, 0);
	struct job *j = calloc(1, sizeof(*j));
	int err = 0;

	if (!j)
		return fail_memory(d);
	*j = (struct job){.next = jobs, .attributes = json_deep_copy(jt->attributes), .index = index};
	if (jobs)
		jobs->previous = j;
	jobs = j;
	n_jobs++;
	choose_id(j);
	if (!*field_text(j->attributes, DRMAA_WD))
		json_object_set_new(j->attributes, DRMAA_WD, json_string_nocheck(cwd ?: "."));
	if (!tsearch(j, &by_id, compare_texts))
		err = fail_memory(d);
	else if (!*field_text(j->attributes, DRMAA_REMOTE_COMMAND))
		err = fail(d, DRMAA_ERRNO_DENIED_BY_DRM, "the job has no command; set " DRMAA_REMOTE_COMMAND);
	else if (strcmp(field_text(j->attributes, DRMAA_JS_STATE), DRMAA_SUBMISSION_STATE_HOLD))
		err = release(j, d);
	if (err)
		dispose(j);
	return err;
}

int drmaa_run_job(char *id, size_t id_len, const drmaa_job_template_t *jt, char *error, size_t error_len)
{
	LOCKED;
	int err = check_session(id ? jt : nullptr, DIAGNOSIS) ?: submit(jt, 0, DIAGNOSIS);

	if (!err)
		snprintf(id, id_len, "%s", jobs->id);
	return err;
}

/* ---- Control ---- */

static int terminate(const char *id, int state, struct diagnosis d)
{
	struct job *j = find(id);
	int err = 0;

	if (state == DRMAA_PS_USER_ON_HOLD) {
		j->state = JOB_ENDED;
		j->stat = ABORTED;
		return 0;
	}
	for (int i = 0; i < CONTROL_TRIES && !(j && has_ended(j)); i++) {
		json_t *result = nullptr;

		err = ask_netd("signal", json_pack("{ss si}", "app", id, "sig", SIGKILL), &result,
			       DRMAA_ERRNO_TRY_LATER, d);
		if (j && json_object_get(json_array_get(result, 0), "cancelled"))
			j->state = JOB_CANCELLED;
		json_decref(result);
		if (err != DRMAA_ERRNO_TRY_LATER || !j)
			return err;
		usleep(POLL_US);
	}
	return j && has_ended(j) ? 0 : err;
}

static int control(const char *id, int action, struct diagnosis d)
{
	int state, err = get_state(id, &state, d);

	if (err)
		return err;
	switch (action) {
	case DRMAA_CONTROL_SUSPEND:
		err = DRMAA_ERRNO_SUSPEND_INCONSISTENT_STATE;
		return state == DRMAA_PS_RUNNING
			       ? ask_netd("freeze", json_pack("{ss}", "app", id), nullptr, err, d)
			       : fail(d, err, "%s is not running", id);
	case DRMAA_CONTROL_RESUME:
		err = DRMAA_ERRNO_RESUME_INCONSISTENT_STATE;
		return state == DRMAA_PS_USER_SUSPENDED
			       ? ask_netd("thaw", json_pack("{ss}", "app", id), nullptr, err, d)
			       : fail(d, err, "%s is not suspended", id);
	case DRMAA_CONTROL_HOLD:
		return state == DRMAA_PS_USER_ON_HOLD
			       ? 0
			       : fail(d, DRMAA_ERRNO_HOLD_INCONSISTENT_STATE,
				      "%s has been submitted; a job can only be held by its " DRMAA_JS_STATE,
				      id);
	case DRMAA_CONTROL_RELEASE:
		return state == DRMAA_PS_USER_ON_HOLD
			       ? release(find(id), d)
			       : fail(d, DRMAA_ERRNO_RELEASE_INCONSISTENT_STATE, "%s is not held", id);
	case DRMAA_CONTROL_TERMINATE:
		return terminate(id, state, d);
	default:
		return fail(d, DRMAA_ERRNO_INVALID_ARGUMENT, "unknown action %d", action);
	}
}

/* For all jobs, those to which the action does not apply are skipped. */
int drmaa_control(const char *id, int action, char *error, size_t error_len)
{
	LOCKED;
	int err = check_session(id, DIAGNOSIS);

	if (err || strcmp(id, DRMAA_JOB_IDS_SESSION_ALL))
		return err ?: control(id, action, DIAGNOSIS);
	for (struct job *j = jobs; j; j = j->next) {
		int its = control(j->id, action, (struct diagnosis){err ? nullptr : error, error_len});

		if (!err && (its < DRMAA_ERRNO_RESUME_INCONSISTENT_STATE ||
			     its > DRMAA_ERRNO_RELEASE_INCONSISTENT_STATE))
			err = its;
	}
	return err;
}

int drmaa_job_ps(const char *id, int *state, char *error, size_t error_len)
{
	LOCKED;

	return check_session(state ? id : nullptr, DIAGNOSIS) ?: get_state(id, state, DIAGNOSIS);
}

/* If one job is rejected, the earlier ones are terminated, because the caller does not get their IDs. */
int drmaa_run_bulk_jobs(drmaa_job_ids_t **ids, const drmaa_job_template_t *jt, int start, int end, int incr,
			char *error, size_t error_len)
{
	LOCKED;
	int err = check_session(ids ? jt : nullptr, DIAGNOSIS);
	struct job *earlier = jobs;
	json_t *list;

	if (err || start < 1 || end < start || incr < 1)
		return err
			       ?: fail(DIAGNOSIS, DRMAA_ERRNO_INVALID_ARGUMENT,
				       "a bulk job needs 1 <= start <= end and incr >= 1");
	list = json_array();
	for (long long index = start; index <= end && !(err = submit(jt, (int)index, DIAGNOSIS));
	     index += incr)
		json_array_append_new(list, json_string(jobs->id));
	*ids = err ? nullptr : list_new(json_incref(list));
	json_decref(list);
	for (struct job *j = jobs; !*ids && j != earlier; j = j->next)
		control(j->id, DRMAA_CONTROL_TERMINATE, (struct diagnosis){0});
	return *ids ? 0 : err ?: fail_memory(DIAGNOSIS);
}

/* ---- Waiting ---- */

/* Waits a little. Returns an error if the time is up or another thread has closed the session. */
static int keep_waiting(int64_t began_ms, long timeout, size_t polled, struct diagnosis d)
{
	if (timeout >= 0 && (monotonic_ms() - began_ms) / 1000 >= timeout)
		return fail(d, DRMAA_ERRNO_EXIT_TIMEOUT, "the job has not ended yet");
	pause_unlocked(polled);
	return check_session("", d);
}

/* Sets *found to the job if it has ended, else to NULL. */
static int find_ended(const char *id, struct job **found, struct diagnosis d)
{
	bool any = !strcmp(id, DRMAA_JOB_IDS_SESSION_ANY);
	struct job *j = any ? jobs : find(id);

	*found = nullptr;
	if (!j)
		return any ? fail(d, DRMAA_ERRNO_INVALID_JOB, "the session has no jobs")
			   : fail_unknown(id, d);
	for (; j && !*found; j = any ? j->next : nullptr)
		if (has_ended(j))
			*found = j;
	return 0;
}

int drmaa_wait(const char *id, char *id_out, size_t id_out_len, int *stat, long timeout,
	       drmaa_attr_values_t **rusage, char *error, size_t error_len)
{
	LOCKED;
	const int64_t began_ms = monotonic_ms();
	int err = check_session(id, DIAGNOSIS);
	struct job *j = nullptr;

	while (!err && !(err = find_ended(id, &j, DIAGNOSIS)) && !j)
		err = keep_waiting(began_ms, timeout, strcmp(id, DRMAA_JOB_IDS_SESSION_ANY) ? 1 : n_jobs,
				   DIAGNOSIS);
	if (err)
		return err;
	if (id_out)
		snprintf(id_out, id_out_len, "%s", j->id);
	if (stat)
		*stat = j->stat;
	if (j->state == JOB_REAPED)
		err = fail(DIAGNOSIS, DRMAA_ERRNO_NO_RUSAGE,
			   "%s has ended, but this program ignores SIGCHLD or has waited for its process",
			   j->id);
	else if (rusage && !(*rusage = list_new(json_array())))
		return fail_memory(DIAGNOSIS);
	dispose(j);
	return err;
}

static bool is_named(const char *const *ids, const struct job *j)
{
	while (*ids && strcmp(*ids, j->id) && strcmp(*ids, DRMAA_JOB_IDS_SESSION_ALL))
		ids++;
	return *ids;
}

static bool all_ended(const char *const *ids)
{
	for (struct job *j = jobs; j; j = j->next)
		if (!has_ended(j) && is_named(ids, j))
			return false;
	return true;
}

int drmaa_synchronize(const char *ids[], long timeout, int dispose_them, char *error, size_t error_len)
{
	LOCKED;
	const int64_t began_ms = monotonic_ms();
	int err = check_session(ids, DIAGNOSIS);

	for (const char **id = ids; !err && *id; id++)
		if (strcmp(*id, DRMAA_JOB_IDS_SESSION_ALL) && !find(*id))
			err = fail_unknown(*id, DIAGNOSIS);
	while (!err && !all_ended(ids))
		err = keep_waiting(began_ms, timeout, 1, DIAGNOSIS);
	for (struct job *j = jobs, *next; j && !err && dispose_them; j = next) {
		next = j->next;
		if (is_named(ids, j))
			dispose(j);
	}
	return err;
}
