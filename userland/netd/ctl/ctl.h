/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The control socket /run/netssi/netd.sock: JSON lines (lib/util/json/jsonline.h).
 *
 *   -> {"cmd":"ports","args":{"node":"n2"}}
 *   <- {"event":{…}}                      zero or more: progress, live events, {"waiting":"quorum"}
 *   <- {"part":[…]}                       zero or more: the first objects of a long result
 *   <- {"result":[…]}                     last line on success: an array of objects, and
 *                                         "stale":true if this node's tables may be out of date
 *   <- {"error":"…","code":N,…}  last line on failure, from error_new(); N is netctl's exit status
 *
 * Each connection carries one command. A client that closes or half-closes its end
 * counts as disconnected. Access is checked by peer credentials: root may run every
 * command, and members of the group netssi may run those registered without CTL_ROOT,
 * with requests of at most 4 KiB. Each subsystem registers its own commands. The number
 * of clients, their input, queued events and the time to send a request are limited.
 * Runs on the event loop thread.
 *
 * The lists in lib/proto/messages declare the commands, and a handler runs only with valid arguments.
 * tools/commands/field_table.c describes the fields of the results.
 * "changed": false means that the requested state was already in effect ("unchanged").
 */
#ifndef SSI_CTL_H
#define SSI_CTL_H

#include <jansson.h>
#include <stdint.h>
#include <sys/types.h>
#include <uv.h>

struct ctl_server;
struct ctl_request;

#define CTL_ROOT   0x01 /* modifies state; root only */
#define CTL_MEMBER 0x02 /* requires cluster membership, else fails with code 4 */
#define CTL_QUORUM 0x04 /* requires a quorum, else fails with code 3 */
#define CTL_OFTEN  0x08 /* sent frequently by netssi's own programs; not logged */
/* Until a member has loaded its tables, they look empty, so every command without this flag fails with code 3. */
#define CTL_EARLY 0x10

/* ctl_fail() also accepts an enum error_kind, which implies its code. */
enum ctl_code { CTL_FAILED = 1, CTL_USAGE = 2, CTL_NO_QUORUM = 3, CTL_NO_NETD = 4 };

/*
 * Command handler. `args` is a borrowed object. The handler must complete the request, now or later, with
 * exactly one of ctl_reply_ok(), ctl_fail(), ctl_reply_table_write_error() and ctl_detach_client_socket().
 */
typedef void ctl_fn(void *arg, struct ctl_request *r, json_t *args);

/*
 * Listen on `path`. Call this before starting the other subsystems. Returns -EADDRINUSE if another netd is
 * running. Errors are logged with a remedy.
 */
int ctl_server_start(uv_loop_t *loop, const char *path, struct ctl_server **out);
/*
 * Close all connections without calling their `closed` callbacks. Call this after stopping the other
 * subsystems. The memory is freed once the loop has closed the handles. A request that a handler still
 * holds stays valid until it is completed. `c` may be NULL.
 */
void ctl_server_stop(struct ctl_server *c);
/* Allow the handlers to run. Clients wait until this is called. */
void ctl_server_set_ready(struct ctl_server *c);
/* The cluster has a quorum again. Run the requests that arrived during the election. */
void ctl_on_quorum_regained(struct ctl_server *c);
/* Callbacks that evaluate CTL_MEMBER and CTL_QUORUM. Until they are set, the node counts as a non-member. */
struct ctl_precondition_callbacks {
	bool (*member)(void *arg);
	bool (*quorum)(void *arg);
	bool (*stale)(void *arg);    /* optional: the tables may lack changes */
	bool (*unloaded)(void *arg); /* optional: the contents of the tables are unknown */
};
void ctl_set_precondition_callbacks(struct ctl_server *c, const struct ctl_precondition_callbacks *gate,
				    void *arg);
/* For a command with CTL_EARLY that turns out to need the tables. Returns true after failing the request. */
bool ctl_refuse_if_unloaded(struct ctl_request *r);
/* `cmd` must stay valid forever. Registering a name again replaces its handler. */
void ctl_register_command(struct ctl_server *c, const char *cmd, unsigned int flags, ctl_fn *fn, void *arg);

void ctl_send_event_to_client(struct ctl_request *r, json_t *event); /* steals the reference */
void ctl_reply_ok(struct ctl_request *r, json_t *result);	     /* steals the reference; NULL means [] */
__attribute__((format(printf, 4, 5))) void ctl_fail(struct ctl_request *r, int code, const char *remedy,
						    const char *fmt, ...);
/* Fail the request with the standard message, remedy and code for a failed write to the replicated tables. */
void ctl_reply_table_write_error(struct ctl_request *r, int status, const char *what);
/*
 * `closed` runs once if the client disconnects before the request is completed. The handler must still
 * complete the request, which stays valid until then. `closed` is never called after ctl_reply_ok() or
 * ctl_fail().
 */
void ctl_set_disconnect_callback(struct ctl_request *r, void (*closed)(void *arg), void *arg);
/* Credentials of the client. */
uid_t ctl_caller_uid(const struct ctl_request *r);
pid_t ctl_caller_pid(const struct ctl_request *r);
/* Returns the oldest fd that the client sent with its request, or -1. The caller owns the fd. */
int ctl_take_received_fd(struct ctl_request *r);
/*
 * Attach an fd to the next line sent for this request. The fd is duplicated, so the caller may close its
 * own.
 */
void ctl_attach_fd_to_reply(struct ctl_request *r, int fd);

/*
 * Take over the connection as a raw stream. The caller owns the returned fd, and the request is freed.
 * While earlier lines are still queued, this returns -1 and the request stays valid.
 */
int ctl_detach_client_socket(struct ctl_request *r);

/* Format Unix milliseconds as an RFC 3339 UTC JSON string. Returns JSON null for 0. */
json_t *ctl_time_to_json(uint64_t unix_ms);
/* Like ctl_time_to_json(), but stores the result in o[key]. */
void ctl_json_set_time_field(json_t *o, const char *key, uint64_t unix_ms);

/*
 * Publish an event for `netctl watch`, e.g. ctl_publish_event_to_watchers(c, "port", obj).
 * Steals the reference. Events published before ctl_server_set_ready() are dropped.
 */
void ctl_publish_event_to_watchers(struct ctl_server *c, const char *kind, json_t *object);

#endif
