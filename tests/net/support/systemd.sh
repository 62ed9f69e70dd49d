# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0

booted() { wait_for "$1 has booted" 20 on "$1" systemctl -q is-active netssi-drain 2>/dev/null; }

# systemd_up N: like cluster_up, but the nodes run systemd, which starts netd.
systemd_up()
{
	local i
	export NETD=0 INIT=/usr/local/libexec/systemd-init LAYER=$TEST_O/net/$TEST_NAME.layer
	install -D "$TEST_TOP/tests/net/support/harness/systemd-init" "$LAYER$INIT"
	cluster_up "$1"
	for ((i = 1; i <= $1; i++)); do
		booted "n$i"
	done
}
