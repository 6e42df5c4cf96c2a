/* SPDX-License-Identifier: Apache-2.0 */
#include "core/job/losses/teacher.h"

#include "base/err.h"
#include "base/mem.h"
#include "base/os/shm.h"
#include "base/vec.h"
#include "core/job/losses/robust.h"
#include "net/wire/frame.h"
#include "nn/tensors.h"

#include <fcntl.h>
#include <string.h>

/* A teacher that has been trained with "robust" has further tensors. */
static int
read_graph(struct teacher *t, const char *file, struct err *err)
{
    char *text = tensors_load_meta(file, "ebsp_job", err);
    struct robust robust = {0};
    struct json_doc doc;
    struct jcur root;
    int r = text ? json_doc_parse(&doc, file, text, strlen(text), err) : -1;

    mem_free(text);
    if (r != 0)
        return -1;
    root = jcur_root(&doc);
    if (json_object_get(doc.root, "layers"))
        t->graph = graph_new(&root, err);
    else
        err_set(err, ERR_CONFIG, "%s: not a model of \"ebsp train\"", file);
    r = t->graph ? robust_read(&robust, &root, t->graph, err) : -1;
    robust_release(&robust);
    json_doc_release(&doc);
    return r;
}

/* A vector and an image of as many numbers are the same in memory. */
static bool
is_same_input(const struct graph *a, const struct graph *b)
{
    const struct shape *x = graph_get_input(a), *y = graph_get_input(b);

    return graph_get_tokens(a) == graph_get_tokens(b) &&
           shape_count(x) == shape_count(y) &&
           (x->n_dims != y->n_dims ||
            memcmp(x->dim, y->dim, sizeof x->dim) == 0);
}

static int
check_fit(const struct graph *teacher, const struct graph *student,
          const char *file, struct err *err)
{
    char has[64], wanted[64];

    if (!is_same_input(teacher, student) ||
        graph_get_outputs(teacher) != graph_get_outputs(student))
        return err_set(err, ERR_CONFIG,
                       "%s: has the input %s and %lld outputs, expected %s and "
                       "%lld as in the job",
                       file, shape_text(graph_get_input(teacher), has),
                       (long long)graph_get_outputs(teacher),
                       shape_text(graph_get_input(student), wanted),
                       (long long)graph_get_outputs(student));
    if (graph_get_loss(teacher) != graph_get_loss(student))
        return err_set(err, ERR_CONFIG,
                       "%s: has another loss than the job, so its outputs mean "
                       "something else",
                       file);
    return 0;
}

int
teacher_load(struct teacher *t, const char *file, const struct graph *student,
             struct err *err)
{
    const struct segtab *tensors;

    *t = (struct teacher){0};
    if (read_graph(t, file, err) != 0 ||
        check_fit(t->graph, student, file, err) != 0)
        return -1;
    tensors = graph_get_segments(t->graph);
    if (vec_need(&t->params, tensors->n_floats, err) != 0 ||
        tensors_load(file, tensors, t->params, err) != 0)
        return -1;
    if (!vec_all_finite(t->params, tensors->n_floats))
        return err_set(err, ERR_CONFIG, "%s: has NaN or infinite numbers",
                       file);
    return 0;
}

void
teacher_release(struct teacher *t)
{
    graph_free(t->graph);
    mem_free(t->params);
    *t = (struct teacher){0};
}

int
teacher_map(struct shm *bytes, const char *file, uint64_t *checksum,
            struct err *err)
{
    const int fd = open(file, O_RDONLY | O_CLOEXEC | O_NONBLOCK);

    *bytes = SHM_NONE;
    if (fd < 0)
        return err_errno(err, "%s", file);
    if (shm_map_file(bytes, fd, err) != 0)
        return err_wrap(err, "%s", file);
    *checksum = wire_hash(bytes->base, bytes->n_bytes);
    return 0;
}

bool
teacher_has_checksum(const char *file, uint64_t checksum)
{
    struct shm bytes;
    uint64_t found = 0;
    const bool is_read = teacher_map(&bytes, file, &found, NULL) == 0;

    shm_release(&bytes);
    return is_read && found == checksum;
}
