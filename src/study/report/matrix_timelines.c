/* SPDX-License-Identifier: Apache-2.0 */
/* The timelines of a live benchmark: one run of each policy, which is read from
 * its run directory. */
#include "study/report/matrix_impl.h"

#include "base/fs.h"
#include "base/mem.h"
#include "study/report/figures.h"

#include <string.h>

#define RUNS "runs/"

/* The policy's first cell that is done and has a run in the folder, or NULL. */
static const json_t *
find_cell(const struct matrix *m, const struct matrix_setting *s,
          const char *policy)
{
    const json_t *cell;
    size_t i;

    json_array_foreach(json_object_get(m->doc.root, "cells"), i, cell)
    {
        const char *run = json_get_text(cell, "run");

        if (matrix_has_cell(cell, s, policy) &&
            !strcmp(json_get_text(cell, "status"), "done") &&
            !strncmp(run, RUNS, strlen(RUNS)) &&
            !strchr(run + strlen(RUNS), '/'))
            return cell;
    }
    return NULL;
}

static bool
read_run(struct run_data *a, const struct matrix *m, const json_t *cell)
{
    char *run = fs_join(m->dir, json_get_text(cell, "run"));
    bool is_read = run && run_data_read(a, run, NULL) == 0;

    mem_free(run);
    if (is_read)
        a->label = mem_printf("%s, seed %.0f", json_get_text(cell, "policy"),
                              json_get_number(cell, "seed"));
    return is_read;
}

/* Users remove run directories to save room, and the tables do not need them.
 */
static void
put_missing(struct page *p, const json_t *cell)
{
    fputs("<p class=\"note wide\">There is no timeline of ", p->f);
    html_text(p, json_get_text(cell, "policy"));
    fputs(", because ", p->f);
    html_text(p, json_get_text(cell, "run"));
    fputs(" cannot be read.</p>\n", p->f);
}

void
matrix_draw_timelines(struct page *p, const struct matrix *m,
                      const struct matrix_setting *s)
{
    size_t n_policies = matrix_count(m, "policies"), n = 0;
    struct run_data *a = mem_alloc(n_policies, sizeof *a);

    for (size_t k = 0; a && k < n_policies; k++) {
        const json_t *cell = find_cell(m, s, matrix_policy(m, k));

        if (cell && read_run(&a[n], m, cell))
            n++;
        else if (cell)
            put_missing(p, cell);
    }
    figures_gantt_alike(p, a, n);
    while (n > 0)
        run_data_release(&a[--n]);
    mem_free(a);
}
