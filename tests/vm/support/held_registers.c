// SPDX-License-Identifier: GPL-2.0
/*
 * Holds the arm64 registers that a migration could lose, and exits with a message if one changes. The threads that
 * hold them make no system call, because each call discards the SVE state. On SIGUSR1, the program prints "ok N" once
 * both threads have compared their registers again.
 */
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#define BALLAST (24 << 20) /* enough for pre-copy */

static volatile unsigned long comparisons[2];
char *ballast;

/*
 * x0 looks like the result of an interrupted call, and ptrace() hides x7 at a system call stop. The inner loop makes the
 * thread stop after an indirect branch.
 */
static void __attribute__((noreturn, target("+sve+pauth"))) hold(volatile unsigned long *counter)
{
	static const char *const names[] = {"x0", "x7", "the vector length", "z7", "p3", "the signing key"};
	unsigned long changed;

	__asm__ volatile(
		"mov x0, #-512; mov x7, #77; cntb x9; index z7.b, #1, #1; ptrue p3.h\n"
		"mov x10, #4096; paciza x10\n"
		"1: mov %0, #0; cmn x0, #512; b.ne 2f\n"
		"mov %0, #1; cmp x7, #77; b.ne 2f\n"
		"mov %0, #2; cntb x11; cmp x9, x11; b.ne 2f\n"
		"mov %0, #3; ptrue p1.b; index z6.b, #1, #1; cmpne p2.b, p1/z, z6.b, z7.b; b.any 2f\n"
		"mov %0, #4; ptrue p2.h; eors p2.b, p1/z, p2.b, p3.b; b.any 2f\n"
		"mov %0, #5; mov x11, #4096; paciza x11; cmp x10, x11; b.ne 2f\n"
		"ldr x11, [%1]; add x11, x11, #1; str x11, [%1]\n"
		"mov x11, #1000; adr x12, 3f; adr x13, 4f\n"
		"3: bti j; subs x11, x11, #1; csel x12, x12, x13, ne; br x12\n"
		"4: bti j; b 1b\n"
		"2:"
		: "=&r"(changed)
		: "r"(counter)
		: "cc", "memory", "x0", "x7", "x9", "x10", "x11", "x12", "x13", "z6", "z7", "p1", "p2", "p3");
	printf("%s changed in thread %d\n", names[changed], (int)(counter - comparisons));
	exit(1);
}

static void *hold_short_vectors(void *unused)
{
	if (prctl(PR_SVE_SET_VL, 16) != 16)
		abort();
	hold(&comparisons[1]);
}

static void *report(void *signals)
{
	for (int n = 1, signal; sigwait(signals, &signal) == 0; n++) {
		for (int i = 0; i < 2; i++)
			for (unsigned long before = comparisons[i]; comparisons[i] < before + 2;)
				usleep(10000);
		printf("ok %d\n", n);
	}
	abort();
}

int main(void)
{
	static sigset_t signals;
	pthread_t thread;

	setlinebuf(stdout);
	ballast = memset(malloc(BALLAST), 1, BALLAST);
	sigaddset(&signals, SIGUSR1);
	sigprocmask(SIG_BLOCK, &signals, NULL);
	pthread_create(&thread, NULL, report, &signals);
	pthread_create(&thread, NULL, hold_short_vectors, NULL);
	printf("ok 0\n");
	hold(&comparisons[0]);
}
