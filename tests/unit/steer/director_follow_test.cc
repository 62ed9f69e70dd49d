// SPDX-License-Identifier: GPL-2.0
/* Tests when the director's role follows the owner of a VIP's ports, and what that does to the other VIPs. */
#include <gtest/gtest.h>

#include <vector>

extern "C" {
#include "userland/netd/datapath/director/director_follow_pace.h"
#include "userland/netd/datapath/director/director_plan.h"
}

constexpr uint16_t SEVERAL = 0;

/* Carries out every step at once, as a cluster without faults does. */
struct Vip {
	follow_pace pace{};
	follow_view view{.director = 1};
	uint64_t now = 5000;
	unsigned handovers = 0;

	void pass(uint64_t ms)
	{
		for (uint64_t end = now + ms; now < end; now += 200) {
			follow_step step = follow_pace_step(&pace, view, now);

			if (step == FOLLOW_STAYS)
				continue;
			view.is_tied = step == FOLLOW_TIES;
			if (view.is_tied && view.director != view.owner) {
				view.director = view.owner;
				handovers++;
			}
		}
	}
	void ports_on(uint16_t owner, uint64_t ms)
	{
		view.owner = owner;
		view.has_ports = true;
		pass(ms);
	}
	void no_ports(uint64_t ms)
	{
		view.owner = 0;
		view.has_ports = false;
		pass(ms);
	}
	void migrate(uint16_t to, uint64_t ms)
	{
		follow_pace_note_migration(&pace, now);
		ports_on(to, ms);
	}
};

TEST(DirectorFollow, EveryMigrationThatLastsIsFollowed)
{
	Vip v;

	for (int i = 0; i < 20; i++) {
		v.migrate(2 + i % 2, 1400);
		EXPECT_EQ(v.view.director, 2 + i % 2);
	}
	for (int i = 0; i < 20; i++)
		v.migrate(2 + i % 2, 800);
	EXPECT_EQ(v.handovers, 20u);
}

TEST(DirectorFollow, RestartsAndPassingPortsKeepTheTie)
{
	Vip v;

	v.ports_on(2, 2000);
	for (int i = 0; i < 20; i++) {
		v.ports_on(SEVERAL, 30000);
		v.no_ports(3600000);
		EXPECT_TRUE(v.view.is_tied);
		v.ports_on(2, 400);
	}
	EXPECT_EQ(v.handovers, 1u);
	v.ports_on(SEVERAL, 70000);
	EXPECT_FALSE(v.view.is_tied);
}

TEST(DirectorFollow, AlternatingOwnersCauseFewHandovers)
{
	for (uint64_t period : {1200, 3000, 10000, 30000, 60000}) {
		Vip v;

		for (int i = 0; v.now < FOLLOW_FORGET_MS; i++)
			v.ports_on(2 + i % 2, period);
		EXPECT_LE(v.handovers, 3u) << period;
		v.ports_on(4, FOLLOW_LONGEST_MS + 400);
		EXPECT_EQ(v.view.director, 4) << period;
	}
}

TEST(DirectorFollow, AnOwnerThatTheBackupKeepsReplacingWaitsLonger)
{
	Vip v;

	while (v.now < FOLLOW_FORGET_MS) {
		v.ports_on(2, 2000);
		v.view.director = 1;
		v.view.is_tied = false;
	}
	EXPECT_LE(v.handovers, 3 + FOLLOW_FORGET_MS / FOLLOW_LONGEST_MS);
}

static std::vector<director_seat> seats_of(std::vector<uint16_t> holders)
{
	std::vector<director_seat> seats(holders.size());

	for (size_t i = 0; i < seats.size(); i++) {
		seats[i].fit[1] = seats[i].fit[2] = FIT_GOOD;
		seats[i].holder = holders[i];
	}
	return seats;
}

TEST(DirectorFollow, ATiedVipIsNeitherBalancedNorCounted)
{
	auto seats = seats_of({1, 1, 1, 1});

	seats[0].is_tied = seats[1].is_tied = seats[3].is_tied = true;
	director_plan(seats.data(), seats.size());
	for (auto &s : seats)
		EXPECT_EQ(s.next, 1);
	seats[0].fit[1] = FIT_DRAINED;
	seats[1].role[1] = SERVE_BACKEND;
	director_plan(seats.data(), seats.size());
	EXPECT_EQ(seats[0].next, 2);
	EXPECT_EQ(seats[1].next, 2);
}

TEST(DirectorFollow, ATieMovesNoSlowVip)
{
	auto seats = seats_of({1, 2, 2});

	seats[0].is_tied = seats[1].is_slow = seats[2].is_slow = true;
	director_plan(seats.data(), seats.size());
	for (auto &s : seats)
		EXPECT_EQ(s.next, s.holder);
}
