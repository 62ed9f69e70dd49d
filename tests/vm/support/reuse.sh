# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Helpers for scripts with the directive "# reuses: GROUP". The runner may start such a script on the guests of the
# previous test of that group, if that test has passed.
export CLUSTER=${TEST_TOP:?}/tests/vm/cluster
. "$TEST_TOP/tests/net/lib.sh"
export NETDIR=$VMDIR

each_node() { local node; for node in $(grep -x 'n[0-9]' "$VMDIR/nodes"); do "$@" "$node"; done; }
settings() { get n1 set '.[] | "\(.key) \(.value)"'; }
configuration_of() { on "$1" sh -c 'cat /etc/netssi/netd.conf 2>/dev/null || :'; }

# Prints the state that a new cluster restores more easily than a command.
fixed_state()
{
	each_node configuration_of
	get n1 nodes 'map([.node, .state, .drained])'
	get n1 ports 'map(select(.state != "leased"))'
}

undo_last_test()
{
	local name key value
	for name in $(get n1 apps '.[].app'); do
		on n1 netctl signal "$name" KILL || : # an application may exit meanwhile
	done
	wait_get n1 apps length 0 20
	for name in $(get n1 vips ".[].addr | select(. != \"$VIP\")"); do
		on n1 netctl vip del "$name"
	done
	settings | { grep -vxFf - "$VMDIR/settings" || :; } | while read -r key value; do
		on n1 netctl set "$key" "$value" </dev/null
	done
}

is_intact() { [ -s "$VMDIR/formed" ] && cluster status | lacks ' off' && same_value n1 vips "any(.addr == \"$VIP\")" true; }

# fresh_nodes N: provides nodes that belong to no cluster and have the default configuration.
fresh_nodes()
{
	unset FORMED
	cluster_up "$1"
	[ ! -e "$VMDIR/formed" ] || each_node configure ''
	: >"$VMDIR/formed"
}

# reuse_cluster N [NETD.CONF NODE...]: provides a cluster of N nodes with $VIP and without applications, and sets FORMED.
reuse_cluster()
{
	local node
	rm -rf --one-file-system "${VMDIR:?}"/share/*
	if is_intact; then
		undo_last_test
		[ "$(echo "$*"; fixed_state)" != "$(cat "$VMDIR/formed")" ] || { export FORMED=1 && return; }
	fi
	step "form a cluster"
	fresh_nodes "$1"
	for node in "${@:3}"; do
		configure "$2" "$node"
	done
	cluster_vip "$1"
	settings >"$VMDIR/settings"
	{ echo "$*"; fixed_state; } >"$VMDIR/formed"
	export FORMED=1
}

# configure TEXT NODE
configure()
{
	[ "$(configuration_of "$2")" != "$1" ] || return 0
	on "$2" sh -c 'echo "$0" >/etc/netssi/netd.conf; sync; systemctl restart netd' "$1"
}

# install_on GUEST PROGRAM...
install_on()
{
	local program
	for program in "${@:2}"; do
		on "$1" sh -c 'rm -f $0; cat >$0 && chmod +x $0' "/usr/local/bin/$program" <"$TEST_O/bin/$program"
	done
}
