/* SPDX-License-Identifier: GPL-2.0 */
/* Pauses and resumes an application for `netctl freeze` and `netctl thaw`. */
#ifndef SSI_RUN_CGROUP_FREEZER_H
#define SSI_RUN_CGROUP_FREEZER_H

/* Resumes a paused application so that it can exit, and notifies netd. */
void freeze_over(void);

/*
 * The request `still` is a brief freeze before a dump, during which the state remains "running".
 * freeze_seized() is called after CRIU was told to begin, and thaws the cgroup once CRIU has seized all
 * processes. freeze_still_end() thaws it unconditionally.
 */
void freeze_seized(void);
void freeze_still_end(void);

/* Freezes only the processes of `netctl enter`, if there are any. Returns 0 or -errno. */
int freeze_sessions(void);
void freeze_sessions_end(void);

/* Freezes all processes of the namespace, including PID 1 and the workers. They can then only be killed. */
void freeze_namespace(void);

#endif
