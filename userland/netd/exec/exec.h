/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The control commands behind `netctl exec`, which messages/cluster.h declares. The result of rolling-state is
 * {record, owner?, nodes{NAME: {step, drain_changed}}}. `owner` names another node on which a rolling operation runs.
 * `drain_changed` is true if the node was drained or resumed after its step was stored.
 *
 * Records and steps are netctl's text. netd only knows that a record starts with the owner's node number.
 */
#ifndef SSI_EXEC_H
#define SSI_EXEC_H

struct netd;

int exec_start(struct netd *n);
int rolling_state_start(struct netd *n);

#endif
