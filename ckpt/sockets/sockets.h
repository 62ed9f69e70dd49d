/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Socket state of frozen processes that CRIU does not save. `dir` is the image directory. PID lists hold
 * host PIDs and are 0-terminated. Functions that return int return 0 or a count, or -errno with a message
 * in `error` if they have that parameter.
 */
#ifndef SSI_CKPT_SOCKETS_H
#define SSI_CKPT_SOCKETS_H

#include <stdint.h>
#include <sys/types.h>

#include "ckpt/error.h"

/*
 * Lists the open fds of the processes. If `dir` is not NULL, omits the TCP connections that
 * ckpt_conns_export() saved there with all their options, of which there may be thousands. Never returns
 * NULL; ckpt_fd_list_free() accepts NULL.
 */
struct ckpt_fd_list;
struct ckpt_fd_list *ckpt_fd_list_read(const pid_t *pids, const char *dir);
void ckpt_fd_list_free(struct ckpt_fd_list *all);
/* Counts the fds that refer to each of the pipes, which are given by inode. */
void ckpt_count_fds_per_stdio_pipe(const struct ckpt_fd_list *all, const uint64_t pipes[3], int users[3]);
/* Returns the number of connections in the accept queues of running processes. */
int ckpt_count_unaccepted_connections(const pid_t *pids);

/* ---- TCP connections saved by CRIU ---- */

/* Counts the TCP connections. Fails if one has data that CRIU would lose. */
int ckpt_count_and_check_tcp_connections(const struct ckpt_fd_list *all, char error[CKPT_ERROR_MAX]);
/* Takes sockets out of repair mode after CRIU has exited without doing so. */
void ckpt_tcp_repair_disable_on_all_conns(const pid_t *pids);
/* Puts all connections into repair mode, in which they close without a FIN or RST. */
void ckpt_tcp_repair_enable_on_all_conns(const pid_t *pids);
/* Advances the TCP timestamp clocks of restored, still stopped processes by a further `ms`. */
void ckpt_tcp_advance_timestamps(const struct ckpt_fd_list *all, uint32_t ms);

/* ---- TCP connections saved by ssi_core ---- */

/*
 * For running processes, returns the format in which the module would export their connections. Returns 0,
 * with the reason in `error`, if CRIU has to save them.
 */
int ckpt_conns_probe_export_format(const pid_t *pids, char error[CKPT_ERROR_MAX]);
/*
 * Exports the connections of frozen processes to the image directory. The connections are inactive
 * afterwards.
 */
#define CKPT_CONNS_FILE "connections"
int ckpt_conns_export(const pid_t *pids, const char *dir, char error[CKPT_ERROR_MAX]);
/* After the export, fails if fds are in flight between the processes, where the module cannot see them. */
int ckpt_conns_check_no_fds_in_flight(const struct ckpt_fd_list *all, char error[CKPT_ERROR_MAX]);
/* Imports the connections into the sockets of the restored, still stopped processes. They stay inactive. */
int ckpt_conns_import(const pid_t *pids, const char *dir, char error[CKPT_ERROR_MAX]);
/* Activates exported or imported connections, advancing their timestamp clocks by advance_ms. */
int ckpt_conns_activate(const pid_t *pids, uint32_t advance_ms, char error[CKPT_ERROR_MAX]);

/* ---- socket options ---- */

/*
 * Socket options that CRIU does not save. Call ckpt_socket_options_read_defaults() before the freeze.
 * ckpt_socket_options_read_tcp() only reads the TCP options, so it can run while CRIU is dumping.
 * ckpt_socket_options_save() writes all options to the image directory. ckpt_socket_options_restore() sets them while the
 * restored processes are still stopped. It continues after an error, and names the first option that failed.
 */
#define CKPT_OPTIONS_FILE "sockopts"
void ckpt_socket_options_read_defaults(void);
void ckpt_socket_options_read_tcp(const struct ckpt_fd_list *all);
int ckpt_socket_options_save(const struct ckpt_fd_list *all, const char *dir);
int ckpt_socket_options_restore(const struct ckpt_fd_list *all, const pid_t *pids, const char *dir,
				char error[CKPT_ERROR_MAX]);

/* ---- socket queues ---- */

/*
 * Saves any unread datagrams and, if `connections` is set, unaccepted connections to the image directory
 * (lib/proto/formats/queued.h). The frozen sockets keep their datagrams. This process holds the connections until
 * ckpt_close_held_unaccepted_conns(). Pass `silent` if they have been or will be recreated from the file; otherwise their
 * peers get a reset. A loopback connection is offered to `relay` first, and is not saved if that returns true.
 */
struct queued;
typedef bool ckpt_relay_fn(const struct queued *q, const uint8_t *data);
int ckpt_save_datagrams_and_unaccepted_conns(const struct ckpt_fd_list *all, const char *dir,
					     bool connections, ckpt_relay_fn *relay);
void ckpt_close_held_unaccepted_conns(bool silent);
/*
 * Unaccepted loopback connections from the application to itself are saved in a separate file, and
 * ckpt_has_unaccepted_self_conns() returns true if there are any. They are recreated after ckpt_close_held_unaccepted_conns() and before
 * the processes resume.
 *
 * ckpt_unaccepted_self_conns_disconnect() disconnects the clients while loopback traffic is still blocked
 * (lib/bpf/network/lo_block.h). Once it is unblocked, ckpt_unaccepted_self_conns_reconnect() reconnects them and frees `inner`.
 * It returns -errno if any connection is lost.
 */
#define CKPT_INNER_FILE "inner"
struct ckpt_inner;
bool ckpt_has_unaccepted_self_conns(const char *dir);
struct ckpt_inner *ckpt_unaccepted_self_conns_disconnect(const pid_t *pids, const char *dir);
int ckpt_unaccepted_self_conns_reconnect(struct ckpt_inner *inner);
/*
 * Loopback datagrams also have a separate file. Resends them on the node where the processes were restored.
 * Returns -errno if any are lost.
 */
#define CKPT_DATAGRAMS_FILE "datagrams"
int ckpt_replay_loopback_datagrams(const char *dir);

#endif
