/* SPDX-License-Identifier: Apache-2.0 */
/* The folder of a GPT-2 from a stranger.  The input has the files in the order
 * of `names`, with a form feed behind each; an empty one is absent. */
#include "base/buf.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/job/pretrained/gpt2.h"
#include "data/text/tokenizer.h"
#include "fuzz_tensors.h"

#include <stdio.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char *const names[] = {"config.json",
                                    "model.safetensors.index.json",
                                    "vocab.json",
                                    "merges.txt",
                                    "tokenizer_config.json",
                                    "special_tokens_map.json",
                                    "added_tokens.json",
                                    "generation_config.json",
                                    "tokenizer.json",
                                    "vocab.txt"};

/* A safetensors file with the tensor "a" of one number. */
static const char shard[] =
    "\x36\0\0\0\0\0\0\0"
    "{\"a\":{\"dtype\":\"F32\",\"shape\":[1],\"data_offsets\":[0,4]}}1234";

/* fs_write would wait for the disk. */
static void
put(const char *dir, const char *name, const void *data, size_t n)
{
    char *path = fs_join(dir, name);
    FILE *f = path ? fopen(path, "we") : NULL;

    if (!f || fwrite(data, 1, n, f) != n || fclose(f) != 0)
        abort();
    mem_free(path);
}

static void
try_tokenizer(const struct pretrained *p)
{
    static const char text[] = "ab <|endoftext|>a b";
    struct tokenizer *t = pretrained_open_tokenizer(p, NULL);
    struct buf tokens = BUF_INIT(SIZE_MAX);
    struct token_stream stream = {0};
    size_t used;

    if (t && tokenizer_encode(t, &stream, text, strlen(text), true, &used,
                              &tokens, NULL) == 0)
        for (size_t i = 0; i < tokens.len / sizeof(uint32_t); i++)
            if (((uint32_t *)tokens.data)[i] >= tokenizer_get_count(t))
                abort();
    buf_release(&tokens);
    tokenizer_free(t);
}

static void
try_folder(const char *dir)
{
    char *weights = pretrained_find_weights(dir, NULL);
    struct pretrained p;

    if (weights)
        fuzz_read_tensors(weights);
    if (pretrained_open(&p, dir, NULL) == 0 && p.folder) {
        json_decref(gpt2_read_layers(&p, NULL));
        if (pretrained_has_tokenizer(&p))
            try_tokenizer(&p);
    }
    pretrained_release(&p);
    mem_free(weights);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char dir[] = "fuzz_pretrained.XXXXXX";

    if (!mkdtemp(dir))
        abort();
    put(dir, "shard", shard, sizeof shard - 1);
    for (size_t i = 0, at = 0; i < ARRAY_LEN(names) && at < size; i++) {
        const uint8_t *end = memchr(data + at, '\f', size - at);
        const size_t n = end ? (size_t)(end - data) - at : size - at;

        if (n > 0)
            put(dir, names[i], data + at, n);
        at += n + 1;
    }
    try_folder(dir);
    (void)fs_remove(dir, NULL);
    return 0;
}
