#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 5400
# nodes: 0
# alone
# parts
# A week on a site with the three modules, and with the database and the mail on volumes. See tests/week/README.md.
export CLUSTER=$TEST_TOP/tests/vm/cluster NETDIR=$VMDIR
. "${TEST_TOP:?}/tests/net/support/site.sh"
parts operations failover
[ ${#PARTS[@]} = 1 ] || fail "choose one part with PART="
. "$TEST_TOP/tests/week/lib.sh"
tmpdir

# A guest has only one layer. Its saved template stays valid for as long as that directory is unchanged.
merge_layers()
{
	local merged=$TEST_O/layer/week
	if [ "$LAYER" -nt "$merged.own" ] || ! diff -rq "$TMP" "$merged.own"; then
		rm -rf --one-file-system "$merged"{,.own}
		cp -a "$LAYER" "$merged"
		rm -r "$merged/etc/systemd/system"
		cp -rT "$TMP" "$merged"
		cp -rT "$TMP" "$merged.own"
	fi
	LAYER=$merged
}

week_files auto "$TMP"
cp -rT "$TEST_TOP/tests/week/guest" "$TMP"
sed -i /mail_index_path/d "$TMP/etc/dovecot/dovecot.conf"
sed -i 's/^TIMEOUT = 10/&0/' "$TMP/opt/shop/shop.py"
# Under emulation, the generators take most of the time of each `systemctl daemon-reload`.
mkdir -p "$TMP/etc/systemd/system-generators"
for generator in {,"$LAYER"}/usr/lib/systemd/system-generators/*; do
	: >"$TMP/etc/systemd/system-generators/${generator##*/}"
done
merge_layers
at_exit cluster down
NODE_MEMORY=1536 cluster up --nodes 3 --owner $$
ln -s share/log "$NETDIR/log"
site_up 3
for node in n1 n2 n3; do on $node nft -f /etc/nftables.conf; done
LEASE_MS=15000 NETD_VERIFY=0 cluster_form 3
assert on n2 test -d /sys/module/nf_conntrack_netlink # the first migration would otherwise wait for modprobe in its freeze

on n1 netctl volume create db --size 160M --nodes n1,n2 --from /var/lib/postgresql/17/main
on n1 netctl volume create mail --size 32M --nodes n1,n3 --from /srv/mail
week_stack -e 's/mosquitto/& --no-data/' -e '/^vip/s/$/ --datapath netfilter/' \
	-e 's,add db ,&--volume db:/var/lib/postgresql/17/main ,; s,--data /srv/mail,--volume mail:/srv/mail,' \
	-e 's/--shadow 2s/--shadow 60s/; s/--instances 3/--instances 2/; s/--workers 2/--timeout 120/' \
	-e 's/--health /--health-interval 30s --health-timeout 30s &/'
if [ "${PARTS[0]}" = failover ]; then
	week_run --guests --plan power-cut --seed 2 | tee "$TMP/summary" # this seed draws the owner of the volumes
	has -w promised-failovers=2 "$TMP/summary"
elif [ "${SOAK-}" = 1 ]; then
	week_run --guests
else
	week_run --guests --plan migrate,power-cut,deploy,reboot,partition
fi

for module in ssi_core dynstream dip; do
	on n1 netctl exec all -- cut -d ' ' -f 1 /proc/modules </dev/null | has -w $module
done
cluster check
