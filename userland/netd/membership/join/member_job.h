/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The running init, join or leave operation (job); there is at most one at a time. Private to the
 * member_*.c files that implement these operations.
 */
#ifndef SSI_MEMBER_JOB_H
#define SSI_MEMBER_JOB_H

#include "userland/netd/membership/member_int.h"

enum job_kind { JOB_INIT, JOB_JOIN, JOB_LEAVE };

/*
 * Transitions: ASKS --> ACCEPTED --> FAILED, or ASKS --> FAILED. A join is accepted when the cluster has
 * registered the node's name. A leave is accepted when a member refuses this node because it has left.
 */
enum job_step { JOB_ASKS, JOB_ACCEPTED, JOB_FAILED };

struct member_join_leave_op {
	enum job_kind kind;
	member_done_fn *done;
	void *arg;
	enum job_step step;
	struct retry retry;	     /* has a deadline */
	struct member_error failure; /* JOB_FAILED: reported once the engine has stopped */
	/* join */
	char peer[TRANSPORT_ADDRESS_MAX];
	char identity[SECURE_IDENTITY_MAX];
	uint8_t secret[SECURE_KEY_BYTES];
	/* leave */
	uint32_t node;
	uint64_t raft_id; /* identifies the node, because its number may be reused */
	bool force;
	bool own; /* the node to remove is this machine */
};

/* member_job.c */
/*
 * On failure, reports the error to `done` and returns NULL. Otherwise finish the job with exactly one of
 * member_join_leave_op_finish() and member_join_leave_op_fail().
 */
struct member_join_leave_op *member_join_leave_op_new(struct member *m, enum job_kind kind,
						      unsigned int limit_ms, member_done_fn *done, void *arg);
void member_join_leave_op_finish(struct member *m, const struct member_error *error);
/* Returns the running job if it is of this kind and has not failed, else NULL. */
struct member_join_leave_op *member_join_leave_op_get_running(const struct member *m, enum job_kind kind);
/* Fail the job. Partial work is rolled back before the error is reported. */
void member_join_leave_op_fail(struct member *m, int code, const char *remedy, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));
/* Fail the job with a member's reply ({error, remedy}), or with the negative errno in `status`. */
void member_join_leave_op_fail_with_reply(struct member *m, int status, json_t *reply);
/* Build an {error, code, remedy} reply. The caller owns the reference. */
json_t *member_build_refusal_reply(int code, const char *remedy, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));

/* member_machine.c: these functions fill in m->id. On error they fail the job and return a negative errno. */
int member_choose_own_node_name(struct member *m, const char *name);
/* `peer` is "IP:PORT" of a member, used to select the source address, or NULL. */
int member_detect_own_address(struct member *m, const struct member_local_node_config *machine,
			      const char *peer);
int member_choose_cluster_transport(struct member *m, const struct member_local_node_config *machine);
int member_init_raft_dir_and_address(
	struct member *m); /* create the Raft directory and set the transport address */
int member_start_consensus_and_save_identity(struct member *m, bool bootstrap);

/* member_leave.c */
void member_leave_request_node_removal(struct member *m); /* called repeatedly during a leave job */

#endif
