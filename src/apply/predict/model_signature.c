/* SPDX-License-Identifier: Apache-2.0 */
#include "apply/predict/model_signature.h"

#include "apply/predict/cifar_names.h"
#include "base/err.h"
#include "base/mem.h"
#include "data/sets/photo.h"
#include "nn/tensors.h"

#include <math.h>
#include <string.h>

/* ---- classes ------------------------------------------------------------- */

static int
copy_classes(struct model_signature *m, const char *const *names,
             struct err *err)
{
    m->class = mem_alloc((size_t)m->n_outputs, sizeof *m->class);
    for (int64_t i = 0; m->class && i < m->n_outputs; i++)
        if (!(m->class[i] = mem_strdup(names[i])))
            return err_nomem(err);
    return m->class ? 0 : err_nomem(err);
}

static int
read_classes(struct model_signature *m, const json_t *list, const char *file,
             struct err *err)
{
    const char **names;
    int r = 0;

    if (json_array_size(list) != (size_t)m->n_outputs)
        return err_set(err, ERR_CONFIG,
                       "%s: names of %zu classes for %lld outputs", file,
                       json_array_size(list), (long long)m->n_outputs);
    names = mem_alloc((size_t)m->n_outputs, sizeof *names);
    if (!names)
        return err_nomem(err);
    for (size_t i = 0; i < json_array_size(list) && r == 0; i++) {
        names[i] = json_string_value(json_array_get(list, i));
        if (!names[i])
            r = err_set(err, ERR_CONFIG, "%s: class %zu has no name", file, i);
    }
    if (r == 0)
        r = copy_classes(m, names, err);
    mem_free(names);
    return r;
}

/* ---- data without an encoding -------------------------------------------- */

/* Makes the model take photos, with the size of its samples. The job may have
 * flattened them into a row of numbers. */
static void
take_pictures(struct model_signature *m)
{
    int64_t n = (int64_t)shape_count(&m->shape);

    for (int channels = 1; m->shape.n_dims == 1 && channels <= 3;
         channels += 2) {
        int64_t side = llround(sqrt((double)n / channels));

        if (channels * side * side == n)
            m->photo = (struct image_size){
                .width = (int)side, .height = (int)side, .channels = channels};
    }
    if (m->shape.n_dims == 3 && (m->shape.dim[0] == 1 || m->shape.dim[0] == 3))
        m->photo = (struct image_size){.width = (int)m->shape.dim[2],
                                       .height = (int)m->shape.dim[1],
                                       .channels = (int)m->shape.dim[0]};
    m->takes_photos = m->photo.width > 0;
}

static int
read_kind(struct model_signature *m, const struct job *job, struct err *err)
{
    const json_t *data = json_object_get(job->doc.root, "data");
    const char *kind = json_string_value(json_object_get(data, "type"));

    m->takes_arrays = true;
    if (!kind || !strcmp(kind, "raw"))
        return 0;
    m->has_type = true;
    if (!strcmp(kind, "blobs"))
        return 0;
    m->type = DATA_U8;
    m->are_classes = true;
    take_pictures(m);
    if (!strcmp(kind, "cifar10") && m->n_outputs == 10)
        return copy_classes(m, cifar10_names, err);
    if (!strcmp(kind, "cifar100") && m->n_outputs == 100)
        return copy_classes(m, cifar100_names, err);
    return 0;
}

/* ---- the encoding -------------------------------------------------------- */

static int
read_encoding(struct model_signature *m, const char *file,
              const struct json_doc *doc, struct err *err)
{
    struct jcur root = jcur_root(doc);
    const json_t *classes = json_object_get(doc->root, "classes");
    static const char *const types[] = {"images", "csv", "npy", "raw", NULL};
    static const char *const numbers[] = {"float32", "uint8", NULL};
    static const char *const layouts[] = {"chw", "hwc", NULL};
    int type = -1, number = 0, layout = 0;

    if (jcur_enum_or(&root, "type", types, &type, err) != 0 ||
        jcur_enum_or(&root, "numbers", numbers, &number, err) != 0 ||
        jcur_enum_or(&root, "layout", layouts, &layout, err) != 0)
        return -1;
    m->has_type = true;
    m->are_classes |= classes != NULL;
    if (classes && read_classes(m, classes, file, err) != 0)
        return -1;
    if (type == 1) {
        m->takes_rows = true;
        if (row_code_read(&m->row, doc->root, err) != 0)
            return err_wrap(err, "%s", file);
        if (m->row.n_numbers != shape_count(&m->shape))
            return err_set(err, ERR_CONFIG,
                           "%s: rows of %zu numbers for %zu inputs", file,
                           m->row.n_numbers, shape_count(&m->shape));
        if (m->row.is_target) {
            m->mean = m->row.label.mean;
            m->deviation = m->row.label.deviation;
        }
        return 0;
    }
    m->takes_arrays = true;
    scale_read_target(doc->root, &m->mean, &m->deviation);
    if (type != 0 &&
        scale_read(&m->scale, doc->root, shape_count(&m->shape), err) != 0)
        return err_wrap(err, "%s", file);
    if (type == 3) { /* raw arrays say neither their type nor their layout */
        m->has_type = m->scale.n > 0;
        return 0;
    }
    if (m->scale.n > 0)
        number = 0; /* bytes that were standardized have become floats */
    if (type == 0 || number == 1)
        m->type = DATA_U8;
    m->layout = layout == 1 ? NPY_HWC : NPY_CHW;
    if (type != 0) {
        if (number == 1)
            take_pictures(m);
        return 0;
    }
    m->layout = NPY_UNKNOWN;
    m->takes_photos = true;
    if (photo_size(&m->photo, &root, err) != 0)
        return -1;
    if ((size_t)m->photo.channels * (size_t)m->photo.width *
            (size_t)m->photo.height !=
        shape_count(&m->shape))
        return err_set(err, ERR_CONFIG,
                       "%s: photos of %d x %d pixels for %zu inputs", file,
                       m->photo.width, m->photo.height, shape_count(&m->shape));
    return 0;
}

/* ---- all ----------------------------------------------------------------- */

int
model_signature_read(struct model_signature *m, const char *file,
                     const struct job *job, struct err *err)
{
    struct err why = ERR_INIT;
    char *text = tensors_load_meta(file, "ebsp_data", &why);
    struct json_doc doc;
    int r;

    *m = (struct model_signature){.shape = *graph_get_input(job->graph),
                                  .type = DATA_F32,
                                  .n_outputs = graph_get_outputs(job->graph),
                                  .deviation = 1};
    m->are_logits = graph_get_loss(job->graph) == LOSS_SOFTMAX_CROSS_ENTROPY;
    m->are_classes = m->are_logits;
    if (!text && why.code == ERR_NOMEM)
        return err_nomem(err);
    m->takes_tokens = graph_get_tokens(job->graph) > 0;
    if (m->takes_tokens) {
        mem_free(text);
        return 0;
    }
    if (!text) {
        r = read_kind(m, job, err);
    } else {
        r = json_doc_parse(&doc, file, text, strlen(text), err);
        mem_free(text);
        if (r != 0)
            return -1;
        r = read_encoding(m, file, &doc, err);
        json_doc_release(&doc);
    }
    if (r != 0)
        model_signature_release(m);
    return r;
}

void
model_signature_release(struct model_signature *m)
{
    for (int64_t i = 0; m->class && i < m->n_outputs; i++)
        mem_free(m->class[i]);
    mem_free(m->class);
    row_code_release(&m->row);
    scale_release(&m->scale);
    *m = (struct model_signature){.class = NULL};
}
