#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 14400
# nodes: 1
# layer: postgresql default-jre-headless nodejs gunicorn
# Soak test of the TCP bypass. Real servers and their clients run on one node, alternately with the bypass
# and with plain TCP. There must be no errors, and the data received by the clients must have the same
# checksum in both modes. SOAK_SECONDS (3600 in soak, otherwise 0) is divided among PROGRAMS (seven in soak,
# otherwise two). Each program runs at least once in each mode.
. "${TEST_TOP:?}/tests/vm/same/lib.sh"
: "${SOAK_SECONDS:=$(by_size 0 0 3600)}"
: "${PROGRAMS:=redis nginx $(by_size '' '' 'iperf postgres java node gunicorn')}"
cluster_up 1
cluster_vip 1
on n1 netctl set lease_ms 60000 # an emulated node may stall for longer than the default lease
same_share
cp "$TEST_TOP/tests/vm/same/programs" "$share/"
at_exit "rm -f '$share/programs'"
on n1 modprobe dynstream
on n1 /share/programs prepare

# turn PROGRAM MODE: runs the server and its client once, and stores the checksum in $sum.
turn()
{
	local before short
	before=$(calls n1)
	on n1 ssi-run --detach --name "$1" --local-tcp "$2" --calls all /share/programs serve "$1" >/dev/null
	wait_for "$1 serves" 120 on n1 /share/programs serves "$1"
	sum=$(on n1 ssi-run --name "$1-client" --local-tcp "$2" --calls all /share/programs call "$1" </dev/null)
	on n1 netctl signal "$1" TERM
	wait_get n1 apps length 0 60
	short=$(($(calls n1) - before))
	echo "$1, $2: $short calls used the bypass; $sum"
	if [ "$2" = plain ]; then assert_eq $short 0; else assert test $short -ge 20; fi
}

read -ra programs <<<"$PROGRAMS"
for program in "${programs[@]}"; do
	step "$program"
	end=$((SECONDS + SOAK_SECONDS / ${#programs[@]}))
	while :; do
		turn "$program" plain
		wanted=$sum
		turn "$program" auto
		assert_match "$sum" '^[0-9a-f]{32} '
		assert_eq "$sum" "$wanted" "the checksum of $program"
		[ $SECONDS -lt $end ] || break
	done
done
