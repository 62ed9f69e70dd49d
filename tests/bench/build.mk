# SPDX-License-Identifier: GPL-2.0
# The benchmark suites and their programs.

# The balancer's reaction to a real overload, with the default settings.
BENCH_SUITES += balance
# The time that netctl exec takes on a large cluster.
BENCH_SUITES += exec
# CPU usage of netd on an idle cluster.
BENCH_SUITES += idle
# Latency, throughput and failure recovery of the replicated tables, compared with etcd.
BENCH_SUITES += kddm
$(call prog,kddm-bench,tests/bench/cluster/kddm_bench.c tests/bench/cluster/kddm_etcd.c \
	tests/linear/probe_call.c,$(O)/lib/dip.a $(O)/lib/ssi.a -lbpf -lelf -lz)
# The time that the balancer's planner takes for a large cluster.
BENCH_SUITES += plan
$(call prog,plan-bench,tests/bench/cluster/plan_bench.c userland/netd/placement/planner/plan.c,$(O)/lib/ssi.a -ljansson)
# netd's CPU time for the job queue, at two lengths.
BENCH_SUITES += queue
# Failover, cold start, restarts and idle CPU usage of services.
BENCH_SUITES += services
# The instructions of a whole migration, compared with release 0.3.
BENCH_SUITES += setup
# The cost of a VIP for bulk TCP, compared with a node without netssi.
BENCH_SUITES += bulk
# Overhead of the VIP compared with the nodes' own addresses.
BENCH_SUITES += dip
$(call prog_static,rtt,tests/bench/relay/rtt.c)
$(call prog,hold-bench,tests/bench/migration/hold_bench.c userland/netd/system/hold/hold.c \
	userland/netd/system/hold/hold_core.c userland/netd/system/hold/hold_ports.c \
	userland/netd/system/hold/hold_tap.c userland/netd/system/net/rtnl.c,$(O)/lib/dip.a $(O)/lib/ssi.a -luv -lmnl \
	-lbpf -lelf -lz -ljansson)
$(call prog,dip-hook,tests/bench/datapath/dip_hook.c,$(O)/lib/dip.a $(O)/lib/ssi.a -lmnl -lbpf -lelf -lz)
# Failover time for new clients after a power failure, and the cost of failure detection on a healthy
# cluster.
BENCH_SUITES += groups
# The cost of the steering decision.
BENCH_SUITES += steer
$(call bpf_obj,tests/bench/datapath/steer.bpf.c)
$(call prog,steer-bench,tests/bench/datapath/steer_bench.c,$(O)/lib/dip.a $(O)/lib/ssi.a -lbpf -lelf -lz)
# The time to form a cluster of test guests.
BENCH_SUITES += guests
# Downtime and start time of a server from a container image.
BENCH_SUITES += image
# Downtime of live migration as seen by a client, compared with plain CRIU.
BENCH_SUITES += migrate
$(call prog_static,echo-server,tests/bench/migration/echo_server.c,)
# The time until netd restores a deleted routing rule.
BENCH_SUITES += repair
# The cost of shadows, and the duration of a takeover.
BENCH_SUITES += shadow
# Downtime against the size of an application's memory and data, and against the number of its processes.
BENCH_SUITES += size curve workers
# The CPU time for transferring memory.
BENCH_SUITES += transfer
# The cost of recording the files that applications write, for them and for other programs.
BENCH_SUITES += tmpfiles
# The cost of writes, the downtime and the failover of volumes.
BENCH_SUITES += volume
# The cost of many relayed connections.
BENCH_SUITES += relayed
# The TCP bypass compared with plain loopback TCP.
BENCH_SUITES += short_circuit
# Local connections on one node and split across nodes, compared with native ones and with socat.
BENCH_SUITES += stream
$(call prog_static,stream-ends,tests/bench/relay/stream_ends.c,)
