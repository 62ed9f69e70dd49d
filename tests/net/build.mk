# SPDX-License-Identifier: GPL-2.0
# What the tests in namespaces are made of; the scripts run in the order of their names.
$(call prog_static,nsrun,tests/net/nsrun.c,)
$(call prog_static,count-client,tests/net/count_client.c,)
$(call prog_static,count-server,tests/net/count_server.c,)
$(call prog_static,count-udp,tests/net/count_udp.c,)
$(call prog_static,rawsend,tests/net/rawsend.c,)
$(call prog_static,held,tests/net/held.c,)
$(call prog_static,late-memory,tests/net/late_memory.c,)
$(call prog_static,socket-calls,tests/net/socket_calls.c,)
$(call prog,filter_hold,tests/net/filter_hold.c userland/lib/log.c,$(O)/lib/kddm.a $(KDDM_LIBS))

# `net` runs in every check, `net_full` in check-full; what stands in both has a FULL size.
net = $(eval NET_TESTS += $(patsubst %,tests/net/%.sh,$1))
net_full = $(eval FULL_NET_TESTS += $(patsubst %,tests/net/%.sh,$1))

# The cluster, its commands and what they show
$(call net,05-cluster 10-form 11-bad-input 12-netctl 13-json 15-see 16-metrics)
$(call net_full,14-unit)
# The address and its interfaces
$(call net,20-vip 21-repair 22-refusal 23-bridge 24-taken 27-mtu 29-only-ipv6 29-firewall)
$(call net_full,25-ipv6 28-turns)
# ... on networks that do not flood
$(call net,38-front 38-front-routed)
$(call net_full,38-front-auto 38-front-cloud 38-front-silent 38-front-suites)
# Ports: who has them, those that programs call from
$(call net,26-source-ports 30-redis 33-local 34-pin 35-left 35-race 36-many 36-open 37-pins 39-late)
$(call net_full,26-given-ports 26-moved-ports 32-calls)
include tests/net/groups.mk
# Nodes that end, leave and come back
$(call net,40-netd-restart 41-node-death 42-fence 43-leave 43-leave-dead 44-cleanup)
include tests/net/member.mk tests/net/operate.mk
# Moves, drains, checkpoints
$(call net,50-move 51-supervisor 52-move-faults 53-udp 53-reuseport 54-move-names 55-calls-move 55-move-ipv6 56-refused 57-drain 58-checkpoint)
$(call net_full,50-move 51-supervisor 52-flip-death 54-move-stops 55-calls-move-ipv6 55-shared-ports)
# What a program has: files, memory, relations, connections in every state
$(call net,59-belongings 59-closed 59-inner 59-ipc 59-memory 59-orphans 59-states 59-upgraded)
$(call net_full,59-belongings 59-callers 59-closed 59-data 59-family 59-freeze 59-full 59-inner 59-links 59-long 59-options 59-pauses 59-queued 59-states 59-wire)
$(call net_full,59-upgraded-many 59-upgraded-more 59-upgraded-programs 59-upgraded-release)
# Programs of its node that it is connected with
$(call net,21-streams 59-home 59-local 59-localhost 59-localhost-udp 59-pipes 59-streams-calls 59-streams-names 59-streams-server)
$(call net_full,59-local 59-localhost-names 59-localhost-real 59-localhost-states 59-localhost-two 59-loopback-many 59-loopback-packets 59-pipes-ends)
$(call net_full,59-streams 59-streams-ends 59-streams-kept 59-streams-kinds 59-streams-letters 59-streams-logs 59-streams-many 59-streams-matrix 59-streams-others 59-streams-php 59-streams-wire)
# Real programs
$(call net_full,59-java 59-more 59-move-matrix 59-programs 59-session)
# Input from outside, keys, strangers
$(call net,60-malformed 61-hostile 62-control 62-filter 62-strangers)
$(call net_full,62-clear 62-rotate 63-copy)
# The disk; linearizability
$(call net,70-disk-full 75-linear)
include tests/linear/linear.mk
# Other releases
$(call net_full,65-keep 66-upgrade 66-versions)
# A cluster that is upgraded from the released version (mk/released), whose source make has put there
$(O)/released/built: $(wildcard $(O)/released/Makefile)
	$(if $^,$(call say,MAKE,the released version))
	$(if $^,$(Q)env -u MAKEFLAGS -u MAKEOVERRIDES -u O -u TREE make -C $(O)/released -j$(JOBS) all stage >$(O)/released/log && touch $@)
