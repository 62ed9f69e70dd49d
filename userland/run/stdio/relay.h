/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Relays an application's stdio, except the user's own pipes (relay_direct()). Its fds 0-2 are pipes, whose other
 * ends the supervisor connects to the user. Either side may be on another node:
 *
 *   user side:  real fds | a log file | a stream to the supervisor on the original node
 *   app side:   pipes    | a stream to the supervisor on the node where the application runs
 *
 * Each of the three channels has a bounded buffer, and a full buffer stops reading from its source. Data
 * sent on a stream stays buffered until the other end has passed it on, so a broken stream can be replaced
 * without losing or duplicating data.
 *
 * The frame format is described in lib/proto/supervisor/supervisor.h.
 */
#ifndef SSI_RUN_RELAY_H
#define SSI_RUN_RELAY_H

#include <jansson.h>
#include <stddef.h>
#include <sys/types.h>

struct relay_events {
	/* the stream broke; `spoke`: the peer's greeting had arrived */
	void (*lost)(bool spoke);
	/* the remote application has exited and all its output has arrived */
	void (*exited)(int status);
	/* the remote user sent a signal for the application */
	void (*signalled)(int sig);
	void (*notified)(const char *text, size_t len); /* sd_notify message from the remote application */
};

enum relay_user { RELAY_REAL, RELAY_LOG, RELAY_AWAY };

void relay_init(enum relay_user user, const struct relay_events *events);

/* Creates the pipes. child[] receives the application's ends, which the caller owns. */
int relay_pipes(uid_t uid, gid_t gid, int child[3]);
/*
 * No input is read from the user until one of these two functions is called. relay_direct() is called just
 * before the application starts as `uid`. It replaces each pipe in child[] with the user's own fd if that
 * is a pipe too. Such pipes bypass the relay, and ssi-streams proxies them after a migration
 * (userland/streams).
 */
void relay_direct(uid_t uid, int child[3]);
constexpr uid_t RELAY_ANY_USER = (uid_t)-1; /* the processes of an image change their users */
void relay_begin(void);
/*
 * The supervisor writes its own messages to a pipe that it has passed as stderr. relay_passed_stderr() returns
 * whether it still holds such a pipe, and relay_release_stderr() closes it.
 */
bool relay_passed_stderr(void);
void relay_release_stderr(void);
/* Returns true if there is no input: stdin is /dev/null or the application is detached. */
bool relay_no_input(void);
void relay_set_no_input(void); /* the same is true for the user on another node */
/* Returns true if the user's stdout and stderr are the same file, terminal or log. */
bool relay_one_output(void);
void relay_set_one_output(void); /* the same is true for the user on another node */
/* Before a first start, gives such stdout and stderr one pipe, because two would lose the order of the writes. */
void relay_join_outputs(int child[3]);
void relay_inodes(ino_t ino[3]);
/* Like relay_inodes(), but returns the user's pipes where the application uses them directly. */
void relay_user_inodes(ino_t ino[3]);

/* Connect the user side or the application side to the stream `fd`, and take ownership of it. */
void relay_stream_user(int fd);
void relay_stream_app(int fd);
/* Takes the place of an earlier user of a remote application. The next stream continues at its offsets. */
void relay_attach(void);
/*
 * Call when the node of a remote application has failed. The output received so far is delivered, and then
 * `exited` is called.
 */
void relay_stream_gone(int status);
/* Returns true if the remote application has exited but some of its output is still unwritten. */
bool relay_ends(void);
/* Sends output to the log from now on, because the user is gone permanently. */
void relay_user_log(void);

/*
 * While frozen, the relay neither reads nor writes the application's pipes, and does not consume the user's
 * stream.
 */
void relay_freeze(bool frozen);
/*
 * Saves in-flight data to the files stdin, stdout and stderr in `dir`. Returns the stream offsets as a JSON
 * object.
 */
json_t *relay_export(const char *dir);
/* Reads those files on the target node, and changes nothing else. relay_unload() forgets their data. */
int relay_load(const char *dir, json_t *state);
void relay_unload(void);
/* Restores the loaded data and refills the stdin pipe, which cannot be undone. Call after relay_pipes(). */
int relay_import(json_t *state, bool from_shadow);
/* Closes the pipes after the application has been migrated together with their contents. */
void relay_leave(void);

/*
 * Delivers a signal to the remote application exactly once, even across migrations. At most one signal of
 * each number is queued.
 */
void relay_send_signal(int sig);
bool relay_signals_wait(void); /* true if some signals are still unacknowledged */
/*
 * Queues an sd_notify message for the service manager on the user's node. It is sent as soon as a stream is
 * available.
 */
void relay_send_notify(const char *text, size_t len);
/* Call when the application has exited. `done` runs once all output has reached the user. */
void relay_finish(int status, void (*done)(void));
/* Returns true if the user is on another node and there is no stream to it. */
bool relay_user_lost(void);
/* Returns true if the application is on another node, has not reported its exit, and has no stream. */
bool relay_app_lost(void);

/* Returns true if all output has been passed on and no more can arrive. */
bool relay_output_over(void);

/* Returns the reason why a foreground user or the log of a job has not received all output, or NULL. */
const char *relay_output_lost(void);

/* Call before each poll. */
void relay_prepare(void);

#endif
