// SPDX-License-Identifier: GPL-2.0
/* Tests the codec of typed messages against lines that release 0.4 sends and expects. */
#include <gtest/gtest.h>

#include <string>

extern "C" {
#include "userland/lib/proto/messages/message.h"
}

static std::string error_of(message_channel channel, const char *name, const char *text)
{
	json_auto_t *object = json_loads(text, 0, nullptr);
	json_auto_t *error = message_error(message_find_call(channel, name)->request, object);

	return error ? json_string_value(json_object_get(error, "error")) : "";
}

TEST(Message, KeepsTheWireNamesOfTheDump)
{
	json_auto_t *old = json_loads(R"({"op":"dump","dir":"/d","criu":"criu","rounds":2,"conns":true,
		"alone":true,"to":"n2","save":false,"close":false,"fastpath":true,"queues":true,"able":true,
		"streams":false,"pending":true,"memory_stream":true,"data_stream":false,"verify":false,
		"workers":true,"same_kernel":false,"external":["a"]})",
				      0, nullptr);
	plan_request dump = {};

	message_decode(plan_request_fields, old, &dump);
	EXPECT_TRUE(dump.plan.without_init && dump.plan.awaits && dump.plan.conns_apart);
	EXPECT_FALSE(dump.plan.checkpoint || dump.plan.closed);
	EXPECT_EQ(dump.plan.rounds, 2u);
	json_auto_t *again = message_encode_call(&dump_call, &dump);
	json_object_update_missing(old, again); /* the fields of later releases */
	EXPECT_TRUE(json_equal(old, again));
}

TEST(Message, TextKeepsItsControlCharacters)
{
	const worker_command command = {.what = "go", .sandbox = "p /tmp\n"};
	const error_reply error = {.text = "a\t\xff"};
	migration_plan plan = {};

	plan.dir = "/a\tb";
	json_auto_t *all = json_pack("[ooo]", message_encode(worker_command_fields, &command),
				     message_encode(migration_plan_fields, &plan),
				     message_encode(error_reply_fields, &error));
	EXPECT_STREQ(json_string_value(json_object_get(json_array_get(all, 0), "sandbox")), command.sandbox);
	EXPECT_STREQ(json_string_value(json_object_get(json_array_get(all, 1), "dir")), plan.dir);
	EXPECT_STREQ(json_string_value(json_object_get(json_array_get(all, 2), "error")), "a\t?");
}

TEST(Message, OnlyTheCheckOfACheckpointOmitsStreams)
{
	for (message_maybe streams : {MAYBE_ABSENT, MAYBE_FALSE, MAYBE_TRUE}) {
		check_request sent = {}, got = {};

		sent.streams = streams;
		json_auto_t *line = message_encode_call(&check_call, &sent);
		EXPECT_EQ(!json_object_get(line, "streams"), streams == MAYBE_ABSENT);
		message_decode(check_request_fields, line, &got);
		EXPECT_EQ(got.streams, streams);
	}
}

TEST(Message, AWrongTypeIsAnErrorThatNamesTheField)
{
	for (std::string field : {R"("alone":1)", R"("rounds":-1)", R"("rounds":4294967296)", R"("dir":[])",
				  R"("pipes":"1")", R"("more":"true")"})
		EXPECT_NE(error_of(MESSAGE_TO_SUPERVISOR, "recv", ("{" + field + "}").c_str())
				  .find(field.substr(0, field.find(':'))),
			  std::string::npos)
			<< field;
	EXPECT_NE(error_of(MESSAGE_TO_PEER, "move-await", R"({"id":1})"), "");
	EXPECT_NE(error_of(MESSAGE_TO_PEER, "move-await",
			   (R"({"app":")" + std::string(64, 'a') + "\"}").c_str()),
		  "");
}

TEST(Message, AnErrorOfAnyReleaseHasAKind)
{
	const std::pair<json_t *, error_kind> lines[] = {
		{error_new(KIND_NO_SPACE, "try again", "x"), KIND_NO_SPACE},
		{json_pack("{ss si}", "error", "x", "code", 7), KIND_INTERRUPTED},
		{json_pack("{si}", "bytes", 1), KIND_NONE}};

	for (const auto &[line, kind] : lines) {
		worker_report got = {};
		json_auto_t *again = message_encode(worker_report_fields,
						    message_decode(worker_report_fields, line, &got));

		EXPECT_EQ(got.error.kind, kind);
		EXPECT_EQ(error_kind_of(again), kind);
		EXPECT_EQ(json_is_true(json_object_get(again, "transient")), kind == KIND_INTERRUPTED);
		json_decref(line);
	}
}

TEST(Message, AcceptsWhatOtherReleasesSend)
{
	EXPECT_EQ(error_of(MESSAGE_TO_PEER, "move-prepare", R"({"app":"a","cpu":null,"future":1.5})"), "");
	EXPECT_EQ(error_of(MESSAGE_TO_PEER, "dump", R"({"alone":1})"), "");
}
