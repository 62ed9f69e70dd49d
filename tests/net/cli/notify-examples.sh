#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# runs in: check
# The shipped notification programs pass netd's events to sendmail and to an HTTP server, and report failed deliveries.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 1
cluster_form 1
share=$NETDIR/share programs=/etc/netssi/notify.d
examples=$(on n1 sh -c 'echo "$(dirname "$(command -v netd)")/../share/netssi"')

cat >"$share/sendmail" <<'END'
#!/bin/sh
[ "$*" = "-i -t" ] && [ ! -e /share/refuse ] || exit 75
cat >/share/mail.new && mv /share/mail.new /share/mail
END
chmod +x "$share/sendmail"
cat >"$share/server.py" <<'END'
import http.server
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        status = int(open("/share/status").read())
        assert (self.path, self.headers["Content-Type"]) == ("/hook", "application/json")
        with open(f"/share/posted-{status}", "ab") as file:
            file.write(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(status)
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", 8000), Handler).serve_forever()
END
answer_with() { echo "$1" >"$share/status.new" && mv "$share/status.new" "$share/status"; }
on n1 python3 /share/server.py </dev/null &
wait_for "the HTTP server" 20 on n1 nc -z 127.0.0.1 8000
on n1 install -Dt $programs "$examples/notify-mail" "$examples/notify-webhook"
on n1 sed -i "s|^url=.*|url=http://127.0.0.1:8000/hook|; s|^recipient=.*|recipient=operator PATH=/share:\$PATH|" \
	$programs/notify-mail $programs/notify-webhook

step "the webhook fails without a URL, and after a redirection"
assert_fails 1 on n1 "$examples/notify-webhook" <<<'{}'
answer_with 302
assert_fails 1 on n1 $programs/notify-webhook <<<'{}'
assert_eq "$(cat "$share/posted-302")" '{}'

step "an event's text stays text, and a failure of sendmail is reported"
send_mail() { on n1 env NETSSI_{ID,TIME,EVENT}=1 NETSSI_OBJECT=$'a\nBcc: b' NETSSI_TEXT='$(id) %s' $programs/notify-mail; }
send_mail
lacks ^Bcc <"$share/mail"
assert grep -xF '$(id) %s' "$share/mail"
touch "$share/refuse"
assert_fails 75 send_mail
rm "$share/refuse" "$share/mail"

step "both programs deliver a test event, although the HTTP server fails at first"
answer_with 503
assert_fails 1 on n1 netctl notify test
wait_for "the first attempt" 20 test -s "$share/posted-503"
answer_with 204
wait_for "the second attempt" 90 test -s "$share/posted-204"
wait_for "the mail" 20 test -s "$share/mail"
cat "$share/mail"
assert_eq "$(jq -rs '.[0].id' "$share/posted-204")" "$(get n1 history 'map(select(.important))[-1].id')"
assert grep -xF "$(jq -rs '.[0].text' "$share/posted-204")" "$share/mail"
assert grep -x 'To: operator' "$share/mail"
