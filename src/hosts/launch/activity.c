/* SPDX-License-Identifier: Apache-2.0 */
#include "hosts/launch/activity.h"

#include "base/clock.h"

#include <time.h>

#define TRICKLE_PER_S 16e3 /* bytes */
#define REST_FACTOR   50   /* between two looks, in processor times of one */

static uint64_t
get_rise(uint64_t before, uint64_t now)
{
    return now > before ? now - before : 0;
}

bool
activity_judge(struct activity *a, struct proc_work now, int64_t now_ns)
{
    uint64_t rise = get_rise(a->seen.moved, now.moved) +
                    get_rise(a->seen.resident, now.resident);
    double seconds = (double)(now_ns - a->worked_ns) / NS_PER_S;

    /* The reads of a thread that has ended must not hide later work. */
    if (now.moved < a->seen.moved)
        a->seen.moved = now.moved;
    if (now.written == a->seen.written &&
        (double)rise <= TRICKLE_PER_S * seconds)
        return false;
    a->seen = now;
    a->worked_ns = now_ns;
    return true;
}

static int64_t
get_processor_ns(void)
{
    struct timespec t = {0};

    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return t.tv_sec * NS_PER_S + t.tv_nsec;
}

bool
activity_look(struct activity *a, pid_t guard)
{
    int64_t now_ns = clock_now_ns(), before_ns = get_processor_ns();
    struct proc_work work;

    if (now_ns < a->next_ns)
        return false;
    work = proc_count_work(guard, a->foreground);
    a->next_ns = now_ns + REST_FACTOR * (get_processor_ns() - before_ns);
    return activity_judge(a, work, now_ns);
}
