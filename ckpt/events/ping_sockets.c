// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates ping sockets, which CRIU has saved as UDP sockets (ckpt/preload/sockets/sockets.c). They get their protocol back
 * in the images, and their address and echo identifier after the restore, because CRIU 4.2 does not bind them.
 */
#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/criu/criu_fds.h"
#include "ckpt/criu/criu_image.h"
#include "ckpt/events/parts.h"
#include "ckpt/events/preload.h"
#include "userland/lib/util/cleanup.h"

static bool is_listed(const struct protobuf_reader *inodes, uint32_t inode)
{
	for (const unsigned char *at = inodes->at; at + sizeof(inode) <= inodes->end; at += sizeof(inode))
		if (memcmp(at, &inode, sizeof(inode)) == 0)
			return true;
	return false;
}

static enum entry_field put_protocol(void *inodes, struct protobuf_reader entry, FILE *out)
{
	struct protobuf_reader sock = protobuf_get_field(entry, ENTRY_INET).bytes;

	if (!sock.at || !is_listed(inodes, (uint32_t)protobuf_get_field(sock, INET_INODE).value))
		return ENTRY_NONE;
	fwrite(sock.at, 1, (size_t)(sock.end - sock.at), out);
	protobuf_write_varint_field_to_file(
		out, INET_PROTOCOL,
		protobuf_get_field(sock, INET_FAMILY).value == AF_INET ? IPPROTO_ICMP : IPPROTO_ICMPV6);
	return ENTRY_INET;
}

int ping_sockets_patch_images(int dir)
{
	_free_ unsigned char *inodes = nullptr;
	size_t size = 0;
	int err = criu_image_read_whole_file(dir, PING_SOCKETS_FILE, &inodes, &size);

	if (err)
		return err == -ENOENT ? 0 : err;
	return criu_files_img_rewrite_entries(dir, put_protocol,
					      &(struct protobuf_reader){inodes, inodes + size});
}

/* ---- restore ---- */

static bool is_bound_ping_socket(void *arg, struct protobuf_reader entry)
{
	struct protobuf_reader sock = protobuf_get_field(entry, ENTRY_INET).bytes;
	uint64_t protocol = protobuf_get_field(sock, INET_PROTOCOL).value;

	return (protocol == IPPROTO_ICMP || protocol == IPPROTO_ICMPV6) &&
	       protobuf_get_field(sock, INET_TYPE).value == SOCK_DGRAM &&
	       protobuf_get_field(sock, INET_PORT).value;
}

/* The field `address` occurs once for each 32-bit word. */
static int call_with_address(typeof(bind) *call, int fd, struct protobuf_reader sock, enum inet_field address,
			     enum inet_field port)
{
	struct sockaddr_in6 six = {.sin6_family = AF_INET6,
				   .sin6_port = htons((uint16_t)protobuf_get_field(sock, port).value)};
	struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = six.sin6_port};
	bool ipv4 = protobuf_get_field(sock, INET_FAMILY).value == AF_INET;
	struct protobuf_field f;

	for (size_t words = 0; words < 4 && protobuf_decode_next_field(&sock, &f) > 0;)
		if (f.number == address)
			six.sin6_addr.s6_addr32[words++] = (uint32_t)f.value;
	four.sin_addr.s_addr = six.sin6_addr.s6_addr32[0];
	return call(fd, ipv4 ? (void *)&four : (void *)&six, ipv4 ? sizeof(four) : sizeof(six)) < 0 ? -errno
												    : 0;
}

/* Disconnecting releases an identifier that the kernel has chosen. With one that CRIU has bound, bind() fails. */
static int bind_again(void *arg, struct protobuf_reader entry, const struct ckpt_process_fd *f, int fd)
{
	static const struct sockaddr none = {.sa_family = AF_UNSPEC};
	struct protobuf_reader sock = protobuf_get_field(entry, ENTRY_INET).bytes;
	int err = connect(fd, &none, sizeof(none)) < 0
			  ? -errno
			  : call_with_address(bind, fd, sock, INET_ADDRESS, INET_PORT);

	if (err && err != -EINVAL)
		return err;
	return protobuf_get_field(sock, INET_PEER).value
		       ? call_with_address(connect, fd, sock, INET_PEER_ADDRESS, INET_PEER)
		       : 0;
}

int ping_sockets_rebind_after_restore(int dir)
{
	return faccessat(dir, PING_SOCKETS_FILE, F_OK, 0) < 0
		       ? 0
		       : criu_images_for_each_open_file(dir, is_bound_ping_socket, bind_again, nullptr);
}
