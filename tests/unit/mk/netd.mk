# SPDX-License-Identifier: GPL-2.0
$(call gtest,apps_rules_test,tests/unit/netd/apps_rules_test.cc userland/netd/apps/apps_rules.c,)
$(call gtest,app_status_test,tests/unit/netd/app_status_test.cc userland/netd/apps/app_status_rules.c \
	userland/netd/apps/operations/conflicts.c,)
$(call gtest,claims_rules_test,tests/unit/netd/claims_rules_test.cc userland/netd/claims/claims_rules.c,$(O)/asan/dip.a $(O)/asan/ssi.a)
$(call gtest,jsonline_test,tests/unit/lib/jsonline_test.cc,$(O)/asan/ssi.a -lmnl -ljansson)
$(call gtest,message_test,tests/unit/lib/message_test.cc,-ljansson)
$(call gtest,ctl_server_test,tests/unit/netd/ctl_server_test.cc,$(O)/asan/ctl.a $(O)/asan/ssi.a -luv -ljansson)
$(call gtest,ctl_netctl_test,tests/unit/netd/ctl_netctl_test.cc,$(O)/asan/netctl.a $(O)/asan/ssi.a $(NETCTL_LIBS))
$(call gtest,options_test,tests/unit/lib/options_test.cc userland/run/app/options/opts_help.c,$(O)/asan/netctl.a $(O)/asan/ssi.a $(NETCTL_LIBS))
$(call gtest,typed_test,tests/unit/lib/typed_test.cc userland/netd/conf.c,$(O)/asan/ssi.a -lmnl -ljansson)
$(call gtest,operate_test,tests/unit/netd/operate_test.cc userland/run/app/options/health_spec.c,$(O)/asan/netctl.a $(O)/asan/ssi.a $(NETCTL_LIBS))
$(call gtest,data_model_test,tests/unit/netd/data_model_test.cc userland/netd/tables/records/data_record.c \
	userland/netd/apps/data/data_task.c,-ljansson)
$(call gtest,datapath_state_test,tests/unit/steer/datapath_state_test.cc userland/netd/datapath/datapath_state.c,)
$(call gtest,director_test,tests/unit/steer/director_test.cc userland/netd/datapath/director/director_plan.c,)
$(call gtest,director_follow_test,tests/unit/steer/director_follow_test.cc userland/netd/datapath/director/director_plan.c \
	userland/netd/datapath/director/director_follow_pace.c,)
$(call gtest,serve_test,tests/unit/steer/serve_test.cc userland/netd/datapath/serve/serve_rules.c,)
$(call gtest,freeze_time_test,tests/unit/netd/freeze_time_test.cc userland/netd/migration/estimate/freeze_time.c,)
$(call gtest,queue_test,tests/unit/netd/queue_test.cc userland/netd/placement/jobs/queue.c userland/netd/placement/planner/plan.c \
	userland/netd/placement/jobs/backlog.c,-ljansson)
$(call gtest,objects_test,tests/unit/cluster/engine/objects_test.cc userland/netd/tables/records/objects.c $(wildcard userland/netd/tables/records/*_table.c) \
	userland/netd/tables/records/data_record.c userland/netd/tables/engine/nodes.c \
	$(wildcard userland/netd/tables/engine/kddm.c userland/netd/tables/engine/kddm_fsm.c userland/netd/tables/engine/kddm_op.c \
	userland/netd/tables/engine/kddm_set.c userland/netd/tables/engine/kddm_snapshot.c),$(O)/asan/ssi.a -ljansson)
$(call gtest,plan_test,tests/unit/netd/plan_test.cc userland/netd/placement/planner/plan.c,-ljansson)
$(call gtest,services_test,tests/unit/netd/services_test.cc userland/netd/services/instance_rules.c,)
$(call gtest,volume_model_test,tests/unit/netd/volume_model_test.cc userland/netd/volumes/volume_rules.c,)
# The search through the states is several times faster without the sanitizers. The rules under test keep them.
$(O)/asan/tests/unit/netd/volume_model_test.o: private SANITIZE := -O2
UNIT_TESTS += tests/unit/volume-outside.sh
tests/unit/volume-outside.sh: | $(O)/bin/ssi-volume
$(call gtest,volume_findings_test,tests/unit/netd/volume_findings_test.cc userland/netd/volumes/volume_rules.c,)
$(call gtest,tested_versions_test,tests/unit/lib/tested_versions_test.cc $(addprefix userland/lib/,kernel/storage/drbd_driver.c \
	kernel/tested_kernel.c util/system/conf_value.c util/text/trim.c util/text/text_file.c),)
$(call gtest,xdp_rules_test,tests/unit/steer/xdp_rules_test.cc userland/netd/datapath/vips/xdp_rules.c,)
