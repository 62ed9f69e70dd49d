# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# Helpers for the tests of packaged units. Call add_file before systemd_cluster.
declare -F cluster_up >/dev/null || . "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/systemd.sh"
tmpdir
export NETD=0 INIT=/usr/local/libexec/systemd-init
own_layer=$TEST_O/net/$TEST_NAME.layer
rm -rf "$own_layer"

# add_file PATH [MODE]: put standard input on every node.
add_file() { install -D -m "${2:-644}" /dev/stdin "$own_layer$1"; }
add_file $INIT 755 <"$TEST_TOP/tests/net/support/harness/systemd-init"
add_file /usr/local/bin/describe-process 755 <"$TEST_TOP/tests/net/support/state/describe_process.py"

show_journals()
{
	local node
	[ "${rc:-0}" != 0 ] || return 0
	for node in "${nodes[@]}"; do
		on "$node" journalctl -u netd -n "${NETD_LINES:-30}" --no-pager
	done
}

systemd_cluster()
{
	local i
	export LAYER=$own_layer${LAYER:+:$LAYER}
	cluster_up "$1"
	nodes=()
	at_exit show_journals
	for ((i = 1; i <= $1; i++)); do
		booted n$i
		nodes+=("n$i")
	done
	cluster_vip "$1"
	long_lease
}

# write_unit NAME LINE...: install a service on all nodes. The lines begin in the section [Service].
write_unit()
{
	local node
	for node in "${nodes[@]}"; do
		printf '%s\n' '[Service]' "${@:2}" | on "$node" sh -c "cat >/usr/lib/systemd/system/$1.service; systemctl daemon-reload"
	done
}

is_blocked() { on "$1" test -e "/etc/systemd/system/$2.service.d/zz-netssi-service.conf"; }
is_free() { on "$1" flock /run/netssi/units.lock test ! -e "/etc/systemd/system/$2.service.d/zz-netssi-service.conf"; }
# is_proxy NODE UNIT: succeed if the unit is active without a process.
is_proxy() { [ "$(on "$1" systemctl show -P SubState "$2")" = exited ]; }
node_of() { get n1 services ".[] | select(.service == \"$1\").nodes[0]"; }

remove_guard() { on "$1" sh -c '[ ! -e "$0" ] || { rm "$0"; systemctl daemon-reload; }' "/etc/systemd/system/$2.service.d/zz-netssi-data.conf"; }

# remove_service SERVICE [UNIT]: afterwards the unit can start on each node.
remove_service()
{
	local node
	on n1 netctl service del "$1" >/dev/null
	for node in "${nodes[@]}"; do
		wait_for "$node unblocks ${2:-$1}" 10 is_free "$node" "${2:-$1}"
		remove_guard "$node" "${2:-$1}"
	done
}
