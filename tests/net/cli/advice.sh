#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Verify that the usual mistakes of a new user lead to the right command or option.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up 1
on n1 netctl init
long_lease

# answers STATUS PATTERN WORD...
answers()
{
	local status=0 said
	said=$(on n1 netctl "${@:3}" 2>&1 </dev/null) || status=$?
	echo "$said"
	assert_match "$said" "$2"
	assert_eq $status "$1"
}

on n1 netctl service add db -- sleep 1d
on n1 ssi-run --detach --name plain socat TCP-LISTEN:7000,fork PIPE

step "names of another kind"
answers 1 'db is a service, so use .netctl enter' exec db -- true
answers 1 'plain is an application, so use .netctl thaw' resume plain
answers 1 '"remedy":"[^"]*n1 is a node' logs n1 -j
answers 1 'lists the applications$' logs absent

step "commands and options of Docker and of other programs"
answers 2 "no command 'restart'; did you mean 'service restart'" restart db
answers 2 '^netctl: .*appear on the VIP' service add web -p 80:8080 -- true
answers 2 '^netctl: .*appear on the VIP' service set db -p 80
answers 2 '^netctl: .*name first' service add -p 80:8080 web
answers 2 '"remedy":"[^"]*always restarted' service add web -p --restart always -- true
answers 2 'netctl service set' service add db --dry-run -- sleep 2d
answers 0 'netctl migrate db' service set db --node n1 --dry-run

step "help"
answers 0 'Example:.*--health CHECK.*--unit UNIT' help service add
[[ $(on n1 netctl help service add) != *--resolved* ]] || fail "help lists an internal option"

step "a refused VIP lists no ports"
answers 1 '^netctl: 10.77.0.1 is the address of node' vip add 10.77.0.1/24 --publish-all
answers 0 'about to expose port 7000' vip add $VIP/24 --publish-all

step "the rollback of a failed change restarts the service"
answers 1 'needs a restart' service set db -- false
answers 0 'needs a restart' service rollback db
