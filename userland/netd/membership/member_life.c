// SPDX-License-Identifier: GPL-2.0
/* Transition functions of the membership state machines described in member_life.h. */
#include "member_life.h"

int member_engine_next(enum member_engine engine, enum member_engine_event event)
{
	switch (event) {
	case ENGINE_BELONGS:
		return engine == ENGINE_OUT || engine == ENGINE_STOPPED ? ENGINE_STOPPED : -1;
	case ENGINE_START:
		return engine == ENGINE_OUT || engine == ENGINE_STOPPED ? ENGINE_RUNS : -1;
	case ENGINE_HALT:
		return engine == ENGINE_RUNS || engine == ENGINE_STOPPED ? ENGINE_STOPPING : -1;
	case ENGINE_HALTED:
		return engine == ENGINE_STOPPING ? ENGINE_STOPPED : -1;
	case ENGINE_LEFT:
		return engine == ENGINE_STOPPED ? ENGINE_OUT : -1;
	}
	return -1;
}

int member_life_next(enum member_life life, enum member_life_event event)
{
	switch (event) {
	case LIFE_BEGINS:
		return LIFE_COMES_UP;
	case LIFE_GRANTED: /* occurs with each renewal */
		return life == LIFE_COMES_UP ? LIFE_CATCHES_UP : (int)life;
	case LIFE_CAUGHT_UP:
		return life == LIFE_CATCHES_UP ? LIFE_ACTIVE : -1;
	}
	return -1;
}

enum member_status member_status_next(enum member_status status, const struct member_facts *f)
{
	if (f->engine == ENGINE_OUT)
		return MEMBER_IDLE;
	if (f->out || (!f->leased && f->wants_out))
		return MEMBER_JOINING; /* the node released its lease on purpose, so it is not fenced */
	if (f->life == LIFE_ACTIVE)
		return f->leased ? MEMBER_LIVE : MEMBER_FENCED;
	/* A fenced node stays fenced until it has caught up again, possibly as a new incarnation. */
	return status == MEMBER_FENCED || status == MEMBER_LIVE ? MEMBER_FENCED : MEMBER_JOINING;
}

enum member_stop member_stop_next(enum member_stop stop, const struct member_stop_facts *f)
{
	if (stop == STOP_NOT)
		return STOP_NOT;
	if (f->broken)
		return STOP_HALTS;
	if (stop == STOP_HOLDS && (f->held || f->alone || f->late))
		return STOP_TRANSFERS;
	if (stop == STOP_TRANSFERS && (f->handed_on || f->late))
		return STOP_HALTS;
	return stop;
}

bool member_trouble_may(enum member_trouble trouble, enum member_trouble next)
{
	if (next == TROUBLE_STALLED || next == TROUBLE_UNCOMMITTED)
		return trouble == TROUBLE_NONE;
	return next == TROUBLE_NONE || next == trouble || trouble != TROUBLE_DIVERGED;
}
