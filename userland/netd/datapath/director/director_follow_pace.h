/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides when the director's role follows the owner of a VIP's ports, as pure functions. The owner must have
 * lasted for a delay, which grows with each handover. Ports that come and go, or a backup that keeps replacing the
 * owner, thus cause few handovers. A migration resets the delay, because it costs far more than a handover.
 */
#ifndef SSI_DIRECTOR_FOLLOW_PACE_H
#define SSI_DIRECTOR_FOLLOW_PACE_H

#include <stdint.h>

constexpr uint64_t FOLLOW_SETTLE_MS = 1000;   /* the first delay */
constexpr uint64_t FOLLOW_LONGEST_MS = 64000; /* the limit of the delay */
constexpr uint64_t FOLLOW_FORGET_MS =
	600000; /* without a handover, after which the delay is the first again */

struct follow_view {
	uint16_t owner; /* of all ports; 0 if there is none, or during a migration */
	uint16_t director;
	bool has_ports;
	bool is_tied; /* the director has its role as the owner */
};

/* All zero at first. */
struct follow_pace {
	struct follow_view seen;
	uint64_t since_ms; /* of the last change of the owner or the director */
	uint64_t delay_ms; /* 0 means FOLLOW_SETTLE_MS */
	uint64_t handover_ms;
};

enum follow_step {
	FOLLOW_STAYS,
	FOLLOW_TIES,   /* the owner should become the director, or record that it stays so */
	FOLLOW_UNTIES, /* the director has long shared the VIP, which may thus be balanced again */
};

enum follow_step follow_pace_step(struct follow_pace *p, struct follow_view is, uint64_t now_ms);
void follow_pace_note_migration(struct follow_pace *p, uint64_t now_ms);

#endif
