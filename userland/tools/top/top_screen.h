/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Terminal handling for `netctl top`: full-screen drawing and unbuffered key input. The terminal is
 * restored on exit and on termination signals.
 */
#ifndef SSI_TOP_SCREEN_H
#define SSI_TOP_SCREEN_H

enum top_key { TOP_NONE = 0, TOP_UP = 256, TOP_DOWN, TOP_ENTER, TOP_TAB, TOP_ESCAPE, TOP_RUBOUT, TOP_CLOSED };

/* Returns false if standard input or output is not a terminal. */
bool top_screen_open(void);
void top_screen_close(void);
/* Redraw the screen, truncating text that does not fit. `below` is shown on the last line. */
void top_screen_draw(const char *text, const char *below);
/* Return a character or an enum top_key, or TOP_NONE if no key arrives within `ms`. */
int top_screen_key(int ms);

#endif
