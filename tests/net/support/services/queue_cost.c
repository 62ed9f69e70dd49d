// SPDX-License-Identifier: GPL-2.0
/*
 * queue_cost NETD-PID IDLE-SECONDS LENGTH...: fills the job queue to each length, and prints one line with
 * netd's CPU time in microseconds for a submission, a status query and an idle second. No job may be able to
 * start.
 */
#include <drmaa.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define SAMPLES 51

static drmaa_job_template_t *job;
static char id[DRMAA_JOBNAME_BUFFER], error[DRMAA_ERROR_STRING_BUFFER];
static clockid_t netd;
static int queued;

static void check(int failed)
{
	if (failed) {
		fprintf(stderr, "queue_cost: with %d jobs: %s\n", queued, error);
		exit(1);
	}
}

static long used_us(void)
{
	struct timespec t;

	check(clock_gettime(netd, &t));
	return t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

static void submit(void)
{
	check(drmaa_run_job(id, sizeof(id), job, error, sizeof(error)));
	queued++;
}

static void query(void)
{
	int state;

	check(drmaa_job_ps(id, &state, error, sizeof(error)));
}

static int ascending(const void *a, const void *b)
{
	return (int)(*(const long *)a - *(const long *)b);
}

static long median_us(void (*operation)(void))
{
	long us[SAMPLES], before = used_us();

	for (int i = 0; i < SAMPLES; i++) {
		operation();
		usleep(2000); /* netd may continue after its reply */
		us[i] = used_us() - before;
		before += us[i];
	}
	qsort(us, SAMPLES, sizeof(*us), ascending);
	return us[SAMPLES / 2];
}

static long idle_us(unsigned int seconds)
{
	long before = used_us();

	sleep(seconds);
	return seconds ? (used_us() - before) / seconds : 0;
}

int main(int argc, char **argv)
{
	check(argc < 4 || clock_getcpuclockid(atoi(argv[1]), &netd));
	check(drmaa_init(NULL, error, sizeof(error)) ||
	      drmaa_allocate_job_template(&job, error, sizeof(error)) ||
	      drmaa_set_attribute(job, DRMAA_REMOTE_COMMAND, "true", error, sizeof(error)) ||
	      drmaa_set_attribute(job, DRMAA_OUTPUT_PATH, ":/dev/null", error, sizeof(error)) ||
	      drmaa_set_attribute(job, DRMAA_JOIN_FILES, "y", error, sizeof(error)));
	for (int i = 3; i < argc; i++) {
		while (queued < atoi(argv[i]))
			submit();
		printf("%ld ", median_us(submit));
		printf("%ld ", median_us(query));
		printf("%ld\n", idle_us((unsigned int)atoi(argv[2])));
	}
	return 0;
}
