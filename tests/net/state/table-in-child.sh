#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1800
# Runs each state of states.table in a forked child. In these cases the child is a worker process, and in all others
# CRIU migrates it.
FORKED='alone next-pid daemon late-daemon pending shared-flock shared-posix shared-ofd mounts binds posix-shm
	sandbox-network sandbox-user' exec "${TEST_TOP:?}/tests/net/state/table.sh"
