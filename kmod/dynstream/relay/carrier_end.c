// SPDX-License-Identifier: GPL-2.0
/* Non-blocking reads and writes on the UNIX socket or pipe of a stream. */
#include <linux/fs.h>
#include <linux/net.h>
#include <net/sock.h>
#include <net/tcp_states.h>

#include "carrier_end.h"
#include "carrier_pipe.h"
#include "carrier_ring.h"

int end_kind_of(struct file *end, unsigned int flags)
{
	struct socket *sock = sock_from_file(end);

	if ((flags & SSI_CARRIER_READS && !(end->f_mode & FMODE_READ)) ||
	    (flags & SSI_CARRIER_WRITES && !(end->f_mode & FMODE_WRITE)))
		return -EBADF;
	if (S_ISFIFO(file_inode(end)->i_mode))
		return carrier_pipe_supported(end) ? END_PIPE : -EOPNOTSUPP;
	if (!sock || sock->sk->sk_family != AF_UNIX || READ_ONCE(sock->sk->sk_state) != TCP_ESTABLISHED)
		return -EOPNOTSUPP;
	if (sock->type == SOCK_STREAM)
		return END_BYTES;
	return sock->type == SOCK_SEQPACKET ? END_MESSAGES : -EOPNOTSUPP;
}

/*
 * Inspect the queue directly. MSG_PEEK would advance SO_PEEK_OFF and could not distinguish an empty message
 * from EOF.
 */
ssize_t end_next_message(struct file *end)
{
	struct sk_buff_head *queue = &sock_from_file(end)->sk->sk_receive_queue;
	struct sk_buff *skb;
	ssize_t len;

	spin_lock(&queue->lock);
	skb = skb_peek(queue);
	len = skb ? (ssize_t)skb->len : -EAGAIN;
	spin_unlock(&queue->lock);
	return len;
}

ssize_t end_read(struct file *end, struct span *to)
{
	struct socket *sock = sock_from_file(end);
	struct msghdr msg = {};
	int n;

	if (!sock)
		return carrier_pipe_read(end, to);
	n = kernel_recvmsg(sock, &msg, to->part, ARRAY_SIZE(to->part), to->len, MSG_DONTWAIT);
	return n >= 0 && msg.msg_flags & MSG_CTRUNC ? -EXDEV : n;
}

/* Pass explicit credentials. Otherwise the message would carry those of the kernel worker, which is root. */
ssize_t end_write(struct file *end, struct span *from, pid_t sender)
{
	struct socket *sock = sock_from_file(end);
	struct {
		struct cmsghdr head;
		struct ucred who;
	} control = {
		{CMSG_LEN(sizeof(struct ucred)), SOL_SOCKET, SCM_CREDENTIALS},
		{sender, from_kuid(&init_user_ns, file_inode(end)->i_uid),
		 from_kgid(&init_user_ns, file_inode(end)->i_gid)},
	};
	struct msghdr msg = {.msg_control = &control,
			     .msg_controllen = sizeof(control),
			     .msg_flags = MSG_DONTWAIT | MSG_NOSIGNAL};

	if (!sock)
		return carrier_pipe_write(end, from);
	return kernel_sendmsg(sock, &msg, from->part, ARRAY_SIZE(from->part), from->len);
}
