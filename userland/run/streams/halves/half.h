/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A half that is held: a native socket, or a pipe, whose other end a program of this node has, and what waits on its way. What is at the other end
 * of the carrier it does not know. Another kind of connection is another half.c.
 */
#ifndef SSI_STREAMS_HALF_H
#define SSI_STREAMS_HALF_H

#include <sys/queue.h>
#include <time.h>

#include "userland/run/streams/halves/app.h"
#include "userland/run/streams/halves/flow.h"
#include "userland/run/streams/halves/half_rules.h"
#include "userland/run/streams/loop.h"
#include "userland/run/streams/halves/map.h"
#include "userland/run/streams/halves/offload.h"
#include "userland/run/streams/halves/passport.h"

struct carrier;

TAILQ_HEAD(half_queue, half);

struct half {
	LIST_ENTRY(half) of_app;
	TAILQ_ENTRY(half) in_queue;
	/* Where it waits to be looked at: half_due(), or for room in its carrier; NULL: it does not. */
	struct half_queue *queue;
	struct map_entry by_number, by_inode;
	struct watch watch; /* has the socket, which is owned */
	struct app *app;
	enum half_state state; /* half_become() changes it */
	enum pipe_way pipe;    /* see half_pipe.h; PIPE_NOT: it is a socket */
	/* Of the connection: the holder that has its HOME half, and a number of that one's. */
	uint64_t home, number;
	uint32_t inode; /* of the application's end; 0: that is what we have, or it was not accepted yet (call.h) */
	struct flow_in in;
	struct flow_out out;
	struct half_offload offload;
	int64_t pushed_ms; /* when its program was given something last */
	/*
	 * HOME: who has connected while the application was elsewhere. APP: who of it has called a name of its home. As long as the other side may
	 * not know it, else NULL. Owned.
	 */
	struct caller *caller;
	struct caller *letters; /* datagrams of one sender, see letters.h; else NULL. Owned */
	bool reaches;		/* APP, of letters: its socket leads to the application's */
	bool nameless;		/* ... when it has something for it again */
	char *name;	    /* HOME: of a named pipe, as the application calls it; NULL: it has none. Owned */
	size_t carried;	    /* TAKEN: so much of what waits in it went with the images */
	struct carrier *by; /* NULL: none leads to the other half */
	bool heard;	    /* (by) it has said what it has */
	/* HOME: where the application ran last, as far as we know. APP: where its home is. "": not known. */
	char node[STREAMS_NODE_MAX];
	bool hush; /* HOME: nothing more is read, for the application is about to leave. APP: that was asked for */
	bool hushed;	    /* HOME: that was said. APP: it was heard */
	bool hung_up;	    /* the program has closed its end, or we have ended both ways */
	int64_t hung_up_ms; /* APP, not accepted yet: since when; 0: nobody has looked */
	bool datagrams;	    /* see unix_datagrams.h */
	bool orphan;	    /* APP: its home is no more, and will not ask for it */
	time_t since;
};

extern size_t halves_n, halves_datagrams, halves_letters;

/* home, number, inode: by which it is found. fd: owned, if it returns one. */
struct half *half_new(const char *app, enum half_state state, int fd, uint64_t home, uint64_t number,
		      uint32_t inode);
void half_free(struct half *h);
/* One of an application in one of the states: a bit for each, 1 << HALF_HOME. app: NULL: there is none. */
struct half *half_find(const struct app *app, uint64_t home, uint64_t number, unsigned int states);
struct half *half_find_inode(const struct app *app, uint32_t inode, unsigned int states);
/* It was accepted: that is the inode of the application's end. */
void half_name(struct half *h, uint32_t inode);
void half_become(struct half *h, enum half_state state);
/* letters: owned. */
void half_letters(struct half *h, struct caller *letters);
/* Its socket is not connected, so nobody has to look whether the other end is closed. */
void half_no_datagrams(struct half *h);
/* APP, with a caller: that is the holder at its home. */
void half_found(struct half *h, uint64_t home);

/* ---- what is to be done ---- */

/* Something has changed: it is looked at before the loop waits. */
void half_due(struct half *h);
/* It waits in `queue` instead, whose owner gives all back by halves_due(). */
void half_wait(struct half *h, struct half_queue *queue);
void halves_due(struct half_queue *queue);
bool halves_any_due(void);
/* The next one, which is not due any more; NULL: none. */
struct half *half_next_due(void);

/* ---- flow ---- */

/*
 * APP: its application leaves, and CRIU looks at sockets for datagrams before it asks us for anything. So nothing is put into them from then on, nor said
 * of who has sent something first: he is brought to the next node.
 */
bool half_rests(const struct half *h);
/* Gives the program what came for it, if it takes that now. */
void half_push(struct half *h);
/* Its socket has something for us, or room again, which half_push() will see. */
void half_ready(void *half, uint32_t events);
/* From now on it is due when its socket has something, or takes something, that the flows have room for. */
void half_watch(struct half *h);
/* The other half says that its program does not read any more. */
void half_close_out(struct half *h);
/* It cannot go on: both ends see that the other has closed it. */
void half_break(struct half *h);
/* APP: its home is no more, and said nothing: as if the program there had been killed. What came from it goes on. */
void half_orphan(struct half *h);
/* Its program has closed the other end, or shut it down both ways. Also of one that does not flow. */
bool half_has_hung_up(const struct half *h);
/* Has the program all that came for it, as far as the kernel knows? */
bool half_drained(const struct half *h);

/* ---- moves ---- */

/* A copy of what waits in a socket, unread. 0, or -errno: it cannot be had, or has descriptors in it. */
int half_unread(int fd, struct bytes *out);
/* STILL: what the application wrote last is taken out of its socket. */
void half_collect(struct half *h);
/* HOME, from TAKEN: what went with the images is not to come again. */
void half_begin(struct half *h);
/* A pair for an application that comes with `p`: returns the end for it, and *out the half. Or -errno. Takes the bytes of p. */
int half_make(const char *app, struct passport *p, struct half **out);
/* HOME: can the application have its socket back, as if nothing had been? Then what it wrote elsewhere is in there. */
bool half_give_back(struct half *h, const struct passport *p);

#endif
