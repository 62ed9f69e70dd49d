// SPDX-License-Identifier: GPL-2.0
/* Fixture for the connection migration tests: ssi_core netlink requests and the connection file. */
#pragma once

#include <linux/genetlink.h>
#include <sys/mman.h>

#include <string>
#include <vector>

#include "tests/vm/support/conn_pair.h"

extern "C" {
#include "ssi/conn.h"
#include "ssi/core.h"
#include "userland/lib/kernel/net/genl.h"
}

static inline int count_cb(const nlmsghdr *nlh, void *arg)
{
	return mnl_attr_parse(
		nlh, sizeof(genlmsghdr),
		[](const nlattr *a, void *to) {
			if (mnl_attr_get_type(a) == SSI_CORE_A_COUNT ||
			    mnl_attr_get_type(a) == SSI_CORE_A_FORMAT)
				*(int *)to = (int)mnl_attr_get_u32(a);
			return MNL_CB_OK;
		},
		arg);
}

struct Conn : ::testing::Test {
	struct genl *genl = nullptr;
	int file = -1;

	void SetUp() override
	{
		ASSERT_EQ(genl_open(SSI_CORE_FAMILY, SSI_CORE_VERSION, &genl), 0) << "no module ssi_core";
		file = memfd_create("connections", MFD_CLOEXEC);
		ASSERT_GE(file, 0);
	}
	void TearDown() override
	{
		close(file);
		genl_close(genl);
	}
	/* Sends a request. Returns the number of connections, or a negative errno. */
	int ask(uint8_t cmd, const std::vector<ssi_conn_task> &tasks, int fd = -1, uint32_t advance = 0,
		bool only_try = false)
	{
		nlmsghdr *nlh = genl_message(genl, cmd, 0);
		int count = -1, err;

		mnl_attr_put(nlh, SSI_CORE_A_TASKS, tasks.size() * sizeof(tasks[0]), tasks.data());
		if (fd >= 0)
			mnl_attr_put_u32(nlh, SSI_CORE_A_FD, (uint32_t)fd);
		if (advance)
			mnl_attr_put_u32(nlh, SSI_CORE_A_ADVANCE, advance);
		if (only_try)
			mnl_attr_put(nlh, SSI_CORE_A_TRY, 0, nullptr);
		err = genl_talk(genl, nlh, count_cb, &count);
		return err ?: count;
	}
	int export_of(const Holder &h)
	{
		return ask(SSI_CORE_CMD_EXPORT, {{(uint32_t)h.pid, 7}}, file);
	}
	int import_to(const Holder &h)
	{
		return ask(SSI_CORE_CMD_IMPORT, {{(uint32_t)h.pid, 7}}, file);
	}
	int run(const Holder &h, uint32_t advance = 0)
	{
		return ask(SSI_CORE_CMD_RUN, {{(uint32_t)h.pid, 7}}, -1, advance);
	}
	int would_export(const Holder &h)
	{
		return ask(SSI_CORE_CMD_EXPORT, {{(uint32_t)h.pid, 7}}, -1, 0, true);
	}
	/* Transfers the server end to a new process and resumes the connection there. */
	void move(Pair &p)
	{
		ASSERT_EQ(export_of(p.server), 1) << genl_why(genl);
		p.server.end();
		p.server.hold(fresh(p.family));
		ASSERT_EQ(import_to(p.server), 1) << genl_why(genl);
		ASSERT_EQ(run(p.server), 1) << genl_why(genl);
	}
	std::string image()
	{
		std::string all(lseek(file, 0, SEEK_END), 0);

		EXPECT_EQ(pread(file, all.data(), all.size(), 0), (ssize_t)all.size());
		return all;
	}
	void set_image(const std::string &all)
	{
		ASSERT_EQ(ftruncate(file, 0), 0);
		ASSERT_EQ(pwrite(file, all.data(), all.size(), 0), (ssize_t)all.size());
	}
};

/* The addresses and initial sequence numbers of a connection that is in repair mode. */
struct Endpoint {
	sockaddr_in6 local, peer;
	socklen_t len = sizeof(local);
	uint32_t sent, received;

	explicit Endpoint(int fd)
	{
		getsockname(fd, (sockaddr *)&local, &len);
		getpeername(fd, (sockaddr *)&peer, &len);
		select(fd, TCP_SEND_QUEUE);
		sent = (uint32_t)int_option(fd, IPPROTO_TCP, TCP_QUEUE_SEQ) -
		       (uint32_t)int_ioctl(fd, SIOCOUTQ);
		select(fd, TCP_RECV_QUEUE);
		received = (uint32_t)int_option(fd, IPPROTO_TCP, TCP_QUEUE_SEQ) -
			   (uint32_t)int_ioctl(fd, SIOCINQ);
		select(fd, TCP_NO_QUEUE);
	}
	static void select(int fd, int queue)
	{
		EXPECT_EQ(setsockopt(fd, IPPROTO_TCP, TCP_REPAIR_QUEUE, &queue, sizeof(queue)), 0);
	}
	/* Returns a new socket that is connected in repair mode, as the fast path prepares it for an import. */
	int prepare() const
	{
		int fd = fresh(local.sin6_family), on = 1;

		EXPECT_EQ(setsockopt(fd, IPPROTO_TCP, TCP_REPAIR, &on, sizeof(on)), 0);
		select(fd, TCP_SEND_QUEUE);
		EXPECT_EQ(setsockopt(fd, IPPROTO_TCP, TCP_QUEUE_SEQ, &sent, sizeof(sent)), 0);
		select(fd, TCP_RECV_QUEUE);
		EXPECT_EQ(setsockopt(fd, IPPROTO_TCP, TCP_QUEUE_SEQ, &received, sizeof(received)), 0);
		EXPECT_EQ(bind(fd, (const sockaddr *)&local, len), 0);
		EXPECT_EQ(connect(fd, (const sockaddr *)&peer, len), 0);
		return fd;
	}
};

static inline std::string why(struct genl *g)
{
	return genl_why(g);
}
