#!/bin/bash
# SPDX-License-Identifier: GPL-2.0
# Let a node leave while another node is dead. Verify that the dead node loses its vote first, so that the
# remaining node keeps the quorum.
. "${TEST_TOP:?}/tests/net/lib.sh"
cluster_up
cluster_vip
tmpdir

redis n3
wait_for "an answer" 5 answers
wait_get n3 status '.[0].voters' 3 20
cluster kill n1
wait_get n3 nodes '.[] | select(.node == "n1").state' dead 20
count_begin -i 5
on n2 netctl leave
wait_get n3 status '.[0] | "\(.voters) \(.quorum)"' '1 true' 10
count_end
on n3 netctl vip add 10.77.0.101/24
