# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# The drop-ins beside this file were written by release 0.6, and must keep working. They run a unit's program under ssi-run.

# add_drop_in NODE UNIT
add_drop_in()
{
	# shellcheck disable=SC2016
	on "$1" sh -c 'mkdir -p "$0" && cat >"$0/zz-netssi.conf"' "/etc/systemd/system/$2.service.d" \
		<"$TEST_TOP/tests/net/support/drop-ins/$2.conf"
}
