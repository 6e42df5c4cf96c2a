/* SPDX-License-Identifier: Apache-2.0 */
#include "net/wire/work_times.h"

void
work_times_add(struct work_times *sum, const struct work_times *t)
{
    sum->data_ns += t->data_ns;
    sum->compute_ns += t->compute_ns;
    sum->push_ns += t->push_ns;
    sum->wait_ns += t->wait_ns;
    sum->pull_ns += t->pull_ns;
    sum->push_hidden_ns += t->push_hidden_ns;
    sum->pull_hidden_ns += t->pull_hidden_ns;
}

static int64_t
least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

void
work_times_clamp(struct work_times *t, int64_t most_ns)
{
    t->data_ns = least(t->data_ns, most_ns);
    t->compute_ns = least(t->compute_ns, most_ns);
    t->push_ns = least(t->push_ns, most_ns);
    t->wait_ns = least(t->wait_ns, most_ns);
    t->pull_ns = least(t->pull_ns, most_ns);
    t->push_hidden_ns = least(t->push_hidden_ns, most_ns);
    t->pull_hidden_ns = least(t->pull_hidden_ns, most_ns);
}
