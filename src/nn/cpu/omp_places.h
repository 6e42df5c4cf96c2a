/* SPDX-License-Identifier: Apache-2.0 */
/* The processors that OpenMP binds threads to. */
#ifndef EBSP_NN_CPU_OMP_PLACES_H
#define EBSP_NN_CPU_OMP_PLACES_H

/* Call it first in main.  With OMP_PROC_BIND or OMP_PLACES in the environment,
 * common on clusters, the OpenMP runtime has bound this process to its first
 * place before main began.  It would do the same in every worker that inherits
 * the environment, so that all of them share one processor; and it does not
 * know our other threads for communication, evaluation and updates.
 *
 * So this function starts the program again, with the same arguments, without
 * these variables and on the processors of all places.  Then no thread is
 * bound, and the kernel distributes threads over the processors that the
 * process may use.  Returns if there is nothing to do or the restart fails. */
void omp_places_leave(char **argv);

#endif
