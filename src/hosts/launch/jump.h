/* SPDX-License-Identifier: Apache-2.0 */
/* The second ssh, which ssh starts for a jump host (ProxyJump).
 *
 * It gets none of the options of the first one, so it would ask for passwords
 * and wait for as long as TCP does.  But ssh starts it by its own argv[0]: that
 * is the path of this program, which then runs ssh with the right options.  An
 * ssh before OpenSSH 8 ignores argv[0] and starts "ssh". */
#ifndef EBSP_HOSTS_LAUNCH_JUMP_H
#define EBSP_HOSTS_LAUNCH_JUMP_H

struct err;

/* In a child of the coordinator: replaces the process by the ssh of argv. -1:
 * failed. */
int jump_exec_first(char **argv, struct err *err);

/* Returns whether ssh has started this process for a jump host. */
bool jump_is_second(int argc, char **argv);
/* Replaces the process by the second ssh.  Fails if the first one or the
 * coordinator has ended meanwhile. */
int jump_exec_second(int argc, char **argv, struct err *err);

#endif
