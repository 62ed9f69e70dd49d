/* SPDX-License-Identifier: GPL-2.0 */
/* Names the data that lies outside a volume. */
#ifndef SSI_VOLUME_NOTES_H
#define SSI_VOLUME_NOTES_H

/* Waits briefly for the owner's search, and prints the result to standard error. `volume` may be NULL. */
void volume_warn_of_outside(const char *volume);

#endif
