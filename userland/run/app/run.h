/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Definitions shared by all parts of ssi-run. One process supervises one application on one node, so there
 * is one struct run. The process has a single thread with a poll loop.
 */
#ifndef SSI_RUN_H
#define SSI_RUN_H

#include <jansson.h>
#include <stdint.h>
#include <sys/types.h>

#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/run/app/init_protocol.h"
#include "userland/run/app/options/opts.h"
#include "userland/run/app/state.h"
#include "userland/run/system/namespaces.h"
#include "userland/run/system/paths.h"

#define ROOT_PID APP_NS_FIRST /* PIDs of ssi-init and CMD, unless run.ns.nested */
#define MAIN_PID 3

/* Calls from this layer into migrate/, which is above it. */
struct migration_hooks {
	bool (*is_busy)(void);	     /* a migration or checkpoint request has not been answered yet */
	bool (*has_images)(void);    /* a migration or checkpoint has an image directory on this node */
	bool (*is_checkpoint)(void); /* the current freeze is for a checkpoint and not for a migration */
	/*
	 * True while the application is being migrated back to this foreground supervisor. It is frozen
	 * then, so the caller must not block.
	 */
	bool (*is_returning)(void);
	/* Removes the images and stops the workers when the application or the supervisor exits. */
	void (*ended)(void);
	/* The first process of a restored application has exited before CRIU reported that it runs. */
	void (*ended_early)(int status);
};

struct run {
	const struct migration_hooks *migration;
	struct run_opts opts;
	enum run_state state; /* changed only by run_set_state() */
	struct app_namespaces ns;
	pid_t pid, main_pid; /* host PIDs of ssi-init and CMD; equal if CMD is nested or a forking daemon */
	char origin[64];     /* node on which ssi-run started the application */
	char home[64];	     /* home node; "" if not yet known or missing in a checkpoint */
	char here[64];	     /* name of this node; "" if not yet known */
	char place[64];	     /* RUN_MOVED: node that now runs the application */
	int64_t since_ms;
	bool user_away; /* --keeper: the user is on another node or is gone */
	bool drained;	/* RUN_MOVED: this node is drained and may be shut down */
	bool refused; /* the application is being terminated because a port was refused or its start failed */
	int exit_status;     /* wait status */
	int report;	     /* pipe to the waiting parent process, or -1 */
	uint32_t submission; /* identifies a start with --node or --job on both nodes, or 0 */
};

extern struct run run;
/* Zero-terminated list of the signals that ssi-run ignores and that must be reset for CMD. */
extern int run_ignored[4];

#define RUN_EXIT  125
#define RUN_TAKEN 124 /* exit status if the name is taken */

static inline void run_set_state(enum run_state state)
{
	run_state_go(&run.state, state);
}

/* state.h describes these sets of states. */
static inline bool run_is_live(void)
{
	return RUN_SET(run.state) & RUN_SET_LIVE;
}

static inline bool run_is_resident(void)
{
	return RUN_SET(run.state) & RUN_SET_RESIDENT;
}

static inline bool run_is_in_transit(void)
{
	return RUN_SET(run.state) & RUN_SET_IN_TRANSIT;
}

static inline bool run_is_receptive(void)
{
	return RUN_SET(run.state) & RUN_SET_RECEPTIVE;
}

static inline bool run_has_processes(void)
{
	return RUN_SET(run.state) & (RUN_SET_RESIDENT | RUN_SET_IN_TRANSIT);
}

/* run.c */
/* Redirects the fds `from` to `to` to /dev/null. */
void run_to_null(int from, int to);
/* Prints a message for the user, or writes it to the log of a detached application. */
__attribute__((format(printf, 1, 2))) void run_say(const char *fmt, ...);
/* Releases everything that the supervisor created on this node and ends the event loop with `code`. */
void run_end(int code);
/* With --detach or --keeper, tells the parent process that startup is complete and that it can exit. */
void run_report(void);

/* app.c */
/* Returns the arguments with which ssi-init runs `cmd` as the application's user, or NULL. */
char **app_init_argv(const struct run_opts *o, char *const *cmd);
/* Sets the variables that give ssi-init the capabilities and the sandbox. */
void app_init_pass_privileges(const struct run_opts *o);
int app_prepare(void); /* creates namespaces and cgroup; returns 0, or -errno after printing an error */
int app_start(void);
/*
 * Takes over the start record in the image directory `dir` and the state of the health checks, once a
 * restored application runs.
 */
void app_arrived(const char *dir, json_t *health, bool from_checkpoint);
void app_terminate(void); /* see lifecycle_stop() */
/* Signals the main process or its process group at once. Returns 0 or -errno. */
int app_signal_program(int sig, bool group);
void app_signal(int sig);
bool app_is_term_signal(int sig); /* true for SIGTERM, SIGINT, SIGHUP and SIGQUIT */
/*
 * Signals are held until it is known where the application resumes, because a signal sent to a frozen copy
 * may be lost with it. They are also held while a restored application is not running yet.
 */
void app_signals_hold(void);
void app_signals_release(void);
bool app_signals_held(void);
void app_find_pids(void);
void app_set_pids(const pid_t *pids); /* the same, with the result of app_ns_list_pids() */
int app_pipes(int child[3]);	      /* creates the application's stdio; returns 0 or -errno */
void app_ended(int status);
void app_killed_here(void); /* in RUN_KILLED: confirms that the application is dead */
void app_lost(struct app_namespaces *s);
/* A app_ns_fn that becomes ssi-init for an application whose program CRIU restores as its child. */
int app_root_for_restore(const char *blob, const int *fds, int n_fds);
void app_child_ended(struct app_namespaces *s, pid_t pid, int status);

/* seccomp.c: installs the seccomp filter for this process and its descendants. */
void calls_hide(void);

/* sd_notify.c */
int notify_open(bool relay);
void notify_pass(const char *text, size_t len);
void notify_drain(void); /* handles the queued messages */
void notify_close(void);

#endif
