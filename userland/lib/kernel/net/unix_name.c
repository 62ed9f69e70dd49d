// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/net/unix_name.h"

#include <errno.h>
#include <linux/bpf.h>
#include <linux/net.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fault_point.h"

/*
 * connect() on a datagram socket sends nothing. With a datagram peer it only records the address in our
 * socket, and with a stream peer it fails with EPROTOTYPE.
 */
bool unix_path_taken(const char *path)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	_close_ int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (snprintf(sa.sun_path, sizeof(sa.sun_path), "%s", path) >= (int)sizeof(sa.sun_path))
		return true; /* such a long name is unlikely to be bindable */
	return fd < 0 || connect(fd, (struct sockaddr *)&sa, sizeof(sa)) == 0 ||
	       (errno != ECONNREFUSED && errno != ENOENT);
}

bool unix_name_taken(int above, const char *last)
{
	char path[sizeof(struct sockaddr_un)];

	snprintf(path, sizeof(path), "/proc/self/fd/%d/%s", above, last);
	return unix_path_taken(path);
}

/* /proc/net/unix shows each NUL byte as "@". */
static bool is_listed_as(const char *listed, const char *name, size_t len)
{
	if (*listed++ != '@')
		return false;
	for (size_t i = 0; i < len; i++)
		if (listed[i] != (name[i] ?: '@'))
			return false;
	return !listed[len];
}

/*
 * Reads /proc/net/unix, because the owner would notice a connect(), and a bind() could make another
 * process's bind() fail. Connected sockets are skipped, because they only inherit the listener's name.
 */
bool unix_abstract_taken(int type, const char *name, size_t len)
{
	unsigned int its_type, state;
	char line[512];
	bool taken = false;
	int at;
	FILE *f = fopen("/proc/thread-self/net/unix", "re");

	while (f && !taken && fgets(line, sizeof(line), f)) {
		line[strcspn(line, "\n")] = '\0';
		at = 0;
		if (sscanf(line, "%*s %*s %*s %*s %x %x %*u%n", &its_type, &state, &at) == 2 && line[at] &&
		    its_type == (unsigned int)type && (type == SOCK_DGRAM || state != SS_CONNECTED))
			taken = is_listed_as(line + at + 1, name, len);
	}
	if (f)
		fclose(f);
	return taken;
}

/* Distributions add the hooks to older kernels, so a program is tried. */
bool unix_names_can_have_aliases(void)
{
	const struct bpf_insn allow[] = {{.code = BPF_ALU64 | BPF_MOV | BPF_K, .imm = 1},
					 {.code = BPF_JMP | BPF_EXIT}};
	_close_ int program = -1;
	union bpf_attr load;

	if (access(FAULT_DIR "/no-unix-aliases", F_OK) == 0)
		return false;
	memset(&load, 0, sizeof(load));
	load.prog_type = BPF_PROG_TYPE_CGROUP_SOCK_ADDR;
	load.expected_attach_type = BPF_CGROUP_UNIX_CONNECT;
	load.insns = (uintptr_t)allow;
	load.insn_cnt = sizeof(allow) / sizeof(*allow);
	load.license = (uintptr_t)"GPL";
	program = (int)syscall(SYS_bpf, BPF_PROG_LOAD, &load, sizeof(load));
	return program >= 0 || errno != EINVAL;
}
