# SPDX-License-Identifier: GPL-2.0
$(call gtest,jsonline_test,tests/unit/lib/jsonline_test.cc,$(O)/asan/ssi.a -lmnl -ljansson)
$(call gtest,message_test,tests/unit/lib/message_test.cc,-ljansson)
$(call gtest,ctl_server_test,tests/unit/netd/ctl_server_test.cc,$(O)/asan/ctl.a $(O)/asan/ssi.a -luv -ljansson)
$(call gtest,ctl_netctl_test,tests/unit/netd/ctl_netctl_test.cc,$(O)/asan/netctl.a $(O)/asan/ssi.a $(NETCTL_LIBS))
$(call gtest,options_test,tests/unit/lib/options_test.cc userland/run/app/options/opts_help.c,$(O)/asan/netctl.a $(O)/asan/ssi.a $(NETCTL_LIBS))
$(call gtest,typed_test,tests/unit/lib/typed_test.cc userland/netd/conf.c,$(O)/asan/ssi.a -lmnl -ljansson)
$(call gtest,operate_test,tests/unit/netd/operate_test.cc userland/run/app/options/health_spec.c,$(O)/asan/netctl.a $(O)/asan/ssi.a $(NETCTL_LIBS))
