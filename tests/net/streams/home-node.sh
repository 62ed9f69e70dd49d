#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verifies the home of an application, which determines the localhost that it sees. The home is its first
# node by default, or a name shared with other applications. It survives migration, checkpoint, failover to
# a failover and the failure of the home node, and netctl reports it.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

# `name PORT NAME` sends NAME to every client. `ask PORT` prints the reply from PORT. `ask PORT APP` queries
# PORT whenever /share/look-APP appears, and renames that file to APP-REPLY.
cat >"$NETDIR/share/name" <<'END'
import socket, sys
s = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    c, _ = s.accept(); c.sendall(sys.argv[2].encode()); c.close()
END
cat >"$NETDIR/share/ask" <<'END'
import os, socket, sys, time
def ask(port):
    try:
        with socket.create_connection(("127.0.0.1", port), 5) as c: return c.recv(99).decode()
    except OSError as e: return type(e).__name__
if len(sys.argv) < 3: print(ask(int(sys.argv[1]))); sys.exit()
look = "/share/look-" + sys.argv[2]
while True:
    if os.path.exists(look): os.rename(look, "/share/%s-%s" % (sys.argv[2], ask(int(sys.argv[1]))))
    time.sleep(0.01)
END
told() # APP REPLY
{
	touch "$NETDIR/share/look-$1"
	wait_for "$1 receives $2" 10 test -e "$NETDIR/share/$1-$2"
	rm "$NETDIR/share/$1-$2"
}
home_of() { get n3 apps ".[] | select(.app == \"$1\").home"; }
why() { get "$1" "explain $2 localhost:$3" '.[0] | "\(.node) \(.app) \(.reason)"'; } # NODE CLIENT PORT
listens() { [ "$(on "$1" python3 /share/ask "$2")" = "$3" ]; }
for node in n1 n2; do
	on $node python3 /share/name 5432 $node &
	wait_for "the server of $node" 5 listens $node 5432 $node
done

step "a checkpoint restored on another node keeps its home node"
on n1 ssi-run --detach --name kept python3 /share/ask 5432 kept
told kept n1
on n1 netctl checkpoint kept /share/kept
on n1 netctl restore /share/kept --node n2
assert_eq "$(home_of kept)" n1
told kept n1
assert_eq "$(why n3 kept 5432)" "n1  AT_HOME"
assert_eq "$(why n3 n2 5432)" "n2  AT_HOME"

step "two applications with the same --home name share a private localhost across nodes"
on n2 python3 /share/name 5433 n2 &
wait_for "another server of n2" 5 listens n2 5433 n2
on n1 ssi-run --detach --home shop --name db python3 /share/name 5433 shop
on n2 ssi-run --detach --home shop --name web python3 /share/ask 5433 web
told web shop
assert_eq "$(home_of web)" shop
assert_eq "$(why n1 web 5433)" "n1 db SAME_HOME"
on n1 netctl migrate db n3
told web shop

step "a server that restarts on another node replaces the one whose location the client's node has just used"
for node in n1 n3; do
	told web shop
	told web shop
	on n3 netctl signal db KILL
	wait_get $node apps '[.[] | select(.app == "db")] | length' 0
	on $node ssi-run --detach --home shop --name db python3 /share/name 5433 shop
	wait_get n2 "explain web localhost:5433" '.[0].node' $node
done
told web shop
on n3 netctl signal db KILL
wait_get n1 apps '[.[] | select(.app == "db")] | length' 0
told web ConnectionRefusedError
assert_eq "$(why n1 web 5433)" "  NOBODY"

step "a service keeps its home node in a failover; if that node has failed, localhost connections are refused, not answered by another node"
on n1 netctl service add ha --node n1 --nodes n1,n2 -- python3 /share/ask 5432 ha
told ha n1
cluster kill n1
wait_get n3 apps '.[] | select(.app == "ha") | "\(.node) \(.state)"' "n2 running" 30
assert_eq "$(home_of ha)" n1
told ha ConnectionRefusedError
assert_eq "$(why n3 ha 5432)" "  NOBODY"
told kept ConnectionRefusedError
wait_get n3 status '[.[0].problems[].problem | select(contains("waits for its server"))] | sort | join("; ")' \
	"ha waits for its server at localhost:5432 on n1, which is dead; kept waits for its server at localhost:5432 on n1, which is dead"

step "ssi-streams exits when its node leaves the cluster"
holds() { on n2 pgrep -x ssi-streams >"$TMP/pid"; }
assert holds
on n2 netctl leave --force
ended() { ! holds; }
wait_for "the end of ssi-streams" 10 ended
