#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Prints this node's state, as evidence for a stall or a violation.
netctl status
for table in apps moves ports flows streams; do
	netctl $table
done
ps -eLo pid,tid,stat,wchan:24,cgroup:50,args | cut -c1-200 | grep -v ' \[.*\]$'
ss -tuxanpeH | grep -v 'TIME-WAIT\|"netd"\|systemd' | tr -s ' '
nstat -as | grep -i 'err\|drop\|noports\|fail'
ls -lA /srv
tail -n 10 /run/netssi/log/*.log
