# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
# The steps that the week has both in namespaces and in guests. See README.md.
layer bird2 dovecot-imapd gunicorn mosquitto openssl postgresql python3-psycopg2
. "${TEST_TOP:?}/tests/net/support/images/build.sh"

# week_files MODE DIR: choose the VIPs, and put the nodes' files into DIR.
week_files()
{
	mode=$1 private=10.77.0.101 prefix=24 prefix6=64
	[ "$mode" != routed ] || VIP=203.0.113.10 VIP6=2001:db8:f::10 private=203.0.113.11 prefix=32 prefix6=128
	cp -r "$TEST_TOP/tests/week/root/." "$2"
	localize -i "$2/etc/nginx/nginx.conf"
	{
		echo flush ruleset
		site_firewall
		site_admit 8000 "$private"
		echo "add rule inet filter input th dport { 179, 3784 } accept"
	} >"$2/etc/nftables.conf"
	chmod -R a+rX "$2"
}

localize() { sed -e "s/192.0.2.100/$VIP/; s/2001:db8::100/$VIP6/; s/192.0.2.101/$private/" "$@"; }

# week_stack [SED-OPTION...]: write the command file.
week_stack()
{
	image_busybox "$NETDIR/share"
	localize -e "/^vip/s,/24,/$prefix --mode $mode,; /^vip/s,/64,/$prefix6 --mode $mode,; s,busybox,oci:/share/layout:&," "$@" \
		"$TEST_TOP/docs/examples/stack" >"$NETDIR/share/stack"
}

# week_run OPTION...
week_run()
{
	cp -r "$TEST_TOP/tests/chaos/remote" "$NETDIR/share"
	set -f
	# shellcheck disable=SC2086
	CLUSTER=$CLUSTER VIPS="$VIP $VIP6 $private" PYTHONPATH=$TEST_TOP/tests/chaos "$TEST_TOP/tests/week/week.py" \
		--seed "${SEED:-$(by_size 1 1 $RANDOM)}" "$@" ${WEEK-}
}
