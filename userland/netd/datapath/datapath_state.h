/* SPDX-License-Identifier: GPL-2.0 */
/*
 * State machine for loading the data path, as a pure function of state and event. Worker threads load and
 * unload the programs and tables, and only one of them runs at a time.
 *
 *   OUT --WANTED--> LOADING --LOAD_DONE--> LOADED --HOOKED--> ATTACHED
 *   any of these --UNWANTED--> UNLOADING --UNLOAD_DONE--> OUT
 *   UNLOADING --WANTED--> RELOADING --UNLOAD_DONE--> OUT, followed by a new load
 */
#ifndef SSI_DATAPATH_STATE_H
#define SSI_DATAPATH_STATE_H

enum datapath_state {
	DATAPATH_OUT, /* this netd has loaded nothing; a previous one may have */
	DATAPATH_LOADING,
	DATAPATH_LOADED,
	DATAPATH_ATTACHED,  /* the cgroup and namespace hooks are attached too */
	DATAPATH_UNLOADING, /* unloading everything, including a previous netd's objects */
	DATAPATH_RELOADING, /* unloading, to be loaded again afterwards */
	/* States after netd has begun to exit. */
	DATAPATH_STOPPED,	    /* pinned objects keep running */
	DATAPATH_STOPPED_UNLOADING, /* an unload is still in progress */
};

enum datapath_event {
	DATAPATH_WANTED,
	DATAPATH_LOAD_DONE,   /* loading succeeded */
	DATAPATH_FAILED,      /* loading failed */
	DATAPATH_HOOKED,      /* the hooks were attached */
	DATAPATH_UNHOOKED,    /* the cgroup of the hooks was removed */
	DATAPATH_UNWANTED,    /* this node left the cluster or has no VIP any more */
	DATAPATH_UNLOAD_DONE, /* unloading finished */
	DATAPATH_STOP,
};

/* Returns the next state, or -1 for an invalid transition. */
int datapath_state_next(enum datapath_state state, enum datapath_event event);
/* Returns true while a worker thread is loading or unloading and netd is not exiting. */
bool datapath_state_busy(enum datapath_state state);
bool datapath_state_stopped(enum datapath_state state);

#endif
