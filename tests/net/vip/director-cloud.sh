#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Emulate a cloud network, which delivers packets by IP address and reassigns addresses through an API.
# Verify the shipped AWS takeover hook against a mock of the aws command.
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
mkfifo "$cloud/asks" "$cloud/answers"
while read -r mac <"$cloud/asks"; do
	assigned_to "$mac"
	echo >"$cloud/answers"
done &
at_exit "kill $!"

cat >"$cloud/aws" <<'EOT'
#!/bin/bash
[ ! -e /share/broken ] || { echo "An error occurred (UnauthorizedOperation)" >&2; exit 254; }
case $* in
"ec2 describe-network-interfaces --filters Name=mac-address,Values="*) echo "eni-${4##*=}" ;;
"ec2 assign-private-ip-addresses --network-interface-id eni-"*" --private-ip-addresses 10.77.0.100 --allow-reassignment")
	echo "${4#eni-}" >/share/asks
	read -r </share/answers
	echo "$NETSSI_FORMER>$NETSSI_NODE" >>/share/takeovers
	;;
*) exit 252 ;;
esac
EOT
cp "$TEST_TOP/docs/examples/takeover-aws" "$cloud/"
for node in n1 n2 n3; do
	on $node install /share/aws /usr/local/bin/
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

step "a restarted netd does not run the hook again"
cluster netd "$second" stop
cluster netd "$second" start
wait_get "$second" vips '.[0] | "\(.state) \(.front)"' "up $second" 20
assert_eq "$(wc -l <"$cloud/takeovers")" 2

step "a failing hook is reported by drain and status and is retried, while the old director keeps forwarding"
touch "$cloud/broken"
assert_fails 1 on n1 netctl drain "$second" >"$TMP/out"
has "$VIP stays: a takeover hook fails" <"$TMP/out"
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
