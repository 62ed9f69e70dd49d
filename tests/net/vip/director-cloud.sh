#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check, check-full
# Emulate a cloud network, which delivers packets by IP address and reassigns addresses through an API.
# Verify the shipped AWS takeover hook against mocks of the aws command and of curl, which stands in for the
# instance metadata.
. "${TEST_TOP:?}/tests/net/support/networks.sh"
cluster_up
tmpdir
cloud=$NETDIR/share

# Make the switch deliver packets for the VIP to the interface with MAC $1, whatever their destination MAC,
# and drop ARP packets from the VIP.
assigned_to()
{
	cluster segment nft -f - <<-EOT
		destroy table bridge cloud
		table bridge cloud {
			chain in {
				type filter hook prerouting priority 0;
				arp saddr ip $VIP drop
				ip daddr $VIP ether daddr set $1
			}
		}
	EOT
}
on client ip neigh replace $VIP lladdr 02:00:00:00:00:01 dev eth0
# As in EC2, the address moves some time after the API call has returned.
mkfifo "$cloud/asks"
while read -r mac takeover <"$cloud/asks"; do
	sleep 1
	assigned_to "$mac"
	echo "$takeover" >>"$cloud/takeovers"
	echo "$mac" >"$cloud/holder"
done &
at_exit "kill $!"

cat >"$cloud/aws" <<'EOT'
#!/bin/bash
[ ! -e /share/broken ] || { echo "An error occurred (UnauthorizedOperation)" >&2; exit 254; }
case $* in
"ec2 describe-network-interfaces --filters Name=mac-address,Values="*) echo "eni-${4##*=}" ;;
"ec2 assign-private-ip-addresses --network-interface-id eni-"*" --private-ip-addresses 10.77.0.100 --allow-reassignment")
	echo "${4#eni-} $NETSSI_FORMER>$NETSSI_NODE" >/share/asks
	;;
*) exit 252 ;;
esac
EOT
cat >"$cloud/curl" <<'EOT'
#!/bin/bash
case $* in
*"-X PUT "*/latest/api/token) echo -n secret ;;
*"token: secret "*"/macs/$NETSSI_MAC/local-ipv4s")
	echo 10.77.0.10
	! grep -sqx "$NETSSI_MAC" /share/holder || echo -n 10.77.0.100
	;;
*) exit 22 ;;
esac
EOT
cp "$TEST_TOP/docs/examples/takeover-aws" "$cloud/"
for node in n1 n2 n3; do
	on $node install /share/aws /share/curl /usr/local/bin/
	on $node install -D /share/takeover-aws /etc/netssi/takeover.d/aws
done
cluster_form

step "the VIP is assigned when vip add returns, and a server is reachable on each node"
on n1 netctl vip add $VIP/24 --mode tunnel
first=$(front)
assert_eq "$(cat "$cloud/takeovers")" ">$first"
redis "$first"
wait_for "an answer" 5 answers
count_begin -i 5
for to in n1 n2 n3; do
	on n1 netctl migrate redis-server $to
	assert answers
	assert_eq "$(on n1 timeout 20 redis-cli -h $VIP PING)" PONG
done

step "drain returns after the cloud has reassigned the VIP"
on n1 netctl drain "$first"
second=$(front)
assert_eq "$(tail -n 1 "$cloud/takeovers")" "$first>$second"
on n1 netctl resume "$first"

full || exit 0
step "a restarted netd does not run the hook again"
cluster netd "$second" stop
cluster netd "$second" start
wait_get "$second" vips '.[0] | "\(.state) \(.front)"' "up $second" 20
assert_eq "$(wc -l <"$cloud/takeovers")" 2

step "a failing hook is reported by drain and status and is retried, while the old director keeps forwarding"
touch "$cloud/broken"
assert_fails 1 on n1 netctl drain "$second" >"$TMP/out" 2>&1
has "the takeover of $VIP is incomplete: a takeover hook fails" <"$TMP/out"
has "but clients of a VIP may still depend on it" <"$TMP/out"
assert_fails 1 grep -E 'stays|could not be migrated' "$TMP/out"
third=$(front)
assert_eq "$(get n1 vips '.[0].state')" degraded
{ on n1 netctl status || :; } | has "a takeover hook for $VIP fails on $third"
cluster log "$third" | has UnauthorizedOperation
assert answers
rm "$cloud/broken"
wait_get n1 vips '.[0].state' up
assert_eq "$(tail -n 1 "$cloud/takeovers")" "$second>$third"
cluster kill "$second"
assert answers
count_end
