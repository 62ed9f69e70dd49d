/* SPDX-License-Identifier: GPL-2.0 */
/* Internal interface between the parts of state.h. Functions that return int return 0 or -errno. */
#ifndef SSI_CKPT_SOCKET_STATE_INT_H
#define SSI_CKPT_SOCKET_STATE_INT_H

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <sys/uio.h>
#include <sys/un.h>

#include "ckpt/sockets/open.h"
#include "userland/lib/util/json/error_kind.h"

/* ---- records.c: SOCKET_STATE_FILE is a sequence of records, each followed by `len` bytes ---- */

/* Readers skip unknown kinds. */
enum record_kind {
	RECORD_TCP_ERROR = 1, /* a connection that has failed, with its unread data */
	RECORD_UDP_ERROR,     /* a pending error and the error queue */
	RECORD_UNIX_RESET,    /* a connection whose peer has closed it without reading everything */
	RECORD_UNIX_PATH,     /* the path of a socket file that is not at its bound name */
	RECORD_UNIX_WAITING,  /* a connection in the accept queue of the listener `socket` */
	RECORD_UNIX_SENDER,   /* the sender of the next unread message */
	RECORD_UNIX_CLIENT,   /* the struct unix_peer_credentials of the next RECORD_UNIX_WAITING */
	RECORD_UNIX_UNSENT,   /* written by the target: a datagram that `other` must send */
	RECORD_TCP_ENDS,      /* the struct flow of a closed connection; it precedes a RECORD_TCP_ERROR */
	RECORD_UNIX_BOUND,    /* the absolute path that was given to bind(), with its NUL */
	RECORD_UNIX_REMOVED,  /* an unused path at which a socket is bound whose file has been removed */
};

/* The PID is that in the application's namespace, and 0 means no socket. */
struct socket_ref {
	int32_t pid, fd;
	uint32_t inode; /* on the source */
};

struct socket_state_record {
	uint16_t kind;
	uint16_t error; /* pending errno */
	uint32_t len;
	struct socket_ref socket;
	struct socket_ref other; /* the client or the sender */
};

struct migration_check;

struct unix_socket_bound_name {
	socklen_t len;
	struct sockaddr_un un;
	const struct ckpt_process_fd *sock;
};

/* The application's sockets, each listed once. */
struct app_socket_set {
	struct ckpt_process_fd *sock; /* sorted by inode */
	size_t n, size;
	struct unix_socket_bound_name
		*names; /* the UNIX datagram sockets, sorted by name; listed on first use */
	size_t n_names, names_size;
	uint8_t *records;
	size_t len, room;
	bool relayed;	  /* ssi-streams relays the sockets that outside programs use */
	bool shadow;	  /* the connections of outside programs are not saved */
	pid_t pid, inner; /* cached translation */
};

void app_socket_set_add(void *sockets, const struct ckpt_process_fd *f);
void app_socket_set_sort(struct app_socket_set *s);
void app_socket_set_free(struct app_socket_set *s);
/* Returns NULL if the socket is not the application's. */
const struct ckpt_process_fd *app_socket_set_find_by_inode(const struct app_socket_set *s, ino_t inode);

/* `f` and `other` are the sockets of the record; `other` may be NULL. socket_record_append() extends the data. */
size_t socket_record_begin(struct app_socket_set *s, enum record_kind kind, const struct ckpt_process_fd *f,
			   const struct ckpt_process_fd *other);
void socket_record_append(struct app_socket_set *s, size_t record, const void *data, size_t len);
/* Starts a record as a copy of `r`, without its data. */
size_t socket_record_begin_from_header(struct app_socket_set *s, const struct socket_state_record *r);
int socket_records_write(const struct app_socket_set *s, const char *dir);

/* Calls fn for every record, continuing after errors. Returns the first error. The file may be missing. */
typedef int record_fn(void *arg, const struct socket_state_record *r, const uint8_t *data);
int socket_records_for_each(const char *dir, record_fn *fn, void *arg);
/* record_reader.c does the same for a `path` relative to `dir`. */
int socket_records_read(int dir, const char *path, record_fn *fn, void *arg);

/* The processes that records refer to. */
struct ns_to_host_pid_map {
	struct pid_pair {
		pid_t inner, host;
	} *pair; /* sorted; freed by the caller */
	size_t n;
};

struct ns_to_host_pid_map ns_pid_map_build(const pid_t *pids);
/* Returns 0 if there is no such process. */
pid_t ns_pid_map_find_host_pid(const struct ns_to_host_pid_map *h, pid_t inner);
/* Returns a duplicate of the socket, or -errno. */
int socket_ref_dup_fd(const struct ns_to_host_pid_map *h, struct socket_ref ref);

/* ---- errors.c ---- */

/* Saves the addresses of a TCP connection that has ended, and its pending error. */
int tcp_closed_socket_save(struct app_socket_set *s, const struct ckpt_process_fd *f);
int udp_pending_errors_save(struct app_socket_set *s, const struct ckpt_process_fd *f);
/* Restores a RECORD_TCP_ENDS or a RECORD_TCP_ERROR. */
int tcp_closed_socket_restore(int fd, const struct socket_state_record *r, const uint8_t *data);
int udp_pending_errors_restore(int fd, const struct socket_state_record *r, const uint8_t *data);
/* Returns true if the connection has ended, and a later one has its addresses. */
bool tcp_closed_socket_is_superseded(const struct ckpt_process_fd *f);
/* Returns false if the restored socket will report ECONNRESET instead. */
bool tcp_errno_is_restorable(int error);

/* ---- peer_checks.c ---- */

/* Adds the losses of a UNIX listener whose own PID, or that of a waiting client, cannot be restored. */
void unix_listener_check_pid(struct migration_check *c, const struct ckpt_process_fd *f);
void unix_client_check_name(struct migration_check *c, const struct app_socket_set *s,
			    const struct ckpt_process_fd *f);
void unix_backlog_check_pids(struct migration_check *c, const struct app_socket_set *s,
			     const struct ckpt_process_fd *f);

/* ---- unix_backlog.c ---- */

/* Returns the number of the application's sockets that wait in this listener's queue, or -errno. */
int unix_backlog_save(struct app_socket_set *s, const struct ckpt_process_fd *f);
/* Returns true if unix_backlog_save() can read the queue. */
bool unix_backlog_can_be_saved(const struct app_socket_set *s, const struct ckpt_process_fd *f);
/* Closes the listeners that unix_backlog_save() has kept, after removing the saved connections if `drain`. */
void unix_backlog_close_held_listeners(bool drain);
int unix_backlog_load_next_client_creds(const struct socket_state_record *r, const uint8_t *data);
/*
 * `client` is -1 if the client had closed its socket. This changes the IDs of the calling process. Returns -ESRCH if the
 * connection has lost only its client's PID.
 */
int unix_backlog_restore(int listener, int client, const struct socket_state_record *r, const uint8_t *data);
int unix_pending_reset_save(struct app_socket_set *s, const struct ckpt_process_fd *f);
int unix_pending_reset_restore(int fd, const struct socket_state_record *r, const uint8_t *data);

/* The address at which this process reaches a socket. `file` is -1, or an fd that the caller closes. */
struct unix_socket_connect_address {
	struct sockaddr_un un;
	socklen_t len;
	int file;
};

struct unix_socket_connect_address unix_socket_get_connect_address(int fd);

/* ---- unix_senders.c ---- */

/* Returns true if the program receives credentials with this socket's messages. */
bool unix_socket_has_passcred(int fd);
/* Returns false if the unread messages cannot be sent again, because their sender is closed or outside. */
bool unix_messages_can_be_resent(const struct app_socket_set *s, const struct ckpt_process_fd *f, int fd);
/* Returns true if ssi-streams, and not CRIU, saves the unread messages. */
bool unix_socket_is_relayed(const struct app_socket_set *s, const struct ckpt_process_fd *f, int fd);
int unix_message_senders_save(struct app_socket_set *s, const struct ckpt_process_fd *f);
/* `sender` is -1 if it is not one of the application's sockets. */
int unix_message_requeue_from_saved_sender(const struct ns_to_host_pid_map *h, int fd, int sender,
					   const struct socket_state_record *r, const uint8_t *data);
/* Adds a RECORD_UNIX_UNSENT if the RECORD_UNIX_SENDER `r` says that the application sent this datagram. */
bool unix_datagram_add_resend_record(struct app_socket_set *s, const struct socket_state_record *r,
				     const uint8_t *data, struct iovec datagram);
/* Leaves *out unchanged unless the RECORD_UNIX_SENDER `r` has credentials. */
void unix_datagram_read_credentials(const struct socket_state_record *r, const uint8_t *data,
				    struct ucred *out);
int unix_datagram_resend_from_record(const struct ns_to_host_pid_map *h, int fd, int sender,
				     const struct socket_state_record *r, const uint8_t *data);

/* ---- unix_held.c ---- */

/* Records which kinds of named senders the unread datagrams of a relayed socket have. */
void unix_relayed_dgram_record_sender_kinds(const struct ckpt_process_fd *f, bool own, bool foreign);
/* Forgets the sockets, after removing the migrated datagrams from them if `drain`. */
void unix_relayed_dgram_release_sockets(bool drain);

/* ---- blockers.c ---- */

struct migration_blocker {
	const char *reason, *remedy;
	enum error_kind kind;
};

/* Returns the reason why the socket cannot be migrated at this moment, or NULL. */
const struct migration_blocker *socket_find_migration_blocker(const struct app_socket_set *s,
							      const struct ckpt_process_fd *f);

struct migration_check;
/* Records the loss of a pending error or an error queue that cannot be recreated. */
void socket_check_errors(struct migration_check *c, const struct ckpt_process_fd *f);

static inline bool socket_is_inet_protocol(const struct open_socket *s, int type, int protocol)
{
	return (s->family == AF_INET || s->family == AF_INET6) && s->type == type && s->protocol == protocol;
}

static inline bool socket_is_tcp(const struct open_socket *s)
{
	return socket_is_inet_protocol(s, SOCK_STREAM, IPPROTO_TCP);
}

static inline bool socket_is_udp(const struct open_socket *s)
{
	return socket_is_inet_protocol(s, SOCK_DGRAM, IPPROTO_UDP);
}

/* An accepted connection shares the file of its listener, but does not own it. */
static inline bool unix_socket_owns_path(const struct open_socket *s)
{
	return s->flags & OPEN_SOCKET_PATH && (s->type == SOCK_DGRAM || s->state != TCP_ESTABLISHED);
}

#endif
