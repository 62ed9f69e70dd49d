# SPDX-License-Identifier: GPL-2.0
# Programs for the linearizability test: netd with a test table and socket, a load generator and a history
# checker.
$(call prog,netd-probe,$(NETD_SRCS) tests/linear/probe_netd.c tests/linear/probe_call.c,\
	$(NETD_LIBS) -Xlinker --wrap=tables_register_replicated -Xlinker --wrap=cluster_status_commands_register)
$(call prog,linear-load,tests/linear/linear_load.c tests/linear/probe_call.c,)
$(call prog,linear-check,tests/linear/linear_check.c tests/linear/linear.c,)
