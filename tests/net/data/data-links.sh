#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# A symbolic link that leaves a data directory is a loss, unless it leads to data, to shared storage or to files that the
# target has too.
# shellcheck disable=SC2016 # expanded on the nodes
. "${TEST_TOP:?}/tests/net/lib.sh"
. "$TEST_TOP/tests/net/support/data.sh"
export NETD_VERIFY=0
cluster_up 2
cluster_vip 2
long_lease
tmpdir

allowed() { on n1 netctl migrate db n2 --dry-run; }
refused() { assert_command 1 "$1.*--accept data-link" n1 netctl migrate db n2 --dry-run; }

step "links to data, shared storage, programs and equal configuration are no loss"
for node in n1 n2; do
	on $node sh -ec 'mkdir -p /srv/disk /etc/site /var/log/site; echo same >/etc/site/conf; hostname >/var/log/site/error.log'
done
on n1 sh -ec "mkdir -p $D /srv/second; cd $D; ln -s ../second /usr/bin/python3 /etc/site /dev/null /missing .; ln -s /var/log/site logs"'
	for i in $(seq 100); do mkdir /share/upload$i; ln -s /share/upload$i .; done'
on n1 ssi-run --detach --name db --data $D --data /srv/second sleep 1000
allowed

step "the node's own directories are compared"
for file in /etc/site/conf /etc/site/new /var/log/site/upload; do
	on n1 sh -c "echo diff >$file"
	refused "leads to ${file%/*}, which is missing or different"
	on n2 sh -c "echo diff >$file"
done
allowed

step "one link is found behind many others, in a large and deep directory"
deep=$D/large$(printf '/%d' {1..200})
on n1 sh -ec "mkdir -p $deep; cd $D/large; seq 50000 | xargs touch; ln -s /srv/disk $deep/uploads"
refused '/200/uploads: this symbolic link leads out.*pass /srv/disk to --data'
on n1 sh -ec "mv $deep/uploads $D; rm -r $D/large"

step "a checkpoint is refused too, and the loss can be accepted"
assert_command 1 'symbolic link leads out.*--accept data-link' n1 netctl checkpoint db /srv/saved
loses data-link db n2 uploads
