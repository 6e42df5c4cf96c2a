/* SPDX-License-Identifier: Apache-2.0 */
/* Processes of this machine, read from /proc. */
#ifndef EBSP_HOSTS_LAUNCH_PROC_H
#define EBSP_HOSTS_LAUNCH_PROC_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct err;

/* Does it run this same executable? */
bool proc_runs_ebsp(pid_t pid);
/* Lists the children of a process that run this same executable and have not
 * ended, oldest first; at most cap. */
size_t proc_children(pid_t parent, pid_t *to, size_t cap);
/* Opens a descriptor for a process that runs this same executable, so that a
 * signal cannot reach another process that gets its number later; -1: there is
 * none. */
int proc_open(pid_t pid);
int proc_signal(int pidfd, int signum, struct err *err);
/* Lists the processes that have not ended and have NAME=VALUE in their
 * environment, without this one. */
size_t proc_marked(const char *marker, pid_t *to, size_t cap);
/* Tells when a process has started, in ticks since the boot; false: it has
 * ended. */
bool proc_get_start(pid_t pid, uint64_t *start);
/* Is it a child of `ancestor`, or of one of its descendants? */
bool proc_descends(pid_t pid, pid_t ancestor);
/* Ends the parent of a process if that is the sshd of one connection, and
 * serves no terminal and no other command. */
void proc_end_own_sshd(pid_t pid);
/* Sends a signal to all descendants of this process. */
void proc_signal_descendants(int signum);
/* Resident bytes and open descriptors; false: it has ended. */
bool proc_usage(pid_t pid, uint64_t *memory, uint64_t *files);
/* The most resident bytes that a process has had, and how far it is below. */
struct proc_peak {
    int64_t most, swing;
};
struct proc_peak proc_get_peak(pid_t pid);
/* Returns the memory that is left if the programs of all workers on this
 * machine return to their peaks, but for the process `except`.  It may be
 * negative. */
double proc_get_spare_memory(pid_t except);
/* Bytes of all descendants of a session's leader. */
struct proc_work {
    uint64_t moved;    /* read and written */
    uint64_t written;  /* by the main threads of the foreground */
    uint64_t resident; /* in memory */
    uint64_t saved;    /* written by any thread */
};
/* The foreground of a session has this process, and those that have started
 * since this time of clock_boot_ns.  With zeros it has all. */
struct proc_foreground {
    pid_t pid;
    int64_t since_ns;
};
struct proc_work proc_count_work(pid_t leader, struct proc_foreground f);
/* Returns how many bytes a process has sent over TCP, on all its connections,
 * to processes of this machine that have not read them yet. */
uint64_t proc_unread(pid_t pid);
/* Returns whether another user has opened the connection between these ports
 * of this machine; false if the system does not tell. */
bool proc_is_stranger(uint16_t from_port, uint16_t to_port);

/* Overwrites the command line that this process has inherited by a fork. */
void proc_set_title(const char *title);

/* Finds the start of the first n words of a line of /proc; returns how many
 * there are. */
size_t proc_words(const char *line, const char **word, size_t n);

#endif
