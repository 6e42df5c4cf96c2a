/* SPDX-License-Identifier: Apache-2.0 */
/* Variables of Slurm: whatever is in them, what comes out can be given to srun
 * and has a place for each worker. */
#include "../unit/variables.h"
#include "base/err.h"
#include "hosts/launch/hosts.h"
#include "hosts/launch/slurm.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const unsigned char *data, size_t n);

int
LLVMFuzzerTestOneInput(const unsigned char *data, size_t n)
{
    struct hosts h = HOSTS_INIT;
    struct slurm s = SLURM_INIT;
    struct err err = ERR_INIT;
    char *text;

    set_variables((const char *)data, n);
    if (slurm_read(&s, get_variable, &err) != 0) {
        if (err.code == ERR_OK || s.n != 0)
            abort();
        return 0;
    }
    if (s.n == 0 || strspn(s.job, "0123456789") != strlen(s.job))
        abort();
    for (size_t i = 0; i < s.n; i++)
        if (hosts_check_name(s.node[i].name, NULL) != 0 || s.node[i].cpus < 1)
            abort();
    if (slurm_get_hosts(&s, 2, &h, &err) == 0 &&
        (h.n_slots < h.n || h.n_max_slots < h.n_slots))
        abort();
    text = strndup((const char *)data, n); /* as if scontrol had printed it */
    if (text)
        (void)slurm_read_gpus(&s, text, NULL);
    free(text);
    hosts_release(&h);
    slurm_release(&s);
    return 0;
}
