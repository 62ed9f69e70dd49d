// SPDX-License-Identifier: GPL-2.0
/* Count, checksum and mirror the data of relayed streams. */
#include <linux/crc32.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/seq_file.h>
#include <linux/slab.h>
#include <net/net_namespace.h>

#include "carrier_filter.h"
#include "carrier_owner.h"
#include "carrier_ring.h"

struct filter_direction {
	struct ssi_carrier_seen seen;
	u64 next; /* stream offset just after the last observed byte */
	struct file *mirror;
	loff_t at;
};

struct carrier_filter {
	struct list_head entry;
	struct carrier_owner owner;
	u64 number, mirror_max;
	bool checksum;
	struct mutex lock; /* protects `ways`; nests inside filters_lock */
	struct filter_direction ways[FILTER_WAYS];
};

static LIST_HEAD(filters);	    /* modified under both locks below, read under either */
static DECLARE_RWSEM(filters_lock); /* nests inside a carrier's lock */
static DEFINE_MUTEX(shown_lock);    /* innermost lock, for /proc; see carrier.h */

static int mirror_open(struct filter_direction *d, int fd)
{
	if (fd == -1)
		return 0;
	d->mirror = fget(fd);
	if (!d->mirror || !(d->mirror->f_mode & FMODE_WRITE))
		return -EBADF;
	/* kernel_write() rejects files that have a ->write() method, such as those in /proc. */
	if (!S_ISREG(file_inode(d->mirror)->i_mode) || !d->mirror->f_op->write_iter ||
	    d->mirror->f_op->write || d->mirror->f_flags & O_DIRECT)
		return -EOPNOTSUPP;
	d->at = d->mirror->f_pos;
	return 0;
}

static void filter_free(struct carrier_filter *f)
{
	int way;

	for (way = 0; way < FILTER_WAYS; way++)
		if (f->ways[way].mirror)
			fput(f->ways[way].mirror);
	mutex_destroy(&f->lock);
	kfree(f);
}

struct carrier_filter *filter_create(const struct ssi_carrier_filter *arg)
{
	struct carrier_filter *f;
	int err;

	if (arg->flags & ~SSI_CARRIER_CHECKSUM || arg->reserved)
		return ERR_PTR(-EINVAL);
	f = kzalloc(sizeof(*f), GFP_KERNEL_ACCOUNT);
	if (!f)
		return ERR_PTR(-ENOMEM);
	mutex_init(&f->lock);
	f->number = arg->number;
	f->mirror_max = arg->mirror_max;
	f->checksum = arg->flags & SSI_CARRIER_CHECKSUM;
	err = mirror_open(&f->ways[FILTER_OUT], arg->mirror_out);
	err = err ?: mirror_open(&f->ways[FILTER_IN], arg->mirror_in);
	err = err ?: owner_init(&f->owner, arg->name);
	if (err) {
		filter_free(f);
		return ERR_PTR(err);
	}
	down_write(&filters_lock);
	scoped_guard(mutex, &shown_lock) list_add_tail(&f->entry, &filters);
	up_write(&filters_lock);
	return f;
}

void filter_destroy(struct carrier_filter *f)
{
	down_write(&filters_lock);
	scoped_guard(mutex, &shown_lock) list_del(&f->entry);
	up_write(&filters_lock);
	owner_release(&f->owner);
	filter_free(f);
}

void filter_result(struct carrier_filter *f, struct ssi_carrier_result *result)
{
	guard(mutex)(&f->lock);
	result->out = f->ways[FILTER_OUT].seen;
	result->in = f->ways[FILTER_IN].seen;
}

/* Returns 0, or the positive errno that stops the mirror. */
static int mirror_write(struct filter_direction *d, const u8 *data, size_t len, u64 room)
{
	size_t left = min_t(u64, len, room);

	while (left) {
		ssize_t n = kernel_write(d->mirror, data, left, &d->at);

		if (n <= 0)
			return n ? -n : EIO;
		data += n;
		left -= n;
	}
	return len > room ? EFBIG : 0;
}

static void filter_observe(struct carrier_filter *f, struct filter_direction *d, u64 first,
			   const struct span *bytes)
{
	struct ssi_carrier_seen *seen = &d->seen;
	const struct kvec *part;

	guard(mutex)(&f->lock);
	if (!seen->bytes)
		seen->first = first;
	else if (first > d->next)
		seen->missed += first - d->next;
	d->next = first + bytes->len;
	for (part = bytes->part; part < bytes->part + ARRAY_SIZE(bytes->part); part++) {
		if (f->checksum)
			seen->crc32 = ~crc32_le(~seen->crc32, part->iov_base, part->iov_len);
		if (d->mirror && !seen->mirror_error)
			seen->mirror_error =
				mirror_write(d, part->iov_base, part->iov_len, f->mirror_max - seen->bytes);
		seen->bytes += part->iov_len;
	}
}

void filters_observe(const struct carrier_owner *carrier, u64 number, enum filter_way way, u64 first,
		     const struct span *bytes)
{
	struct carrier_filter *f;

	if (list_empty(&filters)) /* lockless; a filter added concurrently starts with the next bytes */
		return;
	guard(rwsem_read)(&filters_lock);
	list_for_each_entry(f, &filters, entry) if (f->number == number &&
						    net_eq(f->owner.net, carrier->net) &&
						    !strcmp(f->owner.name, carrier->name))
		filter_observe(f, &f->ways[way], first, bytes);
}

void filters_show(struct seq_file *seq, const struct net *net)
{
	const struct carrier_filter *f;

	guard(mutex)(&shown_lock);
	list_for_each_entry(f, &filters, entry)
	{
		if (!net_eq(f->owner.net, net))
			continue;
		owner_show(seq, "filter", &f->owner);
		seq_printf(seq, " stream=%llu\n", f->number);
	}
}
