/* SPDX-License-Identifier: GPL-2.0 WITH Linux-syscall-note */
/*
 * Carriers in the dynstream module: the kernel relays the data of UNIX sockets and pipes to and from
 * another node.
 *
 * program === end --[ stream ]--+                     +--[ stream ]-- end === program
 *                               +-- carrier == TLS ===+
 * holder: write(), read() ------+                     +-- holder
 *
 * A carrier is an open file of SSI_CARRIER_DEVICE with a kTLS-encrypted TCP connection, the "wire". The
 * "holder" is the process that has the file open. The wire multiplexes the frames of many streams, each of
 * which has a local socket or pipe, its "end". For an attached stream the kernel produces and consumes the
 * DATA and TAKEN (acknowledgement) frames; the holder handles all other frames. The other node cannot tell
 * whether a stream is attached here, so each node may attach or detach a stream at any time.
 *
 * The kernel handles only steady data transfer. On any other event it halts the stream without losing data,
 * and the holder detaches the stream and continues in user space. After a halt, all frames of that stream
 * go to the holder, in order.
 *
 * operation  call                        purpose
 * create     SSI_CARRIER_CREATE          turn the file into a carrier
 * attach     SSI_CARRIER_ATTACH          hand a stream and its in-flight data to the kernel
 * suspend    SSI_CARRIER_SUSPEND         release the end of a stream and get a handle
 * wake up    SSI_CARRIER_WAKE            resume by handle, with the same end or another one
 * unattach   SSI_CARRIER_UNATTACH        take back a stream and its in-flight data
 * wait       SSI_CARRIER_WAIT, poll()    wait for a halted stream (EPOLLPRI)
 * send       write(), poll()             send the holder's frames (EPOLLOUT)
 * receive    read(), poll()              receive frames for the holder (EPOLLIN)
 * query      SSI_CARRIER_QUERY, _STATUS  get the state of a stream or of the carrier
 * stop       SSI_CARRIER_STOP            return the TCP connection to the holder
 *
 * write() accepts as many complete frames as fit and returns their total length, or -EINVAL if the first
 * frame is incomplete or invalid. read() returns complete frames, or -EMSGSIZE if the first does not fit.
 * Both block unless O_NONBLOCK is set. read() returns 0 after the other node's last frame. After the connection
 * breaks, it returns the frames already received and then the error, and write() returns -EPIPE.
 * Streams can still be detached then. close()
 * discards the streams and their buffered data.
 *
 * open() requires CAP_SYS_ADMIN, because a program that asks for the credentials of relayed data gets the
 * holder's PID and the owner of the end. Any call may return -EFAULT, -ENOMEM or -EINTR; -EINVAL for an
 * unknown flag or a non-zero reserved field; -EBADFD if the file is of the wrong kind for the call; and
 * -ENOENT for a stream number that is not attached. A failed call has no effect.
 *
 * The module cannot be unloaded while such a file is open; /proc/net/SSI_CARRIER_PROC lists the holders.
 * While the module parameter `carry` is N, CREATE and ATTACH return -ENODEV, and STATUS asks the holders to
 * release their carriers.
 */
#ifndef _UAPI_SSI_CARRIER_H
#define _UAPI_SSI_CARRIER_H

#include <linux/ioctl.h>
#include <linux/types.h>

#define SSI_CARRIER_DEVICE  "ssi-carrier" /* in /dev */
#define SSI_CARRIER_PROC    "ssi_carriers"
#define SSI_CARRIER_VERSION 2 /* raised for incompatible changes, not for additions */
#define SSI_CARRIER_NAME    64
#define SSI_CARRIER_STREAMS 1024 /* maximum per carrier; each stream allocates two windows */

/* ---- wire format ---- */

/*
 * Bytes are numbered by their offset from the start of the stream, separately in each direction. The sender
 * keeps sent data until the receiver has delivered it, and never has more than one window in flight.
 */
#define SSI_CARRIER_WINDOW    (256 << 10)
#define SSI_CARRIER_PAYLOAD   (32 << 10) /* maximum payload of DATA */
#define SSI_CARRIER_FRAME_MAX (65 << 10) /* maximum size of any frame */
/* acknowledgement threshold: for fewer bytes, TAKEN may wait for DATA in the other direction */
#define SSI_CARRIER_TELL (32 << 10)

struct ssi_carrier_frame {
	__be32 len; /* length of the rest of the frame, including the payload */
	__u8 kind;
	__be64 number; /* stream number */
} __attribute__((packed));

/* A frame without this bit in its kind has no stream number, and is always for the holder. */
#define SSI_CARRIER_OF_STREAM 0x80
#define SSI_CARRIER_DATA      0x84 /* payload: the next bytes of the stream */
#define SSI_CARRIER_TAKEN     0x86 /* payload: a __be64 offset up to which all bytes were delivered */

/* ---- carriers ---- */

/*
 * The holder must have written only complete frames to the connection, and nothing else may read or write
 * it until STOP or close(). Errors: -EPROTONOSUPPORT for a different version, -ENOTSOCK, and -ENOKEY if the
 * socket is not TCP with kTLS in both directions.
 */
struct ssi_carrier_create {
	__u32 version;
	__s32 wire;
	__u64 begun;	 /* address of a partial frame that the holder has already read */
	__u32 begun_len; /* at most the size of one frame */
	__u32 reserved;
	char name[SSI_CARRIER_NAME]; /* for display and filters: printable, no spaces, NUL-terminated */
};

struct ssi_carrier_status {
	__u64 sent, received; /* plaintext bytes; the holder enforces the key's usage limit */
	__u32 streams;
	__u32 flags;
};

#define SSI_CARRIER_UNWANTED (1U << 0) /* the module parameter `carry` is N */

/* ---- streams ---- */

#define SSI_CARRIER_READS  (1U << 0) /* the kernel reads from the end (direction `out`) */
#define SSI_CARRIER_WRITES (1U << 1) /* the kernel writes to the end (direction `in`) */

enum ssi_carrier_state {
	SSI_CARRIER_FLOWS,
	SSI_CARRIER_SUSPENDED,
	/* The remaining states mean that the stream has halted, and give the cause. */
	SSI_CARRIER_HALT_FRAME, /* a frame that the kernel cannot handle; read() returns it */
	SSI_CARRIER_HALT_END, /* EOF, hang-up, urgent data, an error, an oversized message or a locked pipe */
	/*
	 * The end delivered control data (file descriptors, or credentials because of SO_PASSCRED). It is
	 * lost together with its data bytes.
	 */
	SSI_CARRIER_HALT_CONTROL,
};

/*
 * One direction of a stream. If the end preserves message boundaries, each message is stored as `__be32
 * length | data`.
 */
struct ssi_carrier_flow {
	__u64 base; /* offset of the first buffered byte */
	/* out: next offset to send, in base..base + len; in: last offset acknowledged, <= base */
	__u64 mark;
	__u64 data; /* address of the data; for UNATTACH, of a buffer of one window */
	__u32 len;  /* at most SSI_CARRIER_WINDOW */
	__u32 reserved;
};

/*
 * ATTACH reads all fields except `state`. The end is a pipe or a connected UNIX socket (SOCK_STREAM or
 * SOCK_SEQPACKET); nothing else may use it in the relayed directions. The kernel takes over the stream's
 * frames that the holder has not read yet. Errors: -EEXIST, -ENOSPC for too many streams, -EBADF if the end
 * is not open for the requested directions, and -EOPNOTSUPP for another file type.
 *
 * QUERY and UNATTACH read `number` and fill in the rest, in any state. UNATTACH also reads both `data`
 * fields. WAIT reports a halted stream until it is detached. It returns -EAGAIN with O_NONBLOCK and -EPIPE
 * if the connection is broken.
 */
struct ssi_carrier_stream {
	__u64 number;
	__s32 end;
	__u16 flags;
	__u16 state;
	struct ssi_carrier_flow out, in;
};

/*
 * SUSPEND reads `number` and returns `handle`, or -EBUSY if the stream is not in state FLOWS. Data that
 * arrives during the suspension is buffered, up to one window. WAKE reads all fields and needs an end of
 * the same type. A handle is valid once: WAKE returns -ESTALE if the handle is from another suspension or
 * the stream has halted since.
 */
struct ssi_carrier_handle {
	__u64 number, handle;
	__s32 end;
	__u32 reserved;
};

/* ---- filters ---- */

/*
 * FILTER turns a file of the device into a filter until it is closed. The filter observes the bytes that
 * the kernel reads from a stream's end (out) and writes to it (in), on any present or future carrier of the
 * given name in the caller's network namespace. It always counts the bytes and never modifies them.
 *
 * A mirror is a regular file, open for writing, that receives a copy of the bytes from its current position
 * on. Writing to it blocks the whole carrier and all calls of the holder. Mirroring stops at the first
 * error, or with EFBIG at `mirror_max`. -EBADF and -EOPNOTSUPP are as for ATTACH.
 */
struct ssi_carrier_filter {
	char name[SSI_CARRIER_NAME];
	__u64 number;
	__u32 flags;
	__u32 reserved;
	__s32 mirror_out, mirror_in; /* file descriptors, or -1 for no mirror */
	__u64 mirror_max;	     /* maximum bytes per mirror */
};

#define SSI_CARRIER_CHECKSUM (1U << 0)

struct ssi_carrier_seen {
	__u64 first;	    /* offset of the first observed byte */
	__u64 bytes;	    /* number of bytes observed */
	__u64 missed;	    /* bytes missed in between, while the stream was detached */
	__u32 crc32;	    /* zlib-compatible CRC-32 of the observed bytes */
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
 * STOP returns the TCP connection to the holder. read() then returns everything that the kernel has read,
 * including a partial frame, and then 0. Errors: -EBUSY if streams are attached, -EAGAIN if data is still
 * unsent, and -EPIPE if the connection is broken.
 */
#define SSI_CARRIER_STOP   _IO(SSI_CARRIER_IOC, 9)
#define SSI_CARRIER_FILTER _IOW(SSI_CARRIER_IOC, 10, struct ssi_carrier_filter)
#define SSI_CARRIER_RESULT _IOR(SSI_CARRIER_IOC, 11, struct ssi_carrier_result)

#endif
