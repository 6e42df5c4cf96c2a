/* SPDX-License-Identifier: Apache-2.0 */
/* Hands out the mini-batches of a window just in time, so that all members end
 * together.  The last section of ebsp/client.h has the terms.
 *
 * It is a pure library: the same calls give the same decisions on every
 * processor.  Give it what has happened, call window_decide, and call that
 * again at window_get_wake if nothing happens before.  Times are nanoseconds on
 * any one clock.  A rank that is out of range is ignored.
 *
 * A mini-batch is granted again only after its holder has given it back. */
#ifndef EBSP_WINDOW_WINDOW_H
#define EBSP_WINDOW_WINDOW_H

#include <ebsp/client.h>

#include <stdint.h>

/* It grows whenever the same calls come to give other decisions. */
#define WINDOW_VERSION  1
#define WINDOW_NO_BATCH UINT32_MAX
#define WINDOW_NEVER    INT64_MAX
/* The share of the fastest member, before it is rounded to mini-batches. */
#define WINDOW_FULL_SHARE 1000

struct window_planner;

struct window_member {
    uint32_t rank;
    int64_t round_trip_ns; /* between its program and the planner */
};

/* The sum of the elements, which stops at UINT64_MAX. */
uint64_t window_get_size(const struct ebsp_pass *pass);

/* One message to a member.  Without a batch, it says that `is_closed`,
 * EBSP_GRANT_LAST or `most_size` has changed. */
struct window_decision {
    uint32_t rank;
    uint32_t batch; /* the grant, or WINDOW_NO_BATCH */
    uint32_t flags; /* EBSP_GRANT_* */
    bool is_closed; /* EBSP_END follows, after the grant if there is one */
    uint32_t kept;  /* these three are those of struct ebsp_grant */
    uint64_t kept_size, most_size;
};

/* Ranks are below max_workers.  NULL: there is no memory.  No other function
 * needs any. */
struct window_planner *window_new(uint32_t max_workers);
void window_free(struct window_planner *p);

/* Begins a window, and drops the rest of the one before.  A further window with
 * the same number is opened like any other.  exchange_ns is the part of a sum
 * that a long backward pass could hide.  False: `batches` is not within 1 to
 * EBSP_MAX_PLANNED, or a rank is out of range or repeated; no window is open
 * then. */
bool window_open(struct window_planner *p, int64_t now, uint32_t batches,
                 const struct window_member *member, uint32_t n,
                 int64_t exchange_ns);
/* A member has called ebsp_tell_passes with these flags and this load_ns.
 * False: some of it was impossible, and that part is ignored. */
bool window_tell(struct window_planner *p, int64_t now, uint32_t rank,
                 const struct ebsp_pass *pass, uint32_t n, uint32_t flags,
                 int64_t load_ns);
/* The member waits in a collective call, or rests.  Nobody counts on it until
 * it tells again. */
void window_pause(struct window_planner *p, uint32_t rank);
/* The member is lost or cut off, and gets nothing more in this window.  Call it
 * between windows, too.  Of what was learned about the rank, only the limit of
 * its memory remains. */
void window_lose(struct window_planner *p, uint32_t rank);
/* The rank goes to another device, so not even that limit remains. */
void window_forget(struct window_planner *p, uint32_t rank);

/* Returns the number of messages to send, in their order.  They are valid until
 * the next call.  Each member that has told, and is not lost, is closed in
 * the end, also after EBSP_PASSES_DONE, and stays so.  This call changes the
 * state even if it returns 0, so a replay must repeat each one. */
uint32_t window_decide(struct window_planner *p, int64_t now,
                       const struct window_decision **decision);
/* It is later than the last window_decide, or WINDOW_NEVER. */
int64_t window_get_wake(const struct window_planner *p);

/* The passes that the member has ended since window_open, in mini-batches of
 * usual cost. */
double window_get_work(const struct window_planner *p, uint32_t rank);
/* The member should hold a part of the next window in proportion to this.  It
 * is 0 for all members while the speed of none is known, and else at least 1.
 */
uint32_t window_get_share(const struct window_planner *p, uint32_t rank);

#endif
