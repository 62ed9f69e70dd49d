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
		{R"({"reason":"x","remedy":"try again after the program has read it"})", KIND_BUSY},
		{R"({"error":"db: no such application","code":1})", KIND_NO_SUCH_APP},
		{R"({"error":"n2: CRIU has not loaded netssi's library; see","code":1})", KIND_PRELOAD},
		{R"({"error":"n2: a worker process was not restored: x","code":1})", KIND_WORKER_RESTORE},
		{R"({"error":"File a has bad size 1","code":1})", KIND_FILE_CHANGED},
		{R"({"error":"x","code":2,"remedy":"compare the versions of netctl and netd with `netctl version`"})",
		 KIND_UNKNOWN_REQUEST},
		{R"({"error":"x","kind":"of-a-later-release","transient":true})", KIND_BUSY},
	};

	for (const auto &[text, kind] : replies) {
		json_auto_t *reply = json_loads(text, 0, NULL);

		ASSERT_TRUE(reply) << text;
		EXPECT_EQ(kind, error_kind_of(reply)) << text;
	}
}
