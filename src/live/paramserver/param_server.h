/* SPDX-License-Identifier: Apache-2.0 */
/* A parameter server: a process that holds one range of the parameters, sums up
 * what workers push to it and sends them what they pull.  For programs in
 * lockstep it holds nothing, and sends the sum back.  The coordinator sends all
 * servers the same commands in the same order, so together they compute what it
 * would have computed itself.  Only the coordinator decides which pushes are
 * used and when there is an update. */
#ifndef EBSP_LIVE_PARAMSERVER_PARAM_SERVER_H
#define EBSP_LIVE_PARAMSERVER_PARAM_SERVER_H

struct err;
struct join;

/* Serves until the coordinator sends STOP or is gone. */
int param_server_run(const struct join *j, struct err *err);

#endif
