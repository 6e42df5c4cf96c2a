/* SPDX-License-Identifier: Apache-2.0 */
#include "apply/export/pytorch.h"

#include "apply/export/pytorch_template.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "data/sets/augment.h"
#include "data/sets/photo.h"
#include "nn/pytorch/translate.h"
#include "nn/tensors.h"

#define MAX_TEXT  ((size_t)64 << 20)
#define MAX_MODEL ((size_t)1 << 40)

enum { WEIGHTS, MODULE };
const char *const pytorch_files[] = {
    [WEIGHTS] = "model.safetensors", [MODULE] = "model.py", NULL};

/* ---- inputs -------------------------------------------------------------- */

static void
put_list(struct buf *to, const char *name, const float *v, size_t n,
         const struct shape *shape)
{
    buf_addf(to, "        %s = torch.tensor([", name);
    for (size_t i = 0; i < n; i++)
        buf_addf(to, "%s%.9g", i ? ", " : "", (double)v[i]);
    buf_addf(to, "], device=x.device)%s\n",
             shape->n_dims == 3 ? ".reshape(-1, 1, 1)" : "");
}

/* Rows are standardized by the columns of the metadata. NaN is an empty cell.
 */
static const char rows[] =
    "        columns = [(c.get(\"mean\", 0.0), c.get(\"deviation\", 1.0))\n"
    "                   for c in self.told[\"columns\"]\n"
    "                   for _ in c.get(\"words\", [0])]\n"
    "        mean, deviation = x.new_tensor(columns).T\n"
    "        x = ((x - mean) / deviation).masked_fill(x.isnan(), 0)\n";

/* Arrays have a mean and a deviation for each of their equal parts. */
static const char arrays[] =
    "        mean, deviation = x.new_tensor(\n"
    "            [self.told[\"mean\"], self.told[\"deviation\"]])[..., None]\n"
    "        x = ((x.reshape(len(x), len(mean), -1) - mean) / "
    "deviation).reshape(x.shape)\n";

static int
put_input(struct buf *to, const struct model_signature *m,
          const struct augment_config *augment, struct err *err)
{
    const struct dataset data = {.shape = m->shape, .type = m->type};
    struct augment_config plain = *augment;
    struct pixel_map map;
    int r;

    buf_adds(to, "        x = x if x.dtype == torch.float64 else x.float()\n"
                 "        x = x.reshape(len(x)");
    for (int i = 0; i < m->shape.n_dims; i++)
        buf_addf(to, ", %lld", (long long)m->shape.dim[i]);
    buf_adds(to, ")\n");
    if (m->takes_rows)
        buf_adds(to, rows);
    if (m->scale.n > 0)
        buf_adds(to, arrays);
    plain.cut = 0;
    r = pixel_map_init(&map, &data, &plain, err);
    if (r == 0 && !map.identity) {
        put_list(to, "scale", map.scale, (size_t)map.channels, &m->shape);
        put_list(to, "offset", map.offset, (size_t)map.channels, &m->shape);
        buf_adds(to, "        x = x * scale + offset\n");
    }
    pixel_map_release(&map);
    buf_adds(to, "        x0 = x.float()\n");
    return r;
}

/* ---- what it takes and gives --------------------------------------------- */

static json_t *
list_classes(const struct model_signature *m)
{
    json_t *list = json_array();

    for (int64_t i = 0; i < m->n_outputs; i++)
        if (json_array_append_new(list, m->class ? json_text(m->class[i])
                                                 : json_integer(i)) != 0) {
            json_decref(list);
            return NULL;
        }
    return list;
}

/* JSON without true, false and null is Python, too. */
static int
put_signature(struct buf *to, const struct model_signature *m, struct err *err)
{
    static const char *const layouts[] = {
        [NPY_UNKNOWN] = "any", [NPY_CHW] = "chw", [NPY_HWC] = "hwc"};
    const char *numbers = m->type == DATA_U8 ? "uint8" : "float32";
    json_t *v = json_pack("{s:[], s:s, s:s, s:s}", "shape", "numbers",
                          m->scale.n > 0 ? "any" : numbers, "layout",
                          layouts[m->layout], "outputs",
                          m->are_logits ? "logits" : "values");
    int r = 0;

    for (int i = 0; i < m->shape.n_dims; i++)
        r |= json_array_append_new(json_object_get(v, "shape"),
                                   json_integer(m->shape.dim[i]));
    if (m->takes_photos) {
        r |= json_object_set_new(v, "photo", json_object());
        r |= photo_describe(&m->photo, json_object_get(v, "photo"));
    }
    if (m->are_classes)
        r |= json_object_set_new(v, "classes", list_classes(m));
    buf_adds(to, "\n\n# What the network takes, and what its outputs "
                 "mean.\nSIGNATURE = ");
    r = r == 0 ? json_dump(v, 4, to, err) : err_nomem(err);
    buf_adds(to, "\n");
    json_decref(v);
    return r;
}

/* ---- all ----------------------------------------------------------------- */

static int
put_language_model(struct buf *to, const struct job *job,
                   const struct model_signature *m, struct err *err)
{
    buf_adds(to, pytorch_begin);
    buf_adds(to, "        x0 = x.long()\n");
    if (pytorch_translate(to, job->graph, PYTORCH_FOR_EXPORT, err) != 0)
        return -1;
    buf_addf(to, "\n\n\nCONTEXT = %lld  # tokens\n",
             (long long)m->shape.dim[0]);
    buf_adds(to, pytorch_functions);
    buf_adds(to, pytorch_text);
    return buf_ok(to, err);
}

static int
put_module(struct buf *to, const struct job *job,
           const struct model_signature *m, struct err *err)
{
    static const char *const readers[2][3] = {
        {pytorch_resize, pytorch_decode, pytorch_arrays},
        {pytorch_cells, pytorch_dates, pytorch_rows}};

    buf_adds(to, pytorch_begin);
    if (put_input(to, m, &job->augment, err) != 0 ||
        pytorch_translate(to, job->graph, PYTORCH_FOR_EXPORT, err) != 0)
        return -1;
    buf_adds(to, ".flatten(1)");
    if (m->deviation != 1 || m->mean != 0)
        buf_addf(to, " * %.17g + %.17g", m->deviation, m->mean);
    buf_adds(to, "\n");
    if (put_signature(to, m, err) != 0)
        return -1;
    for (size_t i = 0; i < ARRAY_LEN(readers[0]); i++)
        buf_adds(to, readers[m->takes_rows][i]);
    buf_adds(to, pytorch_main);
    return buf_ok(to, err);
}

static int
write_to(const char *dir, const char *name, const struct buf *what,
         struct err *err)
{
    char *path = fs_join(dir, name);
    int r = path ? fs_write(path, what->data, what->len, err) : err_nomem(err);

    mem_free(path);
    return r;
}

/* Writes a model file without the tensors that no layer reads. */
static int
write_layers(const char *dir, const struct pytorch_model *m, struct err *err)
{
    const struct segtab layers = graph_get_layer_segments(m->job->graph);
    char *path = fs_join(dir, pytorch_files[WEIGHTS]);
    int r = path ? tensors_save(path, &layers, m->params, m->meta->entry,
                                m->meta->n, err)
                 : err_nomem(err);

    mem_free(path);
    return r;
}

static int
write_model(const char *dir, const struct pytorch_model *m, struct err *err)
{
    const struct graph *g = m->job->graph;
    struct buf model = BUF_INIT(MAX_MODEL);
    int r;

    if (!m->file || graph_get_layer_segments(g).n < graph_get_segments(g)->n)
        return write_layers(dir, m, err);
    r = fs_read(m->file, &model, err);
    if (r == 0)
        r = write_to(dir, pytorch_files[WEIGHTS], &model, err);
    buf_release(&model);
    return r;
}

int
pytorch_write(const char *dir, const struct pytorch_model *model,
              const struct model_signature *m, struct err *err)
{
    struct buf module = BUF_INIT(MAX_TEXT);
    int r = (m->takes_tokens ? put_language_model
                             : put_module)(&module, model->job, m, err);

    if (r == 0 &&
        (fs_mkdir(dir, true, err) != 0 || write_model(dir, model, err) != 0 ||
         write_to(dir, pytorch_files[MODULE], &module, err) != 0))
        r = -1;
    buf_release(&module);
    return r;
}
