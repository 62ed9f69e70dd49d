#!/bin/sh
# SPDX-License-Identifier: GPL-2.0
# job.sh NAME LINES STATUS: print numbered lines slowly, and record the start and the end on shared storage.
echo "$1 start" >>/share/jobs
for line in $(seq "$2"); do
	echo "$line"
	sleep 0.2
done
echo "$1 end" >>/share/jobs
exit "$3"
