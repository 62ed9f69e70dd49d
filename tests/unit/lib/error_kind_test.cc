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
