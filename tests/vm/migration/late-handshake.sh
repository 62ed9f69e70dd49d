#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# nodes: 2
# ssi_core cannot export a connect() in progress. If one begins after the check, the migration is repeated with CRIU.
CLUSTER=$TEST_TOP/tests/vm/cluster
. "${TEST_TOP:?}/tests/net/lib.sh"
on n1 sh -c 'cd /etc/netssi; cat >criu; chmod +x criu; echo "criu = $PWD/criu" >netd.conf; systemctl restart netd' <<'END'
#!/bin/sh
while [ -n "$SSI_EVENTS_SAVE" ] && [ -e /run/shut ]; do touch /run/gated; sleep 0.05; done
exec criu "$@"
END
SLOW=2 cluster_vip 2

# No machine has this address, and the entry keeps ARP from failing.
on n1 ip neighbour add 10.77.0.99 lladdr 02:00:00:00:00:99 dev eth0
on n1 ssi-run --detach --name proxy python3 -S -c 'import os, socket, time
while not os.path.exists("/run/gated"): time.sleep(0.1)
s = socket.socket(); s.setblocking(False); s.connect_ex(("10.77.0.99", 80))
os.unlink("/run/shut"); time.sleep(1000)'
on n1 netctl migrate proxy n2 --dry-run | has 'by ssi_core'
on n1 touch /run/shut
assert_eq "$(on n1 netctl migrate proxy n2 -j | jq -r '.[0].connections_by')" criu
on n1 journalctl -u netd | has 'migration of proxy: .*handshake is in progress'
