# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Helpers for tests that repeatedly migrate real programs under load. They need tests/net/lib.sh,
# `cluster_up` and `tmpdir`. MOVES sets the number of migrations (default 6, or 20 in soak). UPGRADES=1
# simulates a package upgrade before each migration, with different file contents on each node.
#
#   round APP [HOOK]  migrate APP to the next node MOVES times, alternately without and with the setting
#                     verify, and run HOOK after each migration
#   load NAME CMD...  run CMD on the client; it must keep running until /run/over exists
#   over              create /run/over and check that all loads ran and exited without errors
#   end APP [SIGNAL]  stop APP and check that it leaves nothing behind
#   port_open PORT    succeed if PORT on $VIP accepts connections
#   files             create the random files /srv/www/large and small, identical on all nodes
#   web_loads PORT    download those files in a loop and verify them
: "${MOVES:=$(by_size 6 6 20)}" "${UPGRADES:=}"
LOADS=()

# upgrade NODE APP: replace every packaged file that APP has mapped with a modified copy. This includes the
# original paths of files that were migrated with APP and are mapped from the file store. Appending bytes to
# them is harmless.
upgrade()
{
	# shellcheck disable=SC2016
	on "$1" sh -c 'scope=$(find /sys/fs/cgroup -name "ssi-$1.scope" | head -n 1)
		for pid in $(find "$scope" -name cgroup.procs -exec cat {} +); do cat /proc/$pid/maps; done 2>/dev/null |
			sed -n "s|.* /var/lib/netssi-files/[^/]*/| /|; s|.* \(/usr/[^ ]*\)$|\1|p" | sort -u | while read -r f; do
				case $f in /usr/local/*) continue; esac
				cp -p "$f" "$f.new" && echo "$2 $$" >>"$f.new" && mv "$f.new" "$f" && echo "$f"
			done' - "$2" "$1" >"$TMP/upgraded"
	[ -s "$TMP/upgraded" ] || fail "no file of $2 was upgraded on $1"
}

round()
{
	local i from to at=1
	for ((i = 1; i <= MOVES; i++)); do
		from=n$at at=$((at % 3 + 1)) to=n$at
		[ -z "$UPGRADES" ] || upgrade $from "$1"
		(migrate_alternating $i "$1" $to) 2>"$TMP/err" >"$TMP/move" || fail "migration $i of $1 failed: $(cat "$TMP/err")"
		jq -r '.[0] | "'"$i $from"' -> \(.node): frozen \(.frozen_ms | floor) ms, \(.sockets) connections, \(.bytes / 1024 | floor) KiB\(if .program then ", \(.program.files) files" else "" end)\(if .verified then ", verified" else "" end)"' "$TMP/move"
		wait_get $to "apps" '.[] | select(.app == "'"$1"'") | "\(.node) \(.state)"' "$to running"
		load_lives
		"${@:2}"
	done
}

load()
{
	local name=$1
	shift
	on client "$@" >"$TMP/$name.out" 2>"$TMP/$name.err" &
	LOADS+=("$name:$!")
}

load_lives()
{
	local l
	for l in "${LOADS[@]}"; do
		kill -0 "${l#*:}" 2>/dev/null || fail "${l%:*} exited early: $(tail -n 5 "$TMP/${l%:*}.out" "$TMP/${l%:*}.err")"
	done
}

over()
{
	local l rc
	load_lives
	on client touch /run/over
	for l in "${LOADS[@]}"; do
		rc=0
		wait "${l#*:}" || rc=$?
		[ $rc = 0 ] || fail "${l%:*} exited with $rc: $(tail -n 5 "$TMP/${l%:*}.out" "$TMP/${l%:*}.err")"
		tr '\r' '\n' <"$TMP/${l%:*}.out" | tail -n 1
	done
	on client rm -f /run/over
	LOADS=()
}

end()
{
	on n1 netctl signal "$1" "${2-TERM}"
	ended() { [ "$(get n1 apps 'map(select(.app == "'"$1"'")) | length')" = 0 ]; }
	wait_for "$1 to exit" 20 ended "$1"
	for n in n1 n2 n3; do
		no_images() { [ "$(on $n sh -c 'ls /run/netssi/images 2>/dev/null | wc -l')" = 0 ]; }
		wait_for "no images on $n" 5 no_images
	done
}

port_open() { on client nc -z -w 2 $VIP "$1"; }

files()
{
	local n
	mkdir "$TMP/www"
	head -c 6000000 /dev/urandom >"$TMP/www/large"
	head -c 20000 /dev/urandom >"$TMP/www/small"
	(cd "$TMP/www" && sha256sum large small >sums)
	for n in n1 n2 n3 client; do
		tar -C "$TMP" -c www | on $n tar -C /srv -xp
	done
}
# Print a script that downloads a file in a loop and verifies its checksum. Its arguments are URL FILE
# CURL-OPTION...
downloads()
{
	cat <<-'END'
	n=0
	sum=$(sed -n "s/ *$2\$//p" /srv/www/sums)
	url=$1/$2
	shift 2
	while [ ! -e /run/over ]; do
		got=$(curl -sS --fail --max-time 60 "$@" "$url" | sha256sum | sed 's/ .*//') || exit 1
		[ "$got" = "$sum" ] || { echo "download $n: wrong bytes" >&2; exit 1; }
		n=$((n + 1))
	done
	echo "$n downloads"
	END
}

web_loads()
{
	downloads >"$TMP/downloads"
	on client sh -c 'cat >/run/downloads' <"$TMP/downloads"
	load large bash -o pipefail /run/downloads "http://$VIP:$1" large --limit-rate 8M
	load large-close bash -o pipefail /run/downloads "http://$VIP:$1" large --limit-rate 5M -H 'Connection: close'
	load small-close bash -o pipefail /run/downloads "http://$VIP:$1" small -H 'Connection: close'
}
