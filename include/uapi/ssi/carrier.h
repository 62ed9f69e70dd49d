/* SPDX-License-Identifier: GPL-2.0 WITH Linux-syscall-note */
/*
 * Carriers of the module dynstream: the kernel moves the bytes of UNIX sockets and pipes to and from another node.
 *
 *	program === end --[ stream ]--+                     +--[ stream ]-- end === program
 *	                              +-- carrier == TLS ===+
 *	holder: write(), read() ------+                     +-- holder
 *
 * A carrier is an open file of SSI_CARRIER_DEVICE with a TCP connection, its wire, that the kernel encrypts (kTLS).  Its
 * holder is who has that file.  Frames of many streams go over the wire.  For a stream that is attached the kernel
 * makes and takes the frames DATA and TAKEN; all other frames are the holder's.  So the other node cannot tell whether
 * a stream is attached here, and each node decides that by itself, at any time.
 *
 * The kernel does only the steady flow.  At anything else it halts the stream, with nothing lost, and the holder
 * unattaches it and goes on.  From the halt on all frames of that stream are the holder's, in their order.
 *
 *	operation	call				what it does
 *	create		SSI_CARRIER_CREATE		makes the file a carrier
 *	attach		SSI_CARRIER_ATTACH		gives it a stream, with what is on its way
 *	suspend		SSI_CARRIER_SUSPEND		lets go of the end of a stream, for a handle
 *	wake up		SSI_CARRIER_WAKE		goes on, with the handle and the same end or another one
 *	unattach	SSI_CARRIER_UNATTACH		takes a stream back, with what is on its way
 *	wait		SSI_CARRIER_WAIT, poll()	for a stream that has halted: EPOLLPRI
 *	send		write(), poll()			frames of the holder: EPOLLOUT
 *	receive		read(), poll()			frames for the holder: EPOLLIN
 *	query		SSI_CARRIER_QUERY, _STATUS	how far a stream is; the carrier
 *	stop		SSI_CARRIER_STOP		gives the wire back
 *
 * write() takes whole frames, as many as there is room for, and returns their length.  -EINVAL: the first is not whole,
 * or is no frame.  read() gives whole frames; -EMSGSIZE: the first does not fit.  Both wait, unless the file has
 * O_NONBLOCK.  When the wire is broken read() gives what came before, then 0 or the error, and write() says -EPIPE.  The
 * streams can still be unattached then.  close() drops them, and what they keep.
 *
 * open() needs CAP_SYS_ADMIN: who reads an end and asks for credentials is told the holder's process and the owner of
 * the end.  Each call may say -EFAULT, -ENOMEM, -EINTR; -EINVAL for an unknown flag or a reserved field that is not 0;
 * -EBADFD when the file is not what the call is for; -ENOENT for a number that is not attached.  A call that fails has
 * changed nothing.
 *
 * The module stays as long as such a file is open; /proc/net/SSI_CARRIER_PROC says whose they are.  While its
 * parameter `carry` is N, CREATE and ATTACH say -ENODEV, and STATUS asks the holders to give up what they have.
 */
#ifndef _UAPI_SSI_CARRIER_H
#define _UAPI_SSI_CARRIER_H

#include <linux/ioctl.h>
#include <linux/types.h>

#define SSI_CARRIER_DEVICE  "ssi-carrier" /* in /dev */
#define SSI_CARRIER_PROC    "ssi_carriers"
#define SSI_CARRIER_VERSION 1 /* raised when a meaning changes; additions leave it */
#define SSI_CARRIER_NAME    64
#define SSI_CARRIER_STREAMS 1024 /* of one carrier; each takes two windows of memory */

/* ---- the wire ---- */

/*
 * A byte of a stream has a number, from the first that ever went in its direction.  The sender keeps what it has sent
 * until the receiver has passed it on, and never has more than a window on its way.
 */
#define SSI_CARRIER_WINDOW  (256 << 10)
#define SSI_CARRIER_PAYLOAD (32 << 10) /* of one frame, at most */
#define SSI_CARRIER_TELL \
	(32 << 10) /* less than this may stay without a TAKEN, until DATA goes the other way */

struct ssi_carrier_frame {
	__be32 len; /* of what follows this field, payload included */
	__u8 kind;
	__be64 number; /* of the stream */
} __attribute__((packed));

#define SSI_CARRIER_DATA  4 /* the next bytes */
#define SSI_CARRIER_TAKEN 6 /* __be64: all bytes before this one were passed on */

/* ---- carriers ---- */

/*
 * Until STOP or close() nobody else may read or write the wire, and the holder has written whole frames to it.
 * -EPROTONOSUPPORT: another version; -ENOTSOCK; -ENOKEY: it is not TCP with kTLS in both directions.
 */
struct ssi_carrier_create {
	__u32 version;
	__s32 wire;
	__u64 begun;	 /* address of the beginning of a frame that the holder has read already */
	__u32 begun_len; /* at most a frame */
	__u32 reserved;
	char name[SSI_CARRIER_NAME]; /* for people and filters: printable, no spaces, ends with a zero */
};

struct ssi_carrier_status {
	__u64 sent,
		received; /* bytes on the wire, before encryption: the holder sees to the limit of the key */
	__u32 streams;
	__u32 flags;
};

#define SSI_CARRIER_UNWANTED (1U << 0) /* the parameter `carry` is N */

/* ---- streams ---- */

#define SSI_CARRIER_READS  (1U << 0) /* the end is read: `out` flows */
#define SSI_CARRIER_WRITES (1U << 1) /* the end is written: `in` flows */

enum ssi_carrier_state {
	SSI_CARRIER_FLOWS,
	SSI_CARRIER_SUSPENDED,
	/* It has halted, because of ... */
	SSI_CARRIER_HALT_FRAME, /* a frame with its number that is not the steady flow; read() has it */
	SSI_CARRIER_HALT_END, /* its end: end of file, hang-up, urgent data, an error, a message too long to keep */
	/* control data that was read from its end, and is lost with its bytes: descriptors, or SO_PASSCRED is set there */
	SSI_CARRIER_HALT_CONTROL,
};

/* One direction.  Of an end that keeps boundaries each message is `__be32 length | data` in here. */
struct ssi_carrier_flow {
	__u64 base; /* the number of the first byte that is kept */
	__u64 mark; /* out: the next byte to be sent, from base to base + len.  in: the last TAKEN, at most base */
	__u64 data; /* address of the bytes.  UNATTACH: of room for a window */
	__u32 len;  /* at most a window */
	__u32 reserved;
};

/*
 * ATTACH takes all but `state`.  The end is a connected UNIX socket, SOCK_STREAM or SOCK_SEQPACKET, or a pipe; nobody
 * else may use it in the directions that flow.  Frames of the stream that the holder has not read yet are the kernel's.
 * -EEXIST; -ENOSPC: too many; -EBADF: not open for that; -EOPNOTSUPP: another kind of file.
 *
 * QUERY and UNATTACH take `number` and fill in the rest, in any state.  UNATTACH also takes both `data`.
 * WAIT fills in a stream that has halted, until that is unattached.  -EAGAIN with O_NONBLOCK; -EPIPE: the wire is broken.
 */
struct ssi_carrier_stream {
	__u64 number;
	__s32 end;
	__u16 flags;
	__u16 state;
	struct ssi_carrier_flow out, in;
};

/*
 * SUSPEND takes `number` and gives `handle`; -EBUSY: it does not flow.  What comes meanwhile is kept, up to the window.
 * WAKE takes all, and an end of the same kind.  A handle is good once; -ESTALE: it is not that of this suspension, or
 * the stream has halted since.
 */
struct ssi_carrier_handle {
	__u64 number, handle;
	__s32 end;
	__u32 reserved;
};

/* ---- filters ---- */

/*
 * FILTER makes a file of the device a filter, until it is closed.  It sees the bytes that the kernel reads from the end
 * of a stream (out) and writes to it (in), under whichever carrier of that name in the caller's network namespace, also
 * one that comes later.  It counts in any case, and changes nothing.
 *
 * A mirror is a regular file that is open for writing; it gets the bytes from its present position on.  The whole carrier waits for it, and each call of its holder.
 * It ends at the first error, or at `mirror_max` with EFBIG.  -EBADF, -EOPNOTSUPP as above.
 */
struct ssi_carrier_filter {
	char name[SSI_CARRIER_NAME];
	__u64 number;
	__u32 flags;
	__u32 reserved;
	__s32 mirror_out, mirror_in; /* -1: none */
	__u64 mirror_max;	     /* bytes in each */
};

#define SSI_CARRIER_CHECKSUM (1U << 0)

struct ssi_carrier_seen {
	__u64 first;	    /* the number of the first byte that was seen */
	__u64 bytes;	    /* that were seen */
	__u64 missed;	    /* between those: they passed while the stream was not attached */
	__u32 crc32;	    /* of the bytes, as zlib has it */
	__u32 mirror_error; /* errno */
};

struct ssi_carrier_result {
	struct ssi_carrier_seen out, in;
};

#define SSI_CARRIER_IOC 0xD5

#define SSI_CARRIER_CREATE   _IOW(SSI_CARRIER_IOC, 1, struct ssi_carrier_create)
#define SSI_CARRIER_ATTACH   _IOW(SSI_CARRIER_IOC, 2, struct ssi_carrier_stream)
#define SSI_CARRIER_SUSPEND  _IOWR(SSI_CARRIER_IOC, 3, struct ssi_carrier_handle)
#define SSI_CARRIER_WAKE     _IOW(SSI_CARRIER_IOC, 4, struct ssi_carrier_handle)
#define SSI_CARRIER_UNATTACH _IOWR(SSI_CARRIER_IOC, 5, struct ssi_carrier_stream)
#define SSI_CARRIER_WAIT     _IOR(SSI_CARRIER_IOC, 6, struct ssi_carrier_stream)
#define SSI_CARRIER_QUERY    _IOWR(SSI_CARRIER_IOC, 7, struct ssi_carrier_stream)
#define SSI_CARRIER_STATUS   _IOR(SSI_CARRIER_IOC, 8, struct ssi_carrier_status)
/*
 * The wire is the holder's again.  read() gives all that the kernel has read, the beginning of a frame too, and then 0.
 * -EBUSY: streams are attached; -EAGAIN: not all is sent yet; -EPIPE: it is broken.
 */
#define SSI_CARRIER_STOP   _IO(SSI_CARRIER_IOC, 9)
#define SSI_CARRIER_FILTER _IOW(SSI_CARRIER_IOC, 10, struct ssi_carrier_filter)
#define SSI_CARRIER_RESULT _IOR(SSI_CARRIER_IOC, 11, struct ssi_carrier_result)

#endif
