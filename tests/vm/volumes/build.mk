# SPDX-License-Identifier: GPL-2.0
FULL_VM_TESTS += $(patsubst %,tests/vm/volumes/volume-%.sh,commands failover damage blocks sectors health fixtures upgrade backup outside servers faults shutdown driver)
FULL_VM_TESTS += tests/vm/volumes/maintenance.sh tests/vm/volumes/deb-upgrade.sh
