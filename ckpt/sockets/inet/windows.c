// SPDX-License-Identifier: GPL-2.0
/*
 * Reopens the receive windows of connections that CRIU restored. Unread data takes less memory after a
 * restore than in its original segments, so a buffer that was full may now have space.
 *
 * The kernel advertises the new window in the probes that it sends when leaving repair mode or when it
 * waits for a window itself. Those probes have old sequence numbers, so the peer ignores their window. The
 * kernel nevertheless considers the window advertised and sends no update when the program reads. The peer
 * would then stall until its next zero-window probe, up to two minutes later. To prevent that, a valid ACK
 * is sent before the program resumes.
 */
#include "ckpt/sockets/inet/windows.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/criu_image.h"
#include "ckpt/proc/fds.h"
#include "ckpt/proc/pending_sockets.h"
#include "ckpt/sockets/sockopt.h"
#include "ckpt/sockets/tcp_repair.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/grow.h"

/* ---- finding closed windows in the images ---- */

enum stream_field {
	STREAM_UNREAD = 1,
	STREAM_NEXT = 2,
	STREAM_MSS = 7,
	STREAM_WINDOW = 16,
	STREAM_SINCE = 17
};

#define NUMBERS_MAX 256 /* maximum size of the header before the queue data */

static uint32_t number(struct protobuf_reader stream, enum stream_field field)
{
	return (uint32_t)protobuf_get_field(stream, field).value;
}

/* Returns true if unread data had shrunk the advertised window to less than two segments. */
static bool was_closed(int dir, const char *name)
{
	_close_ int fd = openat(dir, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	unsigned char head[NUMBERS_MAX];
	ssize_t n = fd < 0 ? -1 : read(fd, head, sizeof(head));
	struct protobuf_reader file = {head, head + (n < 0 ? 0 : n)}, stream;
	int32_t left;

	if (criu_image_check_and_skip_magic(&file, CRIU_IMAGE_STREAM) < 0 ||
	    criu_image_next_entry(&file, &stream) <= 0)
		return false;
	left = (int32_t)(number(stream, STREAM_SINCE) + number(stream, STREAM_WINDOW) -
			 number(stream, STREAM_NEXT));
	return number(stream, STREAM_UNREAD) && left < 2 * (int32_t)number(stream, STREAM_MSS);
}

/*
 * Returns the 0-terminated list of restored processes if any window was closed, and NULL otherwise. The
 * caller frees it.
 */
static pid_t *pids_if_window_closed(const char *images)
{
	size_t n = 0, size = 0;
	bool closed = false;
	pid_t *pids = nullptr;
	unsigned int id;
	int end;

	dir_each(e, opendir(images)) {
		pids = grow(pids, &size, n * sizeof(*pids), 2 * sizeof(*pids));
		if (sscanf(e.name, "ids-%d.img%n", &pids[n], &end) == 1 && !e.name[end])
			n++;
		else if (!closed && sscanf(e.name, "tcp-stream-%x.img%n", &id, &end) == 1)
			closed = was_closed(e.dir, e.name);
	}
	if (closed)
		pids[n] = 0;
	else
		free(take_ptr(pids));
	return pids;
}

/* ---- sending the window update ---- */

static int get_option(int fd, int level, int name, int otherwise)
{
	socklen_t len = sizeof(otherwise);

	getsockopt(fd, level, name, &otherwise, &len);
	return otherwise;
}

static bool get_window(int fd, struct tcp_repair_window *w)
{
	socklen_t len = sizeof(*w);

	return getsockopt(fd, IPPROTO_TCP, TCP_REPAIR_WINDOW, w, &len) == 0;
}

/*
 * Peeking at data makes the kernel send an ACK if the window has at least doubled. Set the recorded window
 * to half its value to trigger that, which also ensures that no smaller window is advertised.
 */
static void trigger_ack(int fd)
{
	struct tcp_repair_window believed, half, now;
	uint32_t next = tcp_repair_get_sequence(fd);
	int32_t left;
	char byte;

	if (!get_window(fd, &believed))
		return;
	left = (int32_t)(believed.rcv_wup + believed.rcv_wnd - next);
	half = believed;
	half.rcv_wup = next;
	half.rcv_wnd = left > 0 ? ((uint32_t)left + 1) / 2 : 0;
	setsockopt(fd, IPPROTO_TCP, TCP_REPAIR_WINDOW, &half, sizeof(half));
	recv(fd, &byte, sizeof(byte), MSG_PEEK | MSG_DONTWAIT);
	if (get_window(fd, &now) && now.rcv_wup == half.rcv_wup && now.rcv_wnd == half.rcv_wnd)
		setsockopt(fd, IPPROTO_TCP, TCP_REPAIR_WINDOW, &believed, sizeof(believed));
}

/* Saves and restores SO_REUSEADDR, which repair mode clears. */
static void send_window_update(int fd)
{
	int reuse = get_option(fd, SOL_SOCKET, SO_REUSEADDR, 0),
	    peek = get_option(fd, SOL_SOCKET, SO_PEEK_OFF, -1);

	sockopt_set(fd, SOL_SOCKET, SO_PEEK_OFF, -1);
	tcp_repair_begin(fd);
	tcp_repair_select_queue(fd, TCP_RECV_QUEUE);
	trigger_ack(fd);
	tcp_repair_end(fd, false);
	sockopt_set(fd, SOL_SOCKET, SO_REUSEADDR, reuse);
	sockopt_set(fd, SOL_SOCKET, SO_PEEK_OFF, peek);
}

static void update_socket_once(void *arg, const struct ckpt_process_fd *f)
{
	struct holding *h = arg;
	const struct holding_sock *is = S_ISSOCK(f->st.st_mode) ? holding_connection(h, f->st.st_ino)
								: nullptr;
	_close_ int fd = is && is->waiting ? fds_dup_from_process(f) : -1;

	if (fd < 0)
		return;
	send_window_update(fd);
	h->sock[is - h->sock].waiting = 0;
}

void windows_announce(const char *images)
{
	_free_ pid_t *pids = pids_if_window_closed(images);
	struct holding h = {0};

	if (pids && holding_connections(&h) == 0)
		fds_for_each(pids, update_socket_once, &h);
	free(h.sock);
}
