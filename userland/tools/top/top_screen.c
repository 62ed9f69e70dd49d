// SPDX-License-Identifier: GPL-2.0
/*
 * Terminal handling for `netctl top`. It uses plain ANSI escape sequences, which all current terminals
 * support, to avoid depending on a curses library.
 */
#include "userland/tools/top/top_screen.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/text/guard.h"

#define OPEN  "\033[?1049h\033[?25l\033[?7l" /* alternate screen, hidden cursor, no line wrapping */
#define CLOSE "\033[?7h\033[?25h\033[?1049l"

static struct termios usual, raw;
static volatile sig_atomic_t is_open;

static void put(const char *text, size_t len)
{
	while (len > 0) {
		ssize_t n = write(STDOUT_FILENO, text, len);

		if (n <= 0)
			return; /* the terminal is gone; the next read detects that */
		text += n;
		len -= (size_t)n;
	}
}

static void enter(void)
{
	is_open = 1;
	tcsetattr(STDIN_FILENO, TCSANOW, &raw);
	put(OPEN, strlen(OPEN));
}

void top_screen_close(void)
{
	if (!is_open)
		return;
	is_open = 0;
	put(CLOSE, strlen(CLOSE));
	tcsetattr(STDIN_FILENO, TCSANOW, &usual);
}

static void on_signal(int sig)
{
	top_screen_close();
	signal(sig, SIG_DFL);
	raise(sig);
}

/* On SIGTSTP, restore the terminal for the shell, and set it up again after resuming. */
static void on_stop(int sig)
{
	top_screen_close();
	raise(SIGSTOP);
	enter();
}

static void on_resize(int sig)
{
	(void)sig; /* the signal interrupts poll(), which causes a redraw */
}

bool top_screen_open(void)
{
	static const int ends[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
	const struct sigaction resize = {.sa_handler = on_resize}, stop = {.sa_handler = on_stop};

	if (!isatty(STDOUT_FILENO) || tcgetattr(STDIN_FILENO, &usual) < 0)
		return false;
	raw = usual;
	raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
	raw.c_cc[VMIN] = 1;
	raw.c_cc[VTIME] = 0;
	for (size_t i = 0; i < ARRAY_SIZE(ends); i++)
		signal(ends[i], on_signal);
	sigaction(SIGWINCH, &resize, nullptr);
	sigaction(SIGTSTP, &stop, nullptr);
	atexit(top_screen_close);
	enter();
	return true;
}

void top_screen_draw(const char *rows, const char *last_row)
{
	_free_ char *screen = guard_text(rows), *below = guard_text(last_row);
	const char *text = screen;
	struct winsize size = {.ws_row = 24};
	char *all = nullptr;
	size_t len;
	FILE *f = must(open_memstream(&all, &len));

	if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) < 0 || size.ws_row < 2)
		size.ws_row = 24;
	fputs("\033[H", f);
	for (int row = 1; row < size.ws_row; row++) {
		size_t n = strcspn(text, "\n");

		fprintf(f, "%.*s\033[0m\033[K\r\n", (int)n, text);
		text += n + (text[n] == '\n');
	}
	fprintf(f, "%s\033[0m\033[K", below);
	fclose(f);
	put(all, len);
	free(all);
}

static int next_byte(int ms)
{
	struct pollfd p = {.fd = STDIN_FILENO, .events = POLLIN};
	unsigned char c;

	if (poll(&p, 1, ms) <= 0)
		return -1;
	return read(STDIN_FILENO, &c, 1) == 1 ? c : TOP_CLOSED;
}

int top_screen_key(int ms)
{
	int c = next_byte(ms);

	switch (c) {
	case -1:
		return TOP_NONE;
	case '\n':
	case '\r':
		return TOP_ENTER;
	case '\t':
		return TOP_TAB;
	case 8:
	case 127:
		return TOP_RUBOUT;
	case 27:
		break;
	default:
		return c;
	}
	c = next_byte(50);
	if (c != '[' && c != 'O')
		return TOP_ESCAPE;
	c = next_byte(50);
	return c == 'A' ? TOP_UP : c == 'B' ? TOP_DOWN : TOP_NONE;
}
