# SPDX-License-Identifier: GPL-2.0
$(call gtest,streams_test,tests/unit/streams/streams_test.cc userland/streams/protocol/flow.c \
	userland/streams/protocol/frame.c userland/streams/unix/io/endpoint_rules.c userland/streams/protocol/map.c \
	userland/streams/protocol/authors.c userland/streams/protocol/messages.c userland/streams/protocol/saved_state.c,)
$(call gtest,streams_pipe_test,tests/unit/streams/streams_pipe_test.cc userland/streams/protocol/flow.c \
	userland/streams/unix/pipe/endpoint_pipe.c userland/streams/unix/pipe/pipe_io.c userland/streams/unix/pipe/pipe_job.c \
	userland/streams/unix/pipe/scratch.c userland/streams/unix/pipe/standby.c userland/streams/loop.c userland/streams/protocol/messages.c,)
$(call gtest,streams_caller_test,tests/unit/streams/streams_caller_test.cc userland/streams/protocol/caller.c,)
$(call gtest,loopback_test,tests/unit/streams/loopback_test.cc userland/streams/protocol/datagram.c \
	userland/streams/loopback/state/end_rules.c userland/streams/protocol/packet.c \
	userland/streams/protocol/packet_frame.c userland/streams/loopback/state/packet_queue.c \
	userland/streams/loopback/tcp/split.c userland/streams/loopback/state/split_list.c \
	userland/streams/loopback/state/reserve.c userland/streams/loopback/link/redirect.c,-ljansson)
$(call gtest,send_queue_test,tests/unit/streams/send_queue_test.cc \
	$(patsubst %,userland/streams/protocol/%.c,send_queue packet_frame packet frame flow messages),)
$(call gtest,streams_wire_test,tests/unit/streams/streams_wire_test.cc userland/streams/wire.c \
	userland/streams/ktls.c userland/streams/loop.c,-lssl -lcrypto)
$(call gtest,streams_socket_test,tests/unit/streams/streams_socket_test.cc \
	userland/streams/protocol/flow.c userland/streams/protocol/messages.c \
	userland/streams/unix/io/messages_socket.c userland/streams/unix/io/unix_io.c,)
