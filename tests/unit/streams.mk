# SPDX-License-Identifier: GPL-2.0
$(call gtest,streams_test,tests/unit/streams_test.cc $(addprefix userland/run/streams/halves/,flow.c frame.c half_rules.c map.c messages.c passport.c),)
$(call gtest,streams_pipe_test,tests/unit/streams_pipe_test.cc $(addprefix userland/run/streams/,halves/flow.c halves/half_pipe.c loop.c halves/messages.c),)
$(call gtest,streams_caller_test,tests/unit/streams_caller_test.cc userland/run/streams/halves/caller.c userland/lib/streams.c,)
$(call gtest,loopback_test,tests/unit/loopback_test.cc $(addprefix userland/run/streams/packets/,datagram.c end_rules.c packet.c packet_frame.c packet_queue.c parted.c parted_list.c reserve.c carry.c),-ljansson)
$(call gtest,streams_wire_test,tests/unit/streams_wire_test.cc userland/run/streams/wire.c userland/run/streams/ktls.c userland/run/streams/loop.c userland/lib/handed.c userland/lib/tls.c,-lssl -lcrypto)
$(call gtest,streams_socket_test,tests/unit/streams_socket_test.cc $(addprefix userland/run/streams/halves/,flow.c messages.c messages_socket.c unix_io.c),)
