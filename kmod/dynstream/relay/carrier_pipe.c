// SPDX-License-Identifier: GPL-2.0
/*
 * pipe_read() and pipe_write() sleep on the pipe's mutex even with IOCB_NOWAIT, and splice() holds that mutex
 * for as long as it waits for a socket. A carrier serves other streams too, so it only tries the mutex,
 * and uses the splice helpers that expect the mutex to be held.
 */
#include <linux/fs.h>
#include <linux/fsnotify.h>
#include <linux/mm.h>
#include <linux/pipe_fs_i.h>
#include <linux/poll.h>
#include <linux/splice.h>

#include "carrier_pipe.h"
#include "carrier_ring.h"

static struct pipe_inode_info *pipe_of(struct file *end)
{
	return file_inode(end)->i_pipe;
}

bool carrier_pipe_supported(struct file *end)
{
	return !pipe_has_watch_queue(pipe_of(end));
}

static int copy_from_buffer(struct pipe_inode_info *pipe, struct pipe_buffer *buf, struct splice_desc *sd)
{
	return copy_page_to_iter(buf->page, buf->offset, sd->len, sd->u.data) ?: -EFAULT;
}

ssize_t carrier_pipe_read(struct file *end, struct span *to)
{
	struct pipe_inode_info *pipe = pipe_of(end);
	struct iov_iter iter;
	struct splice_desc sd = {.total_len = to->len, .flags = SPLICE_F_NONBLOCK, .u.data = &iter};
	ssize_t n;

	iov_iter_kvec(&iter, ITER_DEST, to->part, ARRAY_SIZE(to->part), to->len);
	if (!mutex_trylock(&pipe->mutex))
		return -EBUSY;
	n = __splice_from_pipe(pipe, &sd, copy_from_buffer);
	mutex_unlock(&pipe->mutex);
	if (n > 0)
		fsnotify_access(end);
	return n;
}

/* Append a small write to the last buffer, as pipe_write() does, so that it does not use a whole slot. */
static bool merge(struct pipe_inode_info *pipe, struct iov_iter *from)
{
	struct pipe_buffer *last = pipe_buf(pipe, pipe->head - 1);
	size_t len = iov_iter_count(from);

	if (pipe_empty(pipe->head, pipe->tail) || !(last->flags & PIPE_BUF_FLAG_CAN_MERGE) ||
	    last->offset + last->len + len > PAGE_SIZE)
		return false;
	last->len += copy_page_from_iter(last->page, last->offset + last->len, len, from);
	return true;
}

/* The buffers may outlive the module, so their operations are the kernel's own. */
static ssize_t add_page(struct pipe_inode_info *pipe, struct iov_iter *from)
{
	struct pipe_buffer buf = {.ops = &nosteal_pipe_buf_ops, .flags = PIPE_BUF_FLAG_CAN_MERGE};

	if (pipe_full(pipe->head, pipe->tail, pipe->max_usage))
		return -EAGAIN;
	buf.page = alloc_page(GFP_HIGHUSER | __GFP_ACCOUNT);
	if (!buf.page)
		return -ENOMEM;
	buf.len = copy_page_from_iter(buf.page, 0, PAGE_SIZE, from);
	return add_to_pipe(pipe, &buf);
}

static ssize_t write_locked(struct pipe_inode_info *pipe, struct iov_iter *from)
{
	size_t len = iov_iter_count(from), done = 0;
	ssize_t n = 0;

	if (!pipe->readers)
		return -EPIPE;
	if (merge(pipe, from))
		return len;
	while (done < len && (n = add_page(pipe, from)) > 0)
		done += n;
	return done ?: n;
}

ssize_t carrier_pipe_write(struct file *end, struct span *from)
{
	struct pipe_inode_info *pipe = pipe_of(end);
	struct iov_iter iter;
	ssize_t n;

	iov_iter_kvec(&iter, ITER_SOURCE, from->part, ARRAY_SIZE(from->part), from->len);
	if (!mutex_trylock(&pipe->mutex))
		return -EBUSY;
	n = write_locked(pipe, &iter);
	mutex_unlock(&pipe->mutex);
	if (n > 0) {
		wake_up_interruptible_sync_poll(&pipe->rd_wait, EPOLLIN | EPOLLRDNORM);
		kill_fasync(&pipe->fasync_readers, SIGIO, POLL_IN);
		fsnotify_modify(end);
	}
	return n;
}
