# SPDX-License-Identifier: GPL-2.0
# Long-running tests.
FULL_TESTS += $(addprefix tests/full/,cloud-kernel.sh results.sh simulation.sh systems.sh)

# The tests that `make soak` runs with more repetitions.
SOAK_NET_TESTS := $(patsubst %,tests/net/%.sh,shadow/soak state/aio memory/workers chaos/calm chaos/storm chaos/partitions images/servers state/stress-ng \
	servers/common servers/java servers/locks servers/ssh memory/memory memory/memory-faults \
	migration-faults/fault-matrix-memory memory/inherited-mappings streams/many services/random shadow/power-cuts \
	checkpoint/repeated vip/site chaos/week chaos/local)
SOAK_VM_TESTS := $(patsubst %,tests/vm/%.sh,same/local-tcp-soak migration/postgres dip/dip chaos/random-calm chaos/random-storm chaos/week \
	volumes/volume-servers volumes/volume-faults volumes/volume-blocks systems/arm64 module/fault-matrix-module module/late-failures-module systems/newest operation/rolling)
