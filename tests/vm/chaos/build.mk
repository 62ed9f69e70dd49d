# SPDX-License-Identifier: GPL-2.0
FULL_VM_TESTS += tests/vm/chaos/random-calm.sh tests/vm/chaos/random-storm.sh tests/vm/chaos/week.sh
