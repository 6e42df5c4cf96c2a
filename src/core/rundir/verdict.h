/* SPDX-License-Identifier: Apache-2.0 */
/* Whether a run has trained what its script trains alone, as summary.json has
 * it (ebsp-run(5)), and in words.  The coordinator collects what it and the
 * programs find; all others only show it. */
#ifndef EBSP_CORE_RUNDIR_VERDICT_H
#define EBSP_CORE_RUNDIR_VERDICT_H

#include "base/json.h"

#include <stdint.h>

/* The worst finding decides.  They are ordered from the best. */
enum verdict_kind {
    VERDICT_NONE, /* nothing is known, as with a built-in network */
    VERDICT_SAME,
    VERDICT_UNCHECKED,
    VERDICT_DIFFERENT
};

#define VERDICT_REASONS    4 /* further ones are left out */
#define VERDICT_CAP_REASON 200

/* Counts of steps, which say how much the verdict may claim. */
struct verdict_steps {
    uint64_t cut;      /* a mini-batch was divided among workers */
    uint64_t compared; /* its parts have given the gradient of the whole */
    uint64_t watched;  /* a program has only looked for known causes */
    uint64_t affected; /* a lost worker has changed its samples */
};

/* How many steps of other workers the parameters of whole steps have lacked. */
struct verdict_staleness {
    uint64_t steps, sum, max;
};

struct verdict {
    bool was_patient; /* the job has made the run wait for silent workers */
    enum verdict_kind kind;
    /* Clauses that can follow "because".  With VERDICT_SAME they name what is
     * left out, and can follow "apart from". */
    char reason[VERDICT_REASONS][VERDICT_CAP_REASON];
    unsigned n_reasons;
    uint64_t untrained; /* samples that the script has drawn in vain */
    struct verdict_steps steps;
    struct verdict_staleness staleness;
    bool is_beyond_check; /* "ebsp check" cannot settle what is open */
    bool is_ddp;          /* the run is compared with torchrun */
};

/* Takes a finding, unless a worse one is known.  The reason may be empty, and
 * may come from a peer. */
void verdict_add(struct verdict *v, enum verdict_kind kind, const char *reason);
/* Takes the findings and steps of another, but not its count of samples. */
void verdict_merge(struct verdict *v, const struct verdict *other);

/* Returns a new object.  The kind must not be VERDICT_NONE. */
json_t *verdict_to_json(const struct verdict *v);
/* NULL, or a value that is no verdict, gives VERDICT_NONE. */
struct verdict verdict_from_json(const json_t *object);

#define VERDICT_CAP_LINE (VERDICT_REASONS * (VERDICT_CAP_REASON + 16) + 64)
struct verdict_text {
    char line[4][VERDICT_CAP_LINE];
    unsigned n;
    bool needs_check; /* the run has left open what "ebsp check" can find */
};
/* "result: as the script alone", the staleness, the samples that were never
 * trained, and the steps that lost workers have affected.  A summary that is
 * NULL or has no verdict gives no line. */
struct verdict_text verdict_describe(const json_t *summary);

#endif
