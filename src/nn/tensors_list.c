/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/tensors_list.h"

#include "base/err.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/str.h"
#include "nn/tensors_header.h"
#include "nn/tensors_source.h"

#include <string.h>

struct shard {
    char *path;
    struct tensors_source source;
    struct json_doc header; /* has the types */
};

struct tensors_list {
    struct shard *shard;
    size_t n_shards;
    struct json_doc index; /* empty for a single file */
    struct stored_tensor *tensor;
    size_t n;
};

/* False: not an array of positive integers. */
static bool
read_shape(struct stored_tensor *t, const json_t *shape)
{
    size_t n = json_array_size(shape);

    if (!json_is_array(shape))
        return false;
    t->n_dims = n <= SEGMENT_DIMS ? (int)n : -1;
    for (size_t i = 0; i < n; i++) {
        const json_t *d = json_array_get(shape, i);

        if (!json_is_integer(d) || json_integer_value(d) < 0)
            return false;
        if (t->n_dims >= 0)
            t->dim[i] = json_integer_value(d);
    }
    return true;
}

static bool
read_tensor(struct stored_tensor *t, const char *name, const json_t *e,
            uint64_t n_data)
{
    const json_t *offsets = json_object_get(e, "data_offsets");
    const json_t *a = json_array_get(offsets, 0);
    const json_t *b = json_array_get(offsets, 1);
    json_int_t begin = json_integer_value(a), end = json_integer_value(b);

    t->name = name;
    t->type = json_string_value(json_object_get(e, "dtype"));
    if (!t->type || !read_shape(t, json_object_get(e, "shape")) ||
        !json_is_integer(a) || !json_is_integer(b) || begin < 0 ||
        end < begin || (uint64_t)end > n_data)
        return false;
    t->at = (uint64_t)begin;
    t->n_bytes = (uint64_t)(end - begin);
    return true;
}

/* Makes room for n tensors. */
static int
reserve(struct tensors_list *l, size_t n, struct err *err)
{
    l->tensor = mem_alloc(n, sizeof *l->tensor);
    return l->tensor ? 0 : err_nomem(err);
}

/* Takes the path; NULL: there was no memory for it. */
static int
add_shard(struct tensors_list *l, char *path, struct err *err)
{
    struct shard *more =
        path ? mem_resize(l->shard, l->n_shards, l->n_shards + 1, sizeof *more)
             : NULL;
    struct shard *s;

    if (!more) {
        mem_free(path);
        return err_nomem(err);
    }
    l->shard = more;
    s = &more[l->n_shards++];
    s->path = path;
    if (tensors_source_open(&s->source, path, err) != 0 ||
        tensors_header_doc(&s->header, path, s->source.header, s->source.len,
                           err) != 0)
        return -1;
    return json_is_object(s->header.root)
               ? 0
               : err_set(err, ERR_CONFIG, "%s: expected an object as header",
                         path);
}

static int
add_tensor(struct tensors_list *l, size_t shard, const char *name,
           struct err *err)
{
    const struct shard *s = &l->shard[shard];
    struct stored_tensor *t = &l->tensor[l->n++];
    char shown[128];

    t->shard = shard;
    if (read_tensor(t, name, json_object_get(s->header.root, name),
                    s->source.n_data))
        return 0;
    return err_set(err, ERR_CONFIG,
                   "%s: tensor \"%s\": expected dtype, shape and data_offsets "
                   "within the %llu bytes of data",
                   s->path, str_escape(shown, sizeof shown, name, strlen(name)),
                   (unsigned long long)s->source.n_data);
}

static int
read_single(struct tensors_list *l, const char *path, struct err *err)
{
    const char *name;
    json_t *e;

    if (add_shard(l, mem_strdup(path), err) != 0 ||
        reserve(l, json_object_size(l->shard->header.root), err) != 0)
        return -1;
    json_object_foreach(l->shard->header.root, name, e)
    {
        if (strcmp(name, TENSORS_METADATA) != 0 &&
            add_tensor(l, 0, name, err) != 0)
            return -1;
    }
    return 0;
}

/* Finds the shard that an entry of the index names, and opens it if it is new.
 */
static int
find_shard(struct tensors_list *l, const struct jcur *at, size_t *i,
           struct err *err)
{
    const char *index = l->index.name, *slash = strrchr(index, '/');
    const int n_dir = slash ? (int)(slash - index) + 1 : 0;
    const char *file = json_string_value(at->v);

    if (!file || strchr(file, '/'))
        return jcur_fail(at, err, "expected the name of a file in this folder");
    for (*i = 0; *i < l->n_shards; ++*i)
        if (!strcmp(l->shard[*i].path + n_dir, file))
            return 0;
    return add_shard(l, mem_printf("%.*s%s", n_dir, index, file), err);
}

static int
read_sharded(struct tensors_list *l, const char *path, struct err *err)
{
    struct jcur root, map;
    const char *name;
    json_t *file;

    if (json_doc_load(&l->index, path, err) != 0)
        return -1;
    root = jcur_root(&l->index);
    map = jcur_key(&root, "weight_map");
    if (json_object_size(map.v) == 0)
        return jcur_fail(&map, err, "expected the file of each tensor");
    if (reserve(l, json_object_size(map.v), err) != 0)
        return -1;
    json_object_foreach(map.v, name, file)
    {
        const struct jcur at = jcur_key(&map, name);
        size_t i = 0;

        if (find_shard(l, &at, &i, err) != 0 ||
            add_tensor(l, i, name, err) != 0)
            return -1;
    }
    return 0;
}

struct tensors_list *
tensors_list_open(const char *path, struct err *err)
{
    struct tensors_list *l = mem_alloc(1, sizeof *l);
    const size_t n = strlen(path), m = strlen(TENSORS_INDEX);
    const bool is_index = n > m && !strcmp(path + n - m, TENSORS_INDEX);

    if (!l)
        err_nomem(err);
    else if ((is_index ? read_sharded : read_single)(l, path, err) == 0)
        return l;
    tensors_list_close(l);
    return NULL;
}

void
tensors_list_close(struct tensors_list *l)
{
    if (!l)
        return;
    for (size_t i = 0; i < l->n_shards; i++) {
        tensors_source_release(&l->shard[i].source);
        json_doc_release(&l->shard[i].header);
        mem_free(l->shard[i].path);
    }
    json_doc_release(&l->index);
    mem_free(l->shard);
    mem_free(l->tensor);
    mem_free(l);
}

const char *
tensors_list_get_path(const struct tensors_list *l,
                      const struct stored_tensor *t)
{
    return l->shard[t->shard].path;
}

const struct stored_tensor *
tensors_list_get(const struct tensors_list *l, size_t *n)
{
    *n = l->n;
    return l->tensor;
}

int
tensors_list_read(const struct tensors_list *l, const struct stored_tensor *t,
                  uint64_t first, void *to, size_t n, struct err *err)
{
    const struct shard *s = &l->shard[t->shard];

    return tensors_source_read(&s->source, s->path, to, n, t->at + first, err);
}
