/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of this folder share; joiners.h lists them. */
#ifndef EBSP_LIVE_COORDINATOR_JOINERS_JOINERS_IMPL_H
#define EBSP_LIVE_COORDINATOR_JOINERS_JOINERS_IMPL_H

#include "base/buf.h"
#include "hosts/invite/roster.h"
#include "live/coordinator/coordinator_impl.h"
#include "net/wire/msg_joiner.h"

/* A connection that has proved a key, and has not sent OFFER yet. */
struct caller {
    struct joiners *all;
    struct conn *conn; /* NULL: this place is free */
    struct msg_hello hello;
    int64_t since_ns;
};

struct seat {
    struct joiner *joiner;
    struct worker_slot *slot;         /* NULL: the seat is empty */
    const struct worker_slot *former; /* that an empty seat has had */
    uint32_t life;                    /* of its worker */
    uint64_t process;                 /* the number of that worker's process */
    bool is_killed;                   /* its end is still to be reported */
    bool is_lost;                     /* its worker has not left in order */
    bool is_retired; /* its worker was done or removed, and no other follows */
    int64_t rest_end_ns; /* it gets no worker before this time */
};

/* A joiner that is connected, or still has workers. */
struct joiner {
    struct joiners *all;
    struct joiner *next;
    uint32_t number;
    char name[WIRE_HOST_CAP];    /* "joiner3@laptop" */
    char address[WIRE_HOST_CAP]; /* of its last connection */
    struct conn *conn;           /* NULL: it is cut off, or gone */
    uint32_t n_failures;         /* of its workers, lately */
    int64_t failed_ns;           /* when the last of them failed */
    int64_t told_ns;             /* when it last got a line about a wait */
    struct err verdict;          /* why it is to be sent away */
    uint32_t n_seats;
    struct seat seat[];
};

struct joiners {
    struct coordinator *co;
    struct roster *roster;
    uv_timer_t tick;
    uint64_t session;      /* as in ADMIT */
    uint64_t last_process; /* the highest number so far */
    struct buf job;        /* what workers are told, see job/for_joiner.h */
    struct joiner *first;  /* the oldest */
    struct caller caller[IO_MAX_PENDING];
    uint32_t n_barred; /* keys that admit nobody, found since beat_ns */
    int64_t beat_ns;   /* when BEAT was last sent */
    bool is_full_told; /* the user knows that all ranks are taken */
};

/* callers.c: closes those that have sent no OFFER in time, or all of them. */
void callers_close(struct joiners *all, bool only_late);

/* joiner.c */
struct joiner *joiner_find(const struct joiners *all, uint32_t number);
/* Takes over the connection of a joiner that may come in, and admits it. */
int joiner_attach(struct joiners *all, const struct roster_joiner *known,
                  struct conn *c, const struct msg_offer *offer,
                  struct err *err);
/* Closes the connection; none of its handlers run again. */
void joiner_detach(struct joiner *j, bool flush);
/* Gives up its workers and tells it to go: with an error, or without one (NULL)
 * if no work is left for it.  what: for the event. */
void joiner_dismiss(struct joiner *j, const struct err *why, const char *what);
/* Writes the event "joiner" and a line of the log. */
void joiner_report(const struct joiner *j, const char *what);
void joiner_format_name(char to[WIRE_HOST_CAP], const struct roster_joiner *j);
uint32_t joiner_count_workers(const struct joiner *j);

/* seats.c */
/* Gives the free seats of a connected joiner the ranks that are to be had. */
void seats_fill(struct joiner *j, int64_t now);
/* Reports the end of the seat's process, which takes its worker out of the run,
 * and empties the seat. */
void seat_end(struct seat *s, enum err_code code, const char *how);
void seat_send_kill(const struct seat *s, uint64_t process);

/* joiners.c */
int joiners_save(const struct joiners *all, struct err *err);
/* Seconds since 1970, as the roster counts time. */
int64_t joiners_get_time(void);

#endif
