// SPDX-License-Identifier: GPL-2.0
/* File operations and ioctls of /dev/ssi-carrier, and the list in /proc/net. */
#include <linux/miscdevice.h>
#include <linux/module.h>
#include <linux/proc_fs.h>
#include <linux/random.h>
#include <linux/seq_file_net.h>
#include <linux/slab.h>
#include <linux/wait.h>
#include <net/net_namespace.h>

#include "carrier.h"
#include "carrier_device.h"
#include "carrier_filter.h"
#include "carrier_stream.h"

static bool carry = true;
module_param(carry, bool, 0644);
MODULE_PARM_DESC(carry,
		 "Relay streams to other nodes in the kernel; N returns them to user space (default Y)");

/*
 * An open file becomes either a carrier or a filter, once. The pointer is set under `lock` with a
 * store-release and read with a load-acquire.
 */
struct device_file {
	struct mutex lock;
	struct carrier *carrier;
	struct carrier_filter *filter;
};

static struct carrier *carrier_of(const struct file *file)
{
	const struct device_file *d = file->private_data;

	return smp_load_acquire(&d->carrier); /* see struct device_file */
}

/*
 * Wait for one of the events, unless the file is non-blocking. Returns 0 with the carrier's lock held, or
 * -errno without the lock.
 */
static int lock_when(const struct file *file, struct carrier *c, __poll_t events)
{
	DEFINE_WAIT_FUNC(wait, woken_wake_function);
	int err;

	add_wait_queue(&c->wait, &wait);
	while (!(err = mutex_lock_interruptible(&c->lock))) {
		if (file->f_flags & O_NONBLOCK || carrier_events(c) & (events | EPOLLHUP))
			break;
		mutex_unlock(&c->lock);
		err = -EINTR;
		if (signal_pending(current))
			break;
		wait_woken(&wait, TASK_INTERRUPTIBLE, MAX_SCHEDULE_TIMEOUT);
	}
	remove_wait_queue(&c->wait, &wait);
	return err ? -ERESTARTSYS : 0;
}

/* ---- send, receive, wait ---- */

static ssize_t device_write(struct file *file, const char __user *from, size_t len, loff_t *pos)
{
	struct carrier *c = carrier_of(file);
	ssize_t n = c ? lock_when(file, c, EPOLLOUT) : -EBADFD;

	if (n)
		return n;
	n = carrier_send(c, from, len);
	mutex_unlock(&c->lock);
	return n;
}

static ssize_t device_read(struct file *file, char __user *to, size_t len, loff_t *pos)
{
	struct carrier *c = carrier_of(file);
	ssize_t n = c ? lock_when(file, c, EPOLLIN) : -EBADFD;

	if (n)
		return n;
	n = carrier_receive(c, to, len);
	mutex_unlock(&c->lock);
	return n;
}

static __poll_t device_poll(struct file *file, poll_table *table)
{
	struct carrier *c = carrier_of(file);

	if (!c)
		return EPOLLERR;
	poll_wait(file, &c->wait, table);
	guard(mutex)(&c->lock);
	return carrier_events(c);
}

static int ioctl_wait(const struct file *file, struct carrier *c, void __user *user)
{
	struct ssi_carrier_stream arg = {.end = -1};
	int err = lock_when(file, c, EPOLLPRI);

	if (err)
		return err;
	if (list_empty(&c->halted))
		err = c->state == CARRIER_RUNS ? -EAGAIN : -EPIPE;
	else
		stream_query(list_first_entry(&c->halted, struct stream, queue), &arg);
	mutex_unlock(&c->lock);
	return err ?: copy_to_user(user, &arg, sizeof(arg)) ? -EFAULT : 0;
}

/* ---- stream ioctls, called with the carrier locked ---- */

static int ioctl_attach(struct carrier *c, const void __user *user)
{
	struct ssi_carrier_stream arg;

	if (copy_from_user(&arg, user, sizeof(arg)))
		return -EFAULT;
	return READ_ONCE(carry) ? carrier_attach(c, &arg) : -ENODEV;
}

static int ioctl_query(struct carrier *c, void __user *user, bool unattach)
{
	struct ssi_carrier_stream arg;
	struct stream *s;

	if (copy_from_user(&arg, user, sizeof(arg)))
		return -EFAULT;
	if (arg.out.reserved || arg.in.reserved)
		return -EINVAL;
	s = stream_find(c, arg.number);
	if (!s)
		return -ENOENT;
	stream_query(s, &arg);
	if ((unattach && stream_copy_out(s, &arg)) || copy_to_user(user, &arg, sizeof(arg)))
		return -EFAULT;
	if (unattach)
		stream_free(s);
	return 0;
}

static int ioctl_handle(struct carrier *c, void __user *user, bool wake)
{
	struct ssi_carrier_handle arg;
	struct stream *s;

	if (copy_from_user(&arg, user, sizeof(arg)))
		return -EFAULT;
	if (arg.reserved)
		return -EINVAL;
	s = stream_find(c, arg.number);
	if (!s)
		return -ENOENT;
	if (wake)
		return stream_wake(s, &arg);
	if (s->state != SSI_CARRIER_FLOWS)
		return -EBUSY;
	arg.handle = get_random_u64();
	if (copy_to_user(user, &arg, sizeof(arg)))
		return -EFAULT;
	stream_suspend(s, arg.handle);
	return 0;
}

static int ioctl_status(const struct carrier *c, void __user *user)
{
	const struct ssi_carrier_status status = {.sent = c->sent,
						  .received = c->received,
						  .streams = c->n_streams,
						  .flags = READ_ONCE(carry) ? 0 : SSI_CARRIER_UNWANTED};

	return copy_to_user(user, &status, sizeof(status)) ? -EFAULT : 0;
}

static int ioctl_carrier(struct carrier *c, unsigned int cmd, void __user *user)
{
	guard(mutex)(&c->lock);
	switch (cmd) {
	case SSI_CARRIER_ATTACH:
		return ioctl_attach(c, user);
	case SSI_CARRIER_QUERY:
	case SSI_CARRIER_UNATTACH:
		return ioctl_query(c, user, cmd == SSI_CARRIER_UNATTACH);
	case SSI_CARRIER_SUSPEND:
	case SSI_CARRIER_WAKE:
		return ioctl_handle(c, user, cmd == SSI_CARRIER_WAKE);
	case SSI_CARRIER_STATUS:
		return ioctl_status(c, user);
	case SSI_CARRIER_STOP:
		return carrier_stop(c);
	default:
		return -ENOTTY;
	}
}

/* ---- creating a carrier or a filter ---- */

static int ioctl_create(struct device_file *d, const void __user *user)
{
	struct ssi_carrier_create arg;
	struct carrier *c;

	if (copy_from_user(&arg, user, sizeof(arg)))
		return -EFAULT;
	if (!READ_ONCE(carry))
		return -ENODEV;
	guard(mutex)(&d->lock);
	c = d->carrier || d->filter ? ERR_PTR(-EBADFD) : carrier_create(&arg);
	if (!IS_ERR(c))
		smp_store_release(&d->carrier, c); /* see struct device_file */
	return PTR_ERR_OR_ZERO(c);
}

static int ioctl_filter(struct device_file *d, const void __user *user)
{
	struct ssi_carrier_filter arg;
	struct carrier_filter *f;

	if (copy_from_user(&arg, user, sizeof(arg)))
		return -EFAULT;
	guard(mutex)(&d->lock);
	f = d->carrier || d->filter ? ERR_PTR(-EBADFD) : filter_create(&arg);
	if (!IS_ERR(f))
		smp_store_release(&d->filter, f); /* see struct device_file */
	return PTR_ERR_OR_ZERO(f);
}

static int ioctl_result(const struct device_file *d, void __user *user)
{
	struct carrier_filter *f = smp_load_acquire(&d->filter); /* see struct device_file */
	struct ssi_carrier_result result;

	if (!f)
		return -EBADFD;
	filter_result(f, &result);
	return copy_to_user(user, &result, sizeof(result)) ? -EFAULT : 0;
}

static long device_ioctl(struct file *file, unsigned int cmd, unsigned long arg)
{
	void __user *user = (void __user *)arg;
	struct carrier *c = carrier_of(file);

	if (_IOC_TYPE(cmd) != SSI_CARRIER_IOC)
		return -ENOTTY;
	switch (cmd) {
	case SSI_CARRIER_CREATE:
		return ioctl_create(file->private_data, user);
	case SSI_CARRIER_FILTER:
		return ioctl_filter(file->private_data, user);
	case SSI_CARRIER_RESULT:
		return ioctl_result(file->private_data, user);
	case SSI_CARRIER_WAIT:
		return c ? ioctl_wait(file, c, user) : -EBADFD;
	default:
		return c ? ioctl_carrier(c, cmd, user) : -EBADFD;
	}
}

static int device_open(struct inode *inode, struct file *file)
{
	struct device_file *d;

	if (!capable(CAP_SYS_ADMIN))
		return -EPERM;
	d = kzalloc(sizeof(*d), GFP_KERNEL_ACCOUNT);
	if (!d)
		return -ENOMEM;
	mutex_init(&d->lock);
	file->private_data = d;
	return stream_open(inode, file);
}

static int device_release(struct inode *inode, struct file *file)
{
	struct device_file *d = file->private_data;

	if (d->carrier)
		carrier_destroy(d->carrier);
	if (d->filter)
		filter_destroy(d->filter);
	mutex_destroy(&d->lock);
	kfree(d);
	return 0;
}

static const struct file_operations device_fops = {
	.owner = THIS_MODULE,
	.open = device_open,
	.release = device_release,
	.read = device_read,
	.write = device_write,
	.poll = device_poll,
	.unlocked_ioctl = device_ioctl,
	.compat_ioctl = compat_ptr_ioctl,
};

static struct miscdevice device = {
	.minor = MISC_DYNAMIC_MINOR,
	.name = SSI_CARRIER_DEVICE,
	.fops = &device_fops,
	.mode = 0600,
};

/* ---- /proc list of the module's users ---- */

static int proc_show(struct seq_file *seq, void *unused)
{
	carriers_show(seq, seq_file_single_net(seq));
	filters_show(seq, seq_file_single_net(seq));
	return 0;
}

static int __net_init proc_init(struct net *net)
{
	return proc_create_net_single(SSI_CARRIER_PROC, 0400, net->proc_net, proc_show, NULL) ? 0 : -ENOMEM;
}

static void __net_exit proc_exit(struct net *net)
{
	remove_proc_entry(SSI_CARRIER_PROC, net->proc_net);
}

static struct pernet_operations proc_ops = {.init = proc_init, .exit = proc_exit};

int __init carrier_device_init(void)
{
	int err;

	err = carriers_init();
	if (err)
		return err;
	err = register_pernet_subsys(&proc_ops);
	if (err)
		goto undo_carriers;
	err = misc_register(&device);
	if (err)
		goto undo_proc;
	return 0;

undo_proc:
	unregister_pernet_subsys(&proc_ops);
undo_carriers:
	carriers_exit();
	return err;
}

void carrier_device_exit(void)
{
	misc_deregister(&device);
	unregister_pernet_subsys(&proc_ops);
	carriers_exit();
}
