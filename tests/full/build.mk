# SPDX-License-Identifier: GPL-2.0
# Long-running tests. The simulation is seeded and resumes after an interruption.
FULL_TESTS += $(addprefix tests/full/,headers.sh simulation.sh)
# Tests that run at a larger size under `check-full` (FULL=1, see tests/lib.sh).
FULL_NET_TESTS += $(addprefix tests/net/,49-versions.sh 56-refused.sh 57-drain.sh 58-checkpoint.sh 75-linear.sh 81-power-cut.sh)
# Tests that are too slow for `check`.
FULL_NET_TESTS += $(addprefix tests/net/,28-interfaces.sh 29-networkd.sh 47-recover-both.sh 54-move-races.sh 71-disk-log.sh 72-disk-fills.sh 82-many-nodes.sh)
# Long-lived client connections must survive every kind of cluster change.
FULL_NET_TESTS += tests/net/85-unbroken.sh
# Tests that install extra packages.
FULL_NET_TESTS += $(addprefix tests/net/,29-networkmanager.sh 29-firewalld.sh)
FULL_FUZZ_TESTS += tests/fuzz/run.sh
