# SPDX-License-Identifier: GPL-2.0
# Schedules one part of check-full like run_queue in tests/run, with recorded durations, and fails above the limit.
# The input is the sorted queue. The variables are part, lanes, guest_lanes, mandatory (an age), limit and rotation_end (minutes).
$1 == mandatory {
	tests++
	took[tests] = $2 + 1
	width[tests] = $4
	guests[tests] = $5 != "vm" ? 0 : $4 < guest_lanes ? $4 : guest_lanes
	next
}

{
	rotating_took[++rotating] = $2
	rotating_seconds += $2 * $4 / lanes
}

function start_tests(i)
{
	for (i = 1; i <= tests; i++) {
		if (i in started || width[i] > lanes - used || guests[i] > guest_lanes - used_by_guests)
			continue
		started[i] = ends[i] = now + took[i]
		used += width[i]
		used_by_guests += guests[i]
		running++
	}
}

function end_next_test(i, first)
{
	for (i in ends)
		if (!first || ends[i] < ends[first])
			first = i
	now = ends[first]
	used -= width[first]
	used_by_guests -= guests[first]
	running--
	delete ends[first]
}

function minutes(seconds) { return int((seconds + 59) / 60) }

END {
	for (start_tests(); running; start_tests())
		end_next_test()
	left = minutes(now) < rotation_end ? rotation_end - minutes(now) : 0
	for (i in rotating_took)
		too_long += rotating_took[i] > left * 60
	printf "%s: %d mandatory tests need %d of %d min on two cores; %d rotating tests (%d min) share %d min", part, tests,
		minutes(now), limit, rotating, minutes(rotating_seconds), left
	print too_long ? ", and " too_long " of them need BUDGET" : ""
	if (minutes(now) <= limit)
		exit
	print part ": the mandatory tests exceed the limit; move repetitions to soak, or add variants to tests/rotation.txt"
	exit 1
}
