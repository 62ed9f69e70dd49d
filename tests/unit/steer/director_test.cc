// SPDX-License-Identifier: GPL-2.0
/* Tests which node becomes the director of each VIP. */
#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <random>
#include <vector>

extern "C" {
#include "userland/netd/datapath/director/director_plan.h"
}

struct Seats : std::vector<director_seat> {
	Seats(size_t addresses, uint16_t nodes) : std::vector<director_seat>(addresses)
	{
		for (size_t i = 0; i < addresses; i++)
			at(i).seed = i << 32;
		for (uint16_t node = 1; node <= nodes; node++)
			set(node, FIT_GOOD);
	}
	void set(uint16_t node, director_fit fit)
	{
		for (auto &s : *this) {
			s.fit[node] = fit;
			s.holder = s.holder == node && fit == FIT_NONE ? 0 : s.holder;
		}
	}
	/* Applies one takeover at a time until none is due. Returns the number of takeovers. */
	int settle()
	{
		for (int n = 0; n < 100; n++) {
			director_plan(data(), size());
			auto due = std::find_if(rbegin(), rend(), [](auto &s) { return s.next != s.holder; });
			if (due == rend())
				return n;
			due->holder = due->next;
		}
		ADD_FAILURE() << "the directors do not settle";
		return -1;
	}
	int of(uint16_t node) const
	{
		return std::count_if(begin(), end(), [&](auto &s) { return s.holder == node; });
	}
};

TEST(DirectorPlan, DirectorsAreBalancedAndStable)
{
	Seats s(3, 3);

	EXPECT_EQ(s.settle(), 3);
	EXPECT_TRUE(s.of(1) == 1 && s.of(2) == 1 && s.of(3) == 1);
	s.set(4, FIT_GOOD);
	EXPECT_EQ(s.settle(), 0) << "a new node must not cause a takeover";
	s.set(1, FIT_AWAY);
	EXPECT_EQ(s.settle(), 0) << "a netd restart must not cause a takeover";
	s.set(1, FIT_NONE);
	EXPECT_EQ(s.settle(), 1);
	EXPECT_EQ(s.of(4), 1);
}

TEST(DirectorPlan, ADrainedNodeIsTheLastResort)
{
	Seats s(1, 2);

	s.settle();
	uint16_t first = s[0].holder, other = 3 - first;

	EXPECT_EQ(s[0].backup, other);
	s.set(first, FIT_DRAINED);
	s.settle();
	EXPECT_EQ(s[0].holder, other);
	s.set(other, FIT_DRAINED);
	EXPECT_EQ(s.settle(), 0);
	s.set(other, FIT_NONE);
	s.settle();
	EXPECT_EQ(s[0].holder, first);
	EXPECT_EQ(s[0].backup, 0);
}

TEST(DirectorPlan, ConvergesAfterRandomChanges)
{
	std::mt19937 rnd(7);

	for (size_t addresses = 1; addresses <= 16; addresses += 3) {
		Seats s(addresses, 5);

		for (int i = 0; i < 60; i++) {
			std::vector<int> loads;

			s.set(1 + rnd() % 5,
			      std::vector<director_fit>{FIT_NONE, FIT_DRAINED, FIT_GOOD}[rnd() % 3]);
			s.settle();
			for (uint16_t node = 1; node <= 5; node++)
				if (s[0].fit[node] == FIT_GOOD)
					loads.push_back(s.of(node));
			if (loads.empty())
				continue;
			auto [least, most] = std::minmax_element(loads.begin(), loads.end());

			EXPECT_LE(*most - *least, 1);
			EXPECT_EQ(std::accumulate(loads.begin(), loads.end(), 0u), addresses);
		}
	}
}

TEST(DirectorPlan, OnlyABetterRoleReplacesTheDirector)
{
	Seats s(1, 3);

	s.settle();
	uint16_t first = s[0].holder, backup = s[0].backup, third = 6 - first - backup;

	s[0].role[first] = s[0].role[backup] = s[0].role[third] = SERVE_BACKEND;
	EXPECT_EQ(s.settle(), 0);
	EXPECT_EQ(s[0].backup, 0);
	s[0].role[third] = SERVE_UNPROVEN;
	s.set(third, FIT_DRAINED);
	EXPECT_EQ(s.settle(), 1);
	EXPECT_EQ(s[0].holder, third);
	s.set(third, FIT_GOOD);
	s[0].role[first] = SERVE_ALL;
	EXPECT_EQ(s.settle(), 0) << "a repair must not cause a takeover";
	EXPECT_EQ(s[0].backup, first);
}

TEST(DirectorPlan, ConvergesWithAnyRoles)
{
	std::mt19937 rnd(11);

	for (int i = 0; i < 300; i++) {
		Seats s(1 + rnd() % 8, 5);
		bool moved = true;

		for (auto &seat : s) {
			seat.holder = rnd() % 6;
			for (uint16_t node = 3; node <= 5; node++)
				seat.role[node] = rnd() % SERVE_ROLES;
		}
		for (int steps = 0; moved; steps++) {
			ASSERT_LT(steps, 100) << "case " << i;
			director_plan(s.data(), s.size());
			moved = false;
			for (auto &seat : s) {
				if (!moved && seat.next != seat.holder) {
					seat.holder = seat.next;
					moved = true;
				}
			}
		}
		for (auto &seat : s)
			EXPECT_LT(seat.role[seat.holder], SERVE_BACKEND);
	}
}
