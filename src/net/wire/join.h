/* SPDX-License-Identifier: Apache-2.0 */
/* The first messages between a launcher and the worker process that it has
 * started.
 *
 * The worker writes a greeting to stdout: "ebsp-worker PROTOCOL VERSION".
 * Lines before it may come from a login script and are ignored.  A launcher
 * with the same protocol answers on stdin: one line "ebsp-join 1 LENGTH", then
 * LENGTH bytes of JSON.  Everything that varies and everything secret is sent
 * this way, nothing in argv or environment.  stdin stays open: when it ends the
 * worker is orphaned and exits. */
#ifndef EBSP_NET_WIRE_JOIN_H
#define EBSP_NET_WIRE_JOIN_H

#include <stddef.h>
#include <stdint.h>

struct buf;
struct err;

#define JOIN_KEY_BYTES 32
#define JOIN_MAX_BYTES ((size_t)129 << 20)

#define JOIN_GREETING "ebsp-worker "

/* Exit status of a process that has knocked in vain (worker/knock.h). */
#define JOIN_UNREACHED 75

/* Task of the process. */
enum join_task {
    JOIN_TRAIN,
    JOIN_PROBE, /* answers questions about its machine (worker/probe/probe.h) */
    /* Holds a range of the parameters (paramserver/param_server.h). */
    JOIN_SERVE
};

/* How a process over ssh reaches the coordinator. */
enum join_tunnel {
    JOIN_NO_TUNNEL,
    JOIN_SPARE_TUNNEL, /* directly; through ssh if that way breaks */
    JOIN_ONLY_TUNNEL
};
#define JOIN_TUNNEL_ADDRESS "127.0.0.1" /* of the listeners at both ends */
/* Seconds for which the direct way is tried before a spare tunnel.  TCP repeats
 * a lost first packet after 1 s. */
#define JOIN_DIRECT_S    2
#define JOIN_SESSION_CAP 34

/* Start of every line that a process with the task JOIN_PROBE writes to
 * stdout. */
#define JOIN_ANSWER "ebsp-probe "
/* Start of a line on stderr about something that a worker has to do without: it
 * is shown to the user, not only logged. */
#define JOIN_NOTE "note: "

/* Start of a line on stdout that reports a signal of a scheduler: "ebsp-signal
 * 15". */
#define JOIN_SIGNAL "ebsp-signal "

/* Start of a line on stdout in which an agent says how its program has failed.
 */
#define JOIN_FAILED "ebsp-failed "
/* And of one with a warning. */
#define JOIN_WARNING "ebsp-warning "
/* And of one with a finding about the host (hosts/cluster/findings.h). */
#define JOIN_FOUND "ebsp-found "
/* And of one that says how many GPUs the host has and which ones the program
 * gets: "ebsp-gpu 4 2+3". */
#define JOIN_GPU "ebsp-gpu "
/* These stop a run.  A scheduler sends the last two before it ends a job. */
#define JOIN_STOPPING SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2
/* A shutdown signals all processes, but the last checkpoint may need the
 * workers and their programs.  So these take such a signal only after this many
 * milliseconds, and not at all if the coordinator has sent the signal JOIN_STAY
 * by then.  Other programs, such as ssh, ignore that one. */
#define JOIN_LINGER_MS 500
#define JOIN_STAY      SIGURG
/* The line that says that the program's folder on a host is the very folder
 * that the user has. */
#define JOIN_SHARED_FOLDER "ebsp-shared-folder"
/* A path with a wrong MTU lets ssh log in, and then drops all large packets.
 * So what follows a greeting over ssh has a line that fills a packet of any
 * size, also when it is compressed, and the far side prints that line again. */
#define JOIN_ECHO       "ebsp-echo "
#define JOIN_ECHO_BYTES 12288 /* with the newline */
/* Seconds for which the launcher waits for that, and the far side for input.
 * The far side ends later: the last words of its sshd then meet a closed
 * socket, which ends that sshd, too. */
#define JOIN_ECHO_S  15
#define JOIN_INPUT_S 25
/* Seconds from SIGTERM to SIGKILL for the processes of a program. */
#define JOIN_GRACE_S 5

/* Seconds for which a process waits for a coordinator that is silent or cannot
 * be reached: stopped (SIGSTOP), on a laptop that sleeps, or disconnected.  If
 * the coordinator has ended, stdin ends at once. */
#define JOIN_ABSENCE_S 900

#define JOIN_FD_PARAMS 3
#define JOIN_FD_PUSH   4
#define JOIN_FD_DATA   5
#define JOIN_FDS       3

#define JOIN_HASH_SEED "PYTHONHASHSEED"
/* A variable for the ranks of --ddp on several machines, with three words that
 * single blanks divide: the name of rank 0's host, its address if the
 * coordinator knows that, and the coordinator's address. */
#define JOIN_MASTER "EBSP_MASTER"

/* For a script that does not seed itself: the same in all workers of a run. */
struct script_seeds {
    uint32_t generators; /* of random numbers */
    uint32_t hashes;     /* for JOIN_HASH_SEED */
};

struct join {
    enum join_task task;
    char *host; /* of the coordinator; JOIN_PROBE only knocks there */
    uint16_t port;
    uint32_t rank;
    uint32_t life; /* number of earlier processes with this rank */
    bool tls;      /* the coordinator uses TLS at this address */
    /* The coordinator's network (machine_name_network), if a process in another
     * one is to knock before it does anything else; or NULL. */
    char *knock;
    char *padding; /* the line of JOIN_ECHO, or NULL */
    /* "RUN.LAUNCHER" if the process is to outlast its ssh connection
     * (launch/session/session.h); or NULL. */
    char *session;
    enum join_tunnel tunnel;
    bool tunnel_tls;      /* the coordinator uses TLS at the tunnel's end */
    uint16_t tunnel_port; /* is not sent: the far end of the session sets it */
    uint8_t key[JOIN_KEY_BYTES];
    /* A joiner has started the process (ebsp-join(1)).  Its key is good for
     * this rank and life only, and it does not trust the coordinator: data that
     * is not sent must lie below data_dir. */
    bool is_joiner;
    uint32_t threads;
    char *data_dir;     /* instead of the job's; NULL: as the job says */
    bool push_data;     /* the coordinator sends the data set */
    uint64_t data_hash; /* of the data set that is sent or shared */
    char *job_dir;
    char *job; /* text of the effective job */
    /* The process has inherited memory that it shares with the coordinator: the
     * published parameters as JOIN_FD_PARAMS, the memory for its contributions
     * as JOIN_FD_PUSH, the data set with data_hash as JOIN_FD_DATA. */
    bool shared;
    bool served; /* parameter servers send the parameters; see SERVERS */
    /* Answers orders without computing, to measure everything else. */
    bool echo;
    bool is_elsewhere; /* its host is not "local" */
    /* Emulated speed (job/emulation.h): a SPEED, or NULL. */
    char *slow;
    /* An iteration takes at least this time, multiplied by the factor of
     * `slow`. */
    double pace_ms;
    /* Emulated network: a LINK, or NULL. */
    char *net;
    /* Seeds `slow` and `net`. */
    uint64_t seed;
    /* Time since the start of the run. */
    double age_ms;
    /* For a job with a command: JSON of job/program_env.h; else NULL. */
    char *program_env;
    /* This is worker `local_rank` of the `local_workers` on its host.  A probe
     * reports the GPUs of that many workers. */
    uint32_t local_rank, local_workers;
    char *gpu_groups; /* of its host (os/gpu_groups.h); may be NULL */
    bool hides_gpus;  /* its program is to compute on the processors */
    /* For a job with a network: as in struct device (os/device.h). */
    char *device, *python;
    bool suggests_device;     /* it tells the user if its host has a GPU */
    bool is_resumed;          /* the run goes on from a checkpoint */
    bool is_policy_open;      /* the user has chosen none */
    bool has_limits;          /* see program_has_limits */
    bool expects_local_steps; /* see program_expect_local_steps */
    bool splits_calls;        /* perhaps only since the text of `job` */
    struct script_seeds script_seeds;
    /* The coordinator's bundle_hash_package; 0: it is not to be compared. */
    uint32_t package;
};

#define JOIN_VERSION_CAP  32
#define JOIN_GREETING_CAP 64

/* Writes this program's greeting.  It starts with a newline, so that it is a
 * line of its own after text without one, and ends with a newline. */
void join_greeting(char to[JOIN_GREETING_CAP]);
/* Returns whether this line (without newline) is a greeting, and its
 * content. */
bool join_is_greeting(const char *line, uint32_t *protocol,
                      char version[JOIN_VERSION_CAP]);
/* Returns the version of this program: "0.1.0". */
const char *join_version(void);

/* Writes a line for JOIN_ECHO, with its newline. */
void join_make_padding(char to[JOIN_ECHO_BYTES + 1]);

/* A key as 64 hexadecimal digits in lower case; -1: the text is none. */
#define JOIN_KEY_HEX_CAP (2 * JOIN_KEY_BYTES + 1)
void join_key_to_hex(char to[JOIN_KEY_HEX_CAP], const uint8_t *key);
int join_key_from_hex(uint8_t *key, const char *hex);

int join_encode(const struct join *j, struct buf *to, struct err *err);
/* Reads LENGTH from the first line (without newline). */
int join_decode_head(const char *line, size_t *n_bytes, struct err *err);
/* Reads the JSON; join_release frees the strings. */
int join_decode(struct join *j, const char *text, size_t n, struct err *err);
void join_release(struct join *j); /* and wipes the key */

#endif
