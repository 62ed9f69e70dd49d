#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify HTTP and HTTPS health checks, the reported reason of a failure, the cleanup of health commands, and that a
# backend gets no clients before its first successful check.
# shellcheck disable=SC2016
. "${TEST_TOP:?}/tests/net/lib.sh"
layer openssl
cluster_up
cluster_vip
long_lease

# web PORT [CERTIFICATE]: responds with the status in /run/status and a large body, and logs how each client closed.
cat >"$NETDIR/share/web" <<'END'
import os, socket, ssl, sys
server = socket.create_server((os.getenv("ADDRESS", ""), int(sys.argv[1])))
while True:
    c = server.accept()[0]
    try:
        if len(sys.argv) > 2:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(sys.argv[2])
            c = tls.wrap_socket(c, server_side=True)
        c.recv(999)
        c.sendall(b"HTTP/1.0 %d X\r\n\r\n" % int(open("/run/status").read()) + bytes(100000))
        if len(sys.argv) > 2:
            c = c.unwrap()
        c.shutdown(socket.SHUT_WR)
        c.recv(1)
        print("orderly", flush=True)
    except OSError as error:
        print("broken:", error, flush=True)
    c.close()
END
respond() { on "$1" sh -c "echo $2 >/run/status.new; mv /run/status.new /run/status"; }
health_is() { wait_get n3 "apps $1" '.[0] | "\(.health) \(.health_reason)"' "$2" 20; }
closes() { [ "$(on n1 netctl logs "$1" | grep -c -e orderly -e broken)" -ge 3 ]; }
for node in n1 n2 n3; do respond $node 200; done

step "HTTP and HTTPS checks pass and close their connections in order"
on n1 openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -keyout /share/pem -out /share/crt 2>/dev/null
cat "$NETDIR/share/crt" >>"$NETDIR/share/pem"
often=(--health-interval 200ms --health-failures 1000)
on n1 ssi-run --detach --name plain --health http:8080/ "${often[@]}" python3 /share/web 8080
on n1 ssi-run --detach --name secure --health https:8443/ "${often[@]}" python3 /share/web 8443 /share/pem
for app in plain secure; do
	health_is $app 'ok null'
	wait_for "three checks of $app" 20 closes $app
	on n1 netctl logs $app | lacks broken || fail "$app reports a fault"
done

step "every node shows why a check fails, and follows a change of the reason"
respond n1 503
health_is plain 'failing http port 8080: status 503'
health_is secure 'failing https port 8443: status 503'
on n3 netctl status | has 'plain on n1 is failing its health check: http port 8080: status 503'
on n3 netctl apps plain | has 'status 503'
respond n2 404
on n1 netctl migrate secure n2
health_is secure 'failing https port 8443: status 404'
respond n1 200
health_is plain 'ok null'

step "a backend gets no clients before its first successful check, which does not wait for the interval"
respond n2 503
on n1 ssi-run --detach --share --name web --health http:80/ --health-interval 1h python3 /share/web 80
health_is web@n1 'ok null'
on n2 ssi-run --detach --share --name web --health http:80/ --health-interval 1h python3 /share/web 80
wait_get n1 'apps web@n2' '.[0].ports[0]' 80/tcp 20
health_is web@n2 'starting null'
statuses() { on client sh -c "for i in \$(seq 30); do curl -s -m 5 -o /dev/null -w '%{http_code}\n' http://$VIP/; done" | sort -u | xargs; }
assert_eq "$(statuses)" 200 "statuses that the clients got"
respond n2 201
both() { [ "$(statuses)" = '200 201' ]; }
wait_for "both backends serve" 20 both

step "the check of a backend that listens only on the VIP reaches that backend and no other"
respond n3 500
for node in n1 n3; do
	on $node env ADDRESS="$VIP" ssi-run --detach --share --name bound --health http:81/ "${often[@]}" python3 /share/web 81
done
health_is bound@n1 'ok null'
health_is bound@n3 'failing http port 81: status 500'
respond n2 502
on n1 netctl migrate bound@n3 n2
health_is bound@n3 'failing http port 81: status 502'
respond n2 201
health_is bound@n3 'ok null'

step "no process of a check outlives it, even in another session"
on n3 ssi-run --detach --name hangs --health 'setsid sleep 4001 & timeout 4002 sleep 4002' --health-timeout 300ms "${often[@]}" sleep 1000
on n3 ssi-run --detach --name leaves --health 'setsid sleep 4003 & exit 0' "${often[@]}" sleep 1000
health_is hangs 'failing no response within 0.3 s'
health_is leaves 'ok null'
for app in hangs leaves; do on n3 netctl freeze $app; done # This also ends the running checks.
assert_fails 1 on n3 pgrep -f '^sleep 400'

step "misspelt schemes and malformed numbers are refused"
for option in --health={htps:443/,HTTP:80/,tpc:80,http://localhost:80/,https:x} --health-failures={3x,,+3,4294967299} \
	--weight={5x,' 5',-0,99999999999999999999} --cpus=+1 --health-{interval,timeout}=1x; do
	assert_fails 125 on n1 ssi-run --share "$option" true
done
