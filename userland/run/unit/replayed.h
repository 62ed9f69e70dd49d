/* SPDX-License-Identifier: GPL-2.0 */
/* The settings that systemd applies to the probe (probe.h), and that netssi thus keeps without interpreting them. */
#ifndef SSI_RUN_UNIT_REPLAYED_H
#define SSI_RUN_UNIT_REPLAYED_H

enum replay {
	REPLAY_NONE,
	REPLAY_ALWAYS,
	REPLAY_SANDBOX,
	REPLAY_INHERENT, /* a part of the sandbox that the application's own namespaces provide */
};

enum replay unit_setting_replay(const char *key);
/* Returns the name of the setting's D-Bus property. */
const char *unit_setting_property(const char *key);

#endif
