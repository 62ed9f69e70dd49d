#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Runs the commands of docs/how-to/build-a-site.md, and checks their effects as a client.
. "${TEST_TOP:?}/tests/net/support/site.sh"
. "$TEST_TOP/tests/week/lib.sh"
. "$TEST_TOP/tests/net/support/units.sh"
. "$TEST_TOP/tests/net/support/guides.sh"
week_files auto "$own_layer"
rm -r "$own_layer/usr/lib/systemd"
export DISKS=1 LAYER=$own_layer:$LAYER

guide() { run_guide build-a-site "$1" 's,/root/,/share/,; s,/backup/,/share/,'; }
issue_certificate()
{
	on client sh -ec "cd /share; openssl req -x509 -newkey ed25519 -nodes -subj /CN=$1 -keyout key -out crt; cat key crt >site.pem"
}
# Debian starts each server when it is installed.
install_servers()
{
	booted "$1"
	on "$1" sh -ec '/etc/site/install; echo local all all peer >>/etc/postgresql/17/main/pg_hba.conf
		systemctl start postgresql@17-main nginx dovecot mosquitto'
}
fetch() { on client curl -fsS --cacert /share/crt --resolve "$1:443:$VIP" "https://$1/$2"; }
imap() { on client curl -sS -u user:test "${@:2}" "imap://$VIP/$1"; }

cluster_up 3
issue_certificate first
for node in n1 n2 n3; do install_servers $node; done
for node in n2 n3; do on $node rm -r /opt/shop /etc/nginx/nginx.conf /etc/ssl/private/site.pem; done
LEASE_MS=10000 cluster_form 3
week_stack

guide 'Start the site'
wait_for "a healthy cluster" 60 on n1 netctl status --check
assert_eq "$(fetch first order/client/1) $(fetch first version)" '1 1'
echo 'Subject: kept' >"$NETDIR/share/message"
imap INBOX -T /share/message

sed -i s/VERSION=1/VERSION=2/ "$NETDIR/share/stack"
guide 'Deploy a version'
assert_eq "$(fetch first version)" 2

step "every node drains without a loss"
on n1 netctl exec all --rolling -- true
get n1 history '.[].event' | lacks state-lost
imap 'INBOX;MAILINDEX=1' | has kept

for app in web db; do on n1 netctl migrate $app n2; done
issue_certificate second
guide 'Renew the certificate'
wait_for "the new certificate" 10 fetch second version
guide 'Back up'

step "all nodes are replaced"
for node in n1 n2 n3; do cluster kill $node; done
for node in n1 n2 n3; do
	cluster segment sh -ec "cd /mnt/$node; rm -r mnt; find etc var -mindepth 1 ! -name netd.conf -delete"
	cluster start $node
	install_servers $node
done
on n1 netctl init --name alpha
on n1 netctl set lease_ms 10000
for node in n2 n3; do on n1 netctl token | on $node netctl join 10.77.0.1 --name new-$node --token-file -; done
guide 'Restore on a fresh cluster'
wait_for "a healthy cluster" 60 on n1 netctl status --check
assert_eq "$(fetch second order/client/2) $(fetch second version)" '2 2'
imap 'INBOX;MAILINDEX=1' | has kept
