// SPDX-License-Identifier: GPL-2.0
/* Kinds survive a message, and replies of other releases get the kinds on which netd and netctl decide. */
#include <gtest/gtest.h>
#include <jansson.h>

extern "C" {
#include "userland/lib/util/json/error_kind.h"
}

TEST(ErrorKind, EveryKindSurvivesAMessage)
{
	for (int k = KIND_FAILED; k < KIND_COUNT; k++) {
		json_auto_t *error = error_new((error_kind)k, "try again", "no such application");
		json_auto_t *outer = error_new(error_cause(error), NULL, "");

		EXPECT_EQ(k, error_kind_of(error)) << "the name is unique, and the text does not decide";
		EXPECT_TRUE(k > KIND_DRAINED || json_integer_value(json_object_get(error, "code")) == k);
		EXPECT_EQ(1, json_integer_value(json_object_get(outer, "code")));
		EXPECT_EQ(error_is_transient(error), error_is_transient(outer));
	}
}

TEST(ErrorKind, OtherReleases)
{
	const std::pair<const char *, error_kind> replies[] = {
		{R"({"result":[]})", KIND_NONE},
		{R"({"error":"x","code":1})", KIND_FAILED},
		{R"({"error":"x","code":7,"remedy":"try again"})", KIND_INTERRUPTED},
		{R"({"reason":"no such application","remedy":"try again"})", KIND_FAILED},
		{R"({"error":"x","kind":"of-a-later-release","transient":true})", KIND_BUSY},
	};

	for (const auto &[text, kind] : replies) {
		json_auto_t *reply = json_loads(text, 0, NULL);

		ASSERT_TRUE(reply) << text;
		EXPECT_EQ(kind, error_kind_of(reply)) << text;
	}
}

TEST(ErrorKind, EachLossHasItsOwnBit)
{
	loss_set all = 0;

	for (int k = KIND_NONE; k < KIND_COUNT; k++) {
		const loss_set one = loss_set_of((error_kind)k);
		json_auto_t *names = loss_set_to_json(one);

		EXPECT_EQ(kind_is_loss((error_kind)k), one != 0) << k;
		EXPECT_EQ(one, loss_set_from_json(names));
		EXPECT_FALSE(all & one);
		all |= one;
	}
	EXPECT_EQ(ALL_LOSSES, all) << "the losses must be listed together, and directly before the costs";
}

static std::string kinds_in(json_t *list)
{
	std::string text;

	for (size_t i = 0; i < json_array_size(list); i++)
		text += std::string(" ") +
			json_string_value(json_object_get(json_array_get(list, i), "kind"));
	return text;
}

TEST(ErrorKind, TheKindDecidesWhatIsRefused)
{
	json_auto_t *refusals = json_array(), *notes = json_array();

	for (error_kind kind : {KIND_DATA_LINK, KIND_DURATION, KIND_STDIO})
		blockers_add(refusals, blocker_new(kind, 0, -1, "", kind_name(kind), "fix it"));
	for (error_kind kind : {KIND_CPU_TIME, KIND_DEVICE})
		blockers_add(notes, blocker_new(kind, 0, -1, "", kind_name(kind), "fix it"));
	for (int twice = 0; twice < 2; twice++)
		blockers_sort(refusals, notes, loss_set_of(KIND_STDIO) | loss_set_of(KIND_DEVICE));
	EXPECT_EQ(" device data-link cpu-time", kinds_in(refusals));
	EXPECT_EQ(" duration stdio", kinds_in(notes));
	EXPECT_STREQ("fix it; or allow the loss with --accept data-link --accept cpu-time",
		     json_string_value(json_object_get(json_array_get(refusals, 1), "remedy")));
}

TEST(ErrorKind, AFullListHidesNoKind)
{
	json_auto_t *list = json_array();

	for (int i = 0; i < 2 * BLOCKERS_MAX; i++)
		blockers_add(list, blocker_new(KIND_DATA_LINK, 0, -1, std::to_string(i).c_str(), "x", "y"));
	blockers_add(list, blocker_new(KIND_CPU_TIME, 0, -1, "", "x", "y"));
	EXPECT_EQ(BLOCKERS_MAX + 1u, json_array_size(list));
	EXPECT_TRUE(kinds_in(list).ends_with("data-link cpu-time"));
}
