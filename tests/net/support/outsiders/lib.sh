# shellcheck shell=bash
# SPDX-License-Identifier: GPL-2.0
#
# Outsiders on the site of site.sh, and the comparison of what they find with what a test has asked for.
#
#   far        a client behind the routers           user@NODE   an unprivileged user of each node
#   host       a host on the nodes' segment          wire        a tap that sees every frame of the segment
#
# A finding is a line that begins with the outsider:
#
#   far reaches tcp6 public:80                       user@n1 reads secret in /srv/file
#   far is not refused by udp4 n1:7948               user@n1 reads secret in the cmdline of sh
#   host reads order in frames to MAC                user@n1 writes /run/file
#   user@n1 connects to /run/socket                  user@n1 runs setuid /srv/file
#
#   outsiders_begin NODE...     start the outsiders, and record what they find on these plain nodes
#   mark NAME                   make the standard input a text that the outsiders look for
#   address NAME ADDRESS...     let them try these addresses too; without any, NAME is no longer tried
#   node_on NODE, node_off NODE tell them that a node has booted or is off
#   overhear NAME PLACE         add an outsider that reads the frames that arrive at PLACE
#   expect REASON PATTERN...    from now on, each of these shell patterns must match a finding
#   permit REASON PATTERN...    from now on, they may
#   revoke REASON               the findings with this reason must disappear
#   observe STEP                wait until the findings are the expected ones, and record all others as leaks
#   outsiders_end               fail if there was a leak
#
# To add an observer, write a generator in observe.py, name it in _look, and give it a leak in the test's first step.
declare -A _expected=() _permitted=() _addresses=() _captures=()
_revoked='' _users=()
shopt -s extglob

_observer() { at "$1" python3 -S /share/outsiders/observe.py "${@:2}"; }

mark() { echo "$1 $(cat)" >>"$OUTSIDERS/markers"; }

address()
{
	local name address
	_addresses[$1]=${*:2}
	for name in "${!_addresses[@]}"; do
		for address in ${_addresses[$name]}; do echo "$name $address"; done
	done >"$OUTSIDERS/addresses"
}

node_on()
{
	_users+=("$1")
	address "$1" "10.77.0.${1#n}" "fd77::${1#n}"
	# Every closed UDP port must answer.
	on "$1" sysctl -qw net.ipv4.icmp_ratemask=0 net.ipv6.icmp.ratemask=
	# Temporary files and processes exist only during a command.
	full || return 0
	_observer "$1" watch "user@$1" files &
	_observer "$1" watch "user@$1" processes &
}

node_off()
{
	mapfile -t _users < <(printf '%s\n' "${_users[@]}" | grep -vxF "$1")
	address "$1"
}

overhear()
{
	if [ "$2" = segment ]; then
		cluster segment sh -c 'ip link set br0 promisc on; exec "$@"' - python3 -S "$OUTSIDERS/observe.py" capture "$1" br0 &
	else
		_observer "$2" capture "$1" eth0 &
	fi
	_captures[$1]=$2
	wait_for "$1 captures frames" 10 test -S "$OUTSIDERS/$1.sock"
}

outsiders_begin()
{
	local node
	OUTSIDERS=$NETDIR/share/outsiders
	install -D -t "$OUTSIDERS" "$TEST_TOP/tests/net/support/outsiders/observe.py"
	touch "$OUTSIDERS"/{begun,markers,ports,leaks,none.found}
	for node; do node_on "$node"; done
	overhear host client
	overhear wire segment
	_look
	cp "$OUTSIDERS/found" "$OUTSIDERS/known"
	echo "on plain nodes, the outsiders have $(wc -l <"$OUTSIDERS/known") findings"
}

expect() { _expected[$1]+=$(printf '\n%s' "${@:2}"); }
permit() { _permitted[$1]+=$(printf '\n%s' "${@:2}"); }

revoke()
{
	_revoked+=${_expected[$1]-}${_permitted[$1]-}
	unset "_expected[$1]" "_permitted[$1]"
}

# A port can answer only if some node has a socket for it, so the outsiders try all ports that ever had one.
_list_ports()
{
	local node
	for node in "${_users[@]}"; do
		on "$node" ss -Hlntu || return
	done | awk '{ sub(/.*:/, "", $5); print $1, $5 }' | sort -u -o "$OUTSIDERS/ports" - "$OUTSIDERS/ports"
}

# Writes all present findings to the file `found`.
_look()
{
	local name file pid pids=()
	_list_ports || fail "cannot list the nodes' sockets"
	for file in "$OUTSIDERS"/*.found; do
		cat "$file"
		: >"$file"
	done >"$OUTSIDERS/found"
	{
		_observer far look far ports & pids+=($!)
		_observer client look host ports & pids+=($!)
		for name in "${!_captures[@]}"; do
			_observer client look "$name" frames & pids+=($!)
		done
		for name in "${_users[@]}"; do
			_observer "$name" look "user@$name" ports localhost files abstract processes & pids+=($!)
		done
	} >>"$OUTSIDERS/found"
	for pid in "${pids[@]}"; do
		wait "$pid" || fail "an observer has failed"
	done
	sort -u -o "$OUTSIDERS/found" "$OUTSIDERS/found"
}

# _matches FINDING PATTERNS: the patterns are lines.
_matches()
{
	local IFS=$'\n' pattern -
	set -f
	for pattern in $2; do
		# shellcheck disable=SC2053
		[[ $1 != $pattern ]] || return 0
	done
	return 1
}

_is_found()
{
	local finding
	for finding in "${_found[@]}"; do
		# shellcheck disable=SC2053
		[[ $finding != $1 ]] || return 0
	done
	return 1
}

_leak()
{
	echo "$1" >>"$OUTSIDERS/known"
	echo "LEAK after '$_step': $1" | tee -a "$OUTSIDERS/leaks"
}

# Records the leaks, and writes to the file `pending` what may only be late. A missing refusal can be a slow one.
_is_settled()
{
	local asked finding pattern
	asked=$(printf %s "${_expected[@]}" "${_permitted[@]}")
	_look
	mapfile -t -O ${#_found[@]} _found <"$OUTSIDERS/found"
	while read -r finding; do
		if _matches "$finding" "$asked"; then
			continue
		elif _matches "$finding" "* is not refused by *$_revoked"; then
			echo "$finding" >&3
		else
			_leak "$finding"
		fi
	done < <(grep -vxFf "$OUTSIDERS/known" "$OUTSIDERS/found") 3>"$OUTSIDERS/pending"
	while read -r pattern; do
		[ -z "$pattern" ] || _is_found "$pattern" || echo "missing: $pattern"
	done < <(printf '%s\n' "${_expected[@]}") >>"$OUTSIDERS/pending"
	[ ! -s "$OUTSIDERS/pending" ]
}

# The test continues after a leak, so that one run shows all of them.
observe()
{
	local _step=$1 _found=() finding
	if ! (wait_for "the findings that were asked for" 5 _is_settled); then
		lacks '^missing: ' "$OUTSIDERS/pending" || fail "after '$1', the outsiders do not find what was asked for"
		[ -s "$OUTSIDERS/pending" ] || fail "the outsiders cannot observe"
		while read -r finding; do _leak "$finding"; done <"$OUTSIDERS/pending"
	fi
	_revoked=''
}

outsiders_end() { [ ! -s "$OUTSIDERS/leaks" ] || fail "no step has asked for these findings:"$'\n'"$(<"$OUTSIDERS/leaks")"; }
