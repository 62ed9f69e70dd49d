// SPDX-License-Identifier: GPL-2.0
/* State transitions for loading and unloading the data path. */
#include "datapath_state.h"

int datapath_state_next(enum datapath_state state, enum datapath_event event)
{
	bool stopped = datapath_state_stopped(state);
	bool goes = state == DATAPATH_UNLOADING || state == DATAPATH_RELOADING;

	switch (event) {
	case DATAPATH_WANTED:
		return state == DATAPATH_OUT ? DATAPATH_LOADING : goes ? DATAPATH_RELOADING : (int)state;
	case DATAPATH_LOAD_DONE:
		return state == DATAPATH_LOADING ? DATAPATH_LOADED : -1;
	case DATAPATH_FAILED:
		return state == DATAPATH_LOADING ? DATAPATH_OUT : -1;
	case DATAPATH_HOOKED:
		return state == DATAPATH_LOADED ? DATAPATH_ATTACHED : -1;
	case DATAPATH_UNHOOKED:
		return state == DATAPATH_ATTACHED ? DATAPATH_LOADED : -1;
	case DATAPATH_UNWANTED:
		return stopped ? -1 : DATAPATH_UNLOADING;
	case DATAPATH_UNLOAD_DONE:
		return goes ? DATAPATH_OUT : state == DATAPATH_STOPPED_UNLOADING ? DATAPATH_STOPPED : -1;
	case DATAPATH_STOP:
		return stopped ? -1 : goes ? DATAPATH_STOPPED_UNLOADING : DATAPATH_STOPPED;
	}
	return -1;
}

bool datapath_state_busy(enum datapath_state state)
{
	return state == DATAPATH_LOADING || state == DATAPATH_UNLOADING || state == DATAPATH_RELOADING;
}

bool datapath_state_stopped(enum datapath_state state)
{
	return state == DATAPATH_STOPPED || state == DATAPATH_STOPPED_UNLOADING;
}
