#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# timeout: 1500
# Verifies that a Java web server, with its threads, JIT-compiled code and garbage-collected heap, migrates
# repeatedly while clients download files. No connection may be reset and no data corrupted.
. "${TEST_TOP:?}/tests/net/lib.sh"
layer default-jre-headless
cluster_up
cluster_vip
tmpdir
. "$TEST_TOP/tests/net/support/programs.sh"

files
step "start a Java web server on n1"
on n1 ssi-run --detach --name java java -Xmx64m -m jdk.httpserver -b 0.0.0.0 -p 8082 -d /srv/www
wait_for "port 8082" 30 port_open 8082
web_loads 8082
round java
over
end java
