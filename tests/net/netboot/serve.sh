#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies `ssi-netboot serve` and the join script with a dummy image, and the errors of both commands.
# tests/vm/netboot/pxe.sh boots a real image.
. "${TEST_TOP:?}/tests/net/lib.sh"
layer dnsmasq-base ipxe
cluster_up 2
cluster_form 1
tmpdir
URL=http://10.77.0.1:7949

# fails STATUS PATTERN ARGUMENT...
fails()
{
	assert_fails "$1" on "${NODE:-n1}" ssi-netboot "${@:3}" 2>"$TMP/err"
	assert_match "$(cat "$TMP/err")" "$2"
}
fetch() { on client curl -sf --max-time 10 "$@"; }
serve()
{
	on n1 ssi-netboot serve /root/image --dev eth0 --join 10.77.0.1:1 --join 10.77.0.1 "$@" &
	SERVER=$!
	wait_for "the HTTP server" 5 fetch $URL/boot.ipxe
}
stop()
{
	on n1 pkill -o -f 'ssi-netboot serve'
	wait $SERVER
	assert_empty on n1 sh -c 'pgrep -x "dnsmasq|busybox"; find /run -name "ssi-netboot.*"'
}

step "bad input is refused"
for node in n1 n2; do
	on $node sh -c 'chmod 700 /root && mkdir /root/image && cd /root/image && echo kernel | tee vmlinuz initrd.img root.squashfs'
done
fails 2 'build or serve' boot
fails 2 'needs a directory' serve
fails 2 'no option --dev' build /tmp/x --dev eth0
fails 2 'needs --dev and --join' serve /root/image
fails 2 'not an address' serve /root/image --dev eth0 --join 'a init=b'
fails 2 'not two IPv4' serve /root/image --dev eth0 --join n1 --range 10.77.0.300,10.77.0.301
fails 1 'has no vmlinuz' serve /tmp --dev eth0 --join n1
fails 1 'no IPv4 address' serve /root/image --dev absent --join n1
fails 1 'apt install mmdebstrap squashfs-tools' build /tmp/x
fails 1 'server has exited' serve /root/image --dev eth0 --join n1 -- --no-such-option
NODE=n2 fails 1 'on a member' serve /root/image --dev eth0 --join n1 --trust-network

step "a build refuses a key, and a failed build keeps the previous image"
on n2 sh -c 'ln -s /bin/false /usr/local/bin/mmdebstrap && ln -s /bin/false /usr/local/bin/mksquashfs &&
	mkdir -p /tmp/files/etc/netssi && touch /tmp/files/etc/netssi/key'
NODE=n2 fails 2 'needs the netssi package' build /root/image --package redis-server
NODE=n2 fails 1 'cannot read the package' build /root/image --package absent.deb
NODE=n2 fails 1 'readable by the whole network' build /root/image --package netssi --files /tmp/files
NODE=n2 fails 1 'installation failed' build /root/image --package netssi
assert_eq "$(on n2 ls -A /root/image | xargs)" "build.log initrd.img root.squashfs vmlinuz"

step "DHCP, TFTP and HTTP lead to the image, and no token is served by default"
serve --range 10.77.0.50,10.77.0.60 --append 'console=ttyS0 quiet'
on client sh -c 'printf "#!/bin/sh\n[ \$1 != bound ] || echo \$ip \$bootfile \$boot_file\n" >/tmp/bound && chmod +x /tmp/bound'
assert_match "$(on client busybox udhcpc -i eth0 -fnq -t 10 -O bootfile -x 0x4d:69505845 -s /tmp/bound)" "^10.77.0.[56]. $URL/boot.ipxe"
fetch tftp://10.77.0.1/undionly.kpxe | cmp - "$LAYER/usr/lib/ipxe/undionly.kpxe"
fetch $URL/boot.ipxe | has 'netssi.join:10.77.0.1:1,10.77.0.1 .*console=ttyS0 quiet'
assert_eq "$(fetch $URL/image/vmlinuz)" kernel
assert_fails 22 fetch $URL/token
stop

step "tokens are served only to the subnet"
serve --trust-network
assert fetch -o /dev/null $URL/token
on client ip address add 10.78.0.250/24 dev eth0
on n1 ip route add 10.78.0.0/24 dev eth0
assert_fails 22 fetch --interface 10.78.0.250 $URL/token

boot()
{
	on n2 sh -c 'mkdir /tmp/credentials && printf 10.77.0.1:1,10.77.0.1 >/tmp/credentials/netssi.join'
	on n2 env CREDENTIALS_DIRECTORY=/tmp/credentials /usr/local/share/netssi/netboot/join >"$TMP/join" &
	JOIN=$!
}
joined()
{
	wait $JOIN
	wait_get n1 nodes '.[1:][] | "\(.node) \(.id) \(.state) \(.no_vote)"' "n2 2 up true"
}

step "the join script waits for a token and tries each member"
boot
wait_for "a complaint" 5 grep 'there is no token' "$TMP/join"
on n2 sh -c "printf $URL/token >/tmp/credentials/netssi.token_url"
joined

step "a node that has lost its state rejoins once its predecessor is declared dead"
on n1 netctl set lease_ms 10000
on n2 rm -rf /var/lib/netssi/raft /var/lib/netssi/identity /etc/netssi/key
cluster kill n2
cluster start n2
boot
on n1 netctl token | on n2 sh -c 'cat >/tmp/token && mv /tmp/token /tmp/credentials/netssi.token'
joined
cat "$TMP/join"
stop
