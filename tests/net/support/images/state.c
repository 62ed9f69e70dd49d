// SPDX-License-Identifier: GPL-2.0
/*
 * Creates state in an image's root, and verifies it at each SIGUSR1. It prints "ready", and then "FAILED"
 * lines and "check N is complete". /run/volume must be a volume, and /var/run a symlink to /run. An
 * argument gives a number of further files to watch.
 */
#include <fcntl.h>
#include <pty.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define CHECK(condition) ((condition) ? (void)0 : (void)printf("FAILED: %s: %m\n", #condition))
#define COUNT(a)	 (sizeof(a) / sizeof(*(a)))

/* The second name of each pair is changed to cause an event. */
static const char *const watched[][2] = {{"/etc/server.conf", "/etc/server.conf"},
					 {"/bin", "/bin/new"},
					 {"/made", "/made/new"},
					 {"/", "/new"},
					 {"/run/volume", "/run/volume/new"}};
static const char *const mapped[] = {"/made/mapped", "/run/volume/mapped", "/dev/shm/mapped"};
static const char *const sockets[] = {"/var/run/a.sock", "/run/volume/b.sock"};

static int inotify, watch[COUNT(watched)], listener[COUNT(sockets)], master, slave, deleted, fifo, status;
static volatile unsigned int *counter[COUNT(mapped)];

static int unix_socket(const char *path, bool listens)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM, 0);

	strcpy(sa.sun_path, path);
	if (listens)
		CHECK(bind(fd, (struct sockaddr *)&sa, sizeof(sa)) == 0 && listen(fd, 8) == 0);
	else
		CHECK(connect(fd, (struct sockaddr *)&sa, sizeof(sa)) == 0);
	return fd;
}

static int create(const char *path)
{
	int fd = open(path, O_RDWR | O_CREAT, 0644);

	CHECK(fd >= 0 && ftruncate(fd, 4096) == 0);
	return fd;
}

static void set_up(void)
{
	CHECK(mkdir("/made", 0755) == 0);
	for (size_t i = 0; i < COUNT(mapped); i++)
		counter[i] = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, create(mapped[i]), 0);
	for (size_t i = 0; i < COUNT(sockets); i++)
		listener[i] = unix_socket(sockets[i], true);
	CHECK(flock(create("/made/locked"), LOCK_EX) == 0);
	deleted = create("/made/deleted");
	CHECK(pwrite(deleted, "kept", 4, 0) == 4 && unlink("/made/deleted") == 0);
	CHECK(mkfifo("/made/fifo", 0600) == 0 && (fifo = open("/made/fifo", O_RDWR | O_NONBLOCK)) >= 0);
	CHECK(openpty(&master, &slave, NULL, NULL, NULL) == 0);
	CHECK((status = open("/proc/self/status", O_RDONLY)) >= 0 && open("/dev/urandom", O_RDONLY) >= 0);
	CHECK(rmdir("/tmp") == 0 && rmdir("/var/log") == 0 && mkdir("/var/log", 0700) == 0);
	inotify = inotify_init1(IN_NONBLOCK);
	for (size_t i = 0; i < COUNT(watched); i++)
		CHECK((watch[i] = inotify_add_watch(inotify, watched[i][0], IN_CLOSE_WRITE)) >= 0);
	CHECK(write(fifo, "f", 1) == 1);
}

/* With `again`, the order is reversed, so that only surviving watches get their former numbers. */
static void watch_further_files(int n, bool again)
{
	char path[32];

	for (int k = 0; k < n; k++) {
		int i = again ? n - 1 - k : k;

		snprintf(path, sizeof(path), "/made/watched-%d", i);
		close(create(path));
		CHECK(inotify_add_watch(inotify, path, IN_CLOSE_WRITE) == watch[COUNT(watched) - 1] + 1 + i);
	}
}

/* Unread events would be a loss. */
static void discard_events(void)
{
	char events[4096];

	while (read(inotify, events, sizeof(events)) > 0)
		;
}

static void check_watches(void)
{
	union {
		struct inotify_event event;
		char bytes[4096];
	} got;

	for (size_t i = 0; i < COUNT(watched); i++) {
		discard_events();
		close(create(watched[i][1]));
		CHECK(read(inotify, &got, sizeof(got)) > 0 && got.event.wd == watch[i]);
	}
}

static void check(void)
{
	static int checks;
	char text[64];
	int fd = open("/made/locked", O_RDONLY);

	CHECK(fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) < 0);
	close(fd);
	for (size_t i = 0; i < COUNT(sockets); i++) {
		struct sockaddr_un own = {0};

		CHECK(getsockname(listener[i], (struct sockaddr *)&own, &(socklen_t){sizeof(own)}) == 0);
		CHECK(strcmp(own.sun_path, sockets[i]) == 0);
		close(unix_socket(sockets[i], false));
		CHECK(close(accept(listener[i], NULL, NULL)) == 0);
	}
	CHECK(pread(deleted, text, 4, 0) == 4 && memcmp(text, "kept", 4) == 0);
	CHECK(read(fifo, text, sizeof(text)) == 1 && write(fifo, "f", 1) == 1);
	CHECK(write(slave, "t", 1) == 1 && read(master, text, sizeof(text)) == 1);
	CHECK(pread(status, text, sizeof(text), 0) > 0);
	CHECK(access("/var/log", F_OK) == 0 && access("/tmp", F_OK) < 0);
	check_watches();
	discard_events();
	printf("check %d is complete\n", ++checks);
}

/* Only the first write through a mapping changes the file's ctime, which pre-copy must not rely on. */
int main(int argc, char **argv)
{
	const int further = argc > 1 ? atoi(argv[1]) : 0;
	const struct timespec pause = {.tv_nsec = 2000000};
	unsigned int lost = 0;
	sigset_t usr1;

	sigemptyset(&usr1);
	sigaddset(&usr1, SIGUSR1);
	sigprocmask(SIG_BLOCK, &usr1, NULL);
	setlinebuf(stdout);
	set_up();
	watch_further_files(further, false);
	discard_events();
	puts("ready");
	for (unsigned int n = 0;; n++) {
		for (size_t i = 0; i < COUNT(mapped); i++)
			lost += (*counter[i])++ != n;
		if (sigtimedwait(&usr1, NULL, &pause) != SIGUSR1)
			continue;
		CHECK(lost == 0);
		watch_further_files(further, true);
		check();
	}
}
