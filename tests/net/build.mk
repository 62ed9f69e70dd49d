# SPDX-License-Identifier: GPL-2.0
# The tests on a cluster of namespaces: tests/net/TOPIC/NAME.sh. The programs that they use are in support/.
$(call prog_static,nsrun,tests/net/support/harness/nsrun.c,)
$(call prog_static,count-client,tests/net/support/clients/count_client.c,)
$(call prog_static,count-server,tests/net/support/clients/count_server.c,)
$(call prog_static,count-udp,tests/net/support/clients/count_udp.c,)
$(call prog_static,rawsend,tests/net/support/clients/rawsend.c,)
$(call prog_static,held,tests/net/support/clients/held.c,)
$(call prog,changing-memory,tests/net/support/memory/changing_memory.c,)
$(call prog_static,ledger,tests/net/support/memory/ledger.c,)
$(call prog,aio-load,tests/net/support/state/aio_load.c,)
%/state/blocking_calls.o: override CFLAGS += -fexceptions -fnon-call-exceptions
$(call prog,blocking-calls,tests/net/support/state/blocking_calls.c,)
$(call prog,split-memory,tests/net/support/memory/split_memory.c,)
$(call prog_static,socket-calls,tests/net/support/state/socket_calls.c,)
$(call prog,filter_hold,tests/net/support/harness/filter_hold.c,$(O)/lib/kddm.a $(O)/lib/ssi.a $(KDDM_LIBS))
$(call prog,shadow-sweep,tests/net/support/memory/shadow_sweep.c,$(O)/lib/ssi.a -ljansson)
$(call prog,supervisor-call,tests/net/support/harness/supervisor_call.c,$(O)/lib/ssi.a -ljansson)
CLUSTER_PROGRAMS += $(addprefix $(O)/bin/,nsrun count-client count-server count-udp rawsend held ledger changing-memory aio-load blocking-calls split-memory supervisor-call)
$(call prog_static,crowd,tests/net/support/clients/crowd.c,)
$(call prog,tcx-first,tests/net/support/clients/tcx_first.c)
$(call prog,forking-family,tests/net/support/memory/forking_family.c,)
CLUSTER_PROGRAMS += $(O)/bin/forking-family
$(call prog_static,image-state,tests/net/support/images/state.c,)
# Programs for the linearizability test: netd with a test table and socket, a load generator and a history
# checker.
$(call prog,netd-probe,$(NETD_SRCS) tests/linear/probe_netd.c tests/linear/probe_call.c,\
	$(NETD_LIBS) -Xlinker --wrap=tables_register_replicated -Xlinker --wrap=cluster_status_commands_register)
$(call prog,linear-load,tests/linear/linear_load.c tests/linear/probe_call.c,)
$(call prog,linear-check,tests/linear/linear_check.c tests/linear/linear.c,)

# netd with the protocol versions of the next release and of the one after it.
netd_but_version := $(filter-out %/member_version.c,$(NETD_SRCS))
$(call prog,netd-next,$(netd_but_version) tests/net/support/harness/version_next.c,$(NETD_LIBS))
$(call prog,netd-far,$(netd_but_version) tests/net/support/harness/version_far.c,$(NETD_LIBS))

# A script runs only in `make check-full` unless its header has one of these lines:
#   # runs in: check
#   # runs in: check, check-full	(check-full runs the script again in its full size)
net_scripts := $(filter-out tests/net/support/%,$(wildcard tests/net/*/*.sh))
# These tests need another installation than the bundle, or files that it omits.
ifneq ($(SYSTEM),)
net_scripts := $(filter-out $(addprefix tests/net/,upgrade/% packaging/% netboot/% jobs/drmaa% cli/libnetssi.sh),$(net_scripts))
endif
NET_TESTS += $(shell grep -l '^. runs in: check' $(net_scripts))
FULL_NET_TESTS += $(shell grep -L '^. runs in: check$$' $(net_scripts))
