/* SPDX-License-Identifier: Apache-2.0 */
/* A process that answers questions about its machine.  ebsp check starts one on
 * each host, in the way in which a worker is started.
 *
 * A question is a line on stdin.  The answer on stdout is any number of lines
 * "ebsp-probe KEY VALUE", then "ebsp-probe done QUESTION" or "ebsp-probe failed
 * QUESTION CODE WHY".  The first line of all is "ebsp-probe ready".  Send one
 * question at a time.  The process ends when stdin does.
 *
 *   clock                        time of this machine's clock
 *   machine                      processor, memory, disks, load
 *   data                         opens job and data as a worker would
 *   compute                      steps of the network on its mini-batches
 *   program [trainer]            instead of those two: folder, files, library;
 *                                "trainer" if one could join by itself
 *   gpus                         only how many GPUs a worker would see
 *   listen ADDRESS PORT HOW      accepts one other probe; port 0: any
 *   link ADDRESS PORT HOW        delay and bandwidth to a listening probe
 *   reach K ADDRESS PORT HOW     whether a connection is possible
 *
 * HOW is plain (on the loopback), tls or insecure.
 *
 * ebsp-protocol(7) has the keys. */
#ifndef EBSP_LIVE_WORKER_PROBE_PROBE_H
#define EBSP_LIVE_WORKER_PROBE_PROBE_H

struct err;
struct join;

/* Runs until stdin ends.  Borrows `j`. */
int probe_run(const struct join *j, struct err *err);

#endif
