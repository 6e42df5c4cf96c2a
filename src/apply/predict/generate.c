/* SPDX-License-Identifier: Apache-2.0 */
#include "apply/predict/generate.h"

#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/str.h"
#include "base/vec.h"
#include "data/text/tokenizer.h"
#include "nn/net.h"

#include <string.h>

#define MAX_BYTES ((size_t)1 << 30)

struct writer {
    const struct generation *g;
    struct net *net;
    struct sampler sampler;
    int32_t *window;   /* the tokens that the network is to see */
    size_t context;    /* the room of the window */
    size_t n, n_shown; /* tokens in it, and those that the net has seen */
    struct token_rest rest;
    struct buf text;
};

static void
append(struct writer *w, uint32_t token)
{
    if (w->n == w->context) {
        w->n = w->context / 2;
        w->n_shown = 0;
        memmove(w->window, w->window + w->context - w->n,
                w->n * sizeof *w->window);
    }
    w->window[w->n++] = (int32_t)token;
}

/* Without a prompt the text begins as a document does, or else as a line. */
static int
encode_prompt(const struct generation *g, struct buf *to, struct err *err)
{
    const char *text = *g->prompt ? g->prompt : "\n";
    struct token_stream stream = {0};
    uint32_t begin;
    size_t used;

    if (!*g->prompt && tokenizer_find_begin(g->tokenizer, &begin))
        buf_add(to, &begin, sizeof begin);
    else if (tokenizer_encode(g->tokenizer, &stream, text, strlen(text), true,
                              &used, to, err) != 0)
        return err_wrap(err, "the prompt");
    token_losses_describe(&stream.lost, g->note);
    if (buf_ok(to, err) != 0 || buf_ok(g->note, err) != 0)
        return -1;
    return to->len > 0
               ? 0
               : err_set(err, ERR_CONFIG, "the prompt has no tokens%s%s",
                         g->note->len ? ": " : "",
                         g->note->len ? g->note->data : "");
}

/* Many a model has no row for a token that was added for padding. */
static int
check_rows(struct writer *w, struct err *err)
{
    char shown[STR_SHOWN];
    size_t i = 0;

    while (i < w->n && w->window[i] < graph_get_tokens(w->g->graph))
        i++;
    if (i == w->n)
        return 0;
    tokenizer_decode(w->g->tokenizer, (uint32_t)w->window[i], &w->rest,
                     &w->text);
    tokenizer_decode_end(&w->rest, &w->text);
    return err_set(err, ERR_CONFIG,
                   "the prompt has the token \"%s\" (%d), but the embedding of "
                   "the model has only %lld rows",
                   str_show(shown, w->text.len ? w->text.data : ""),
                   (int)w->window[i], (long long)graph_get_tokens(w->g->graph));
}

static int
read_prompt(struct writer *w, struct err *err)
{
    struct buf tokens = BUF_INIT(MAX_BYTES);
    int r = encode_prompt(w->g, &tokens, err);
    size_t bytes = w->context * sizeof *w->window;

    if (r == 0) {
        bytes = tokens.len < bytes ? tokens.len : bytes;
        memcpy(w->window, tokens.data + tokens.len - bytes, bytes);
        w->n = bytes / sizeof *w->window;
        r = check_rows(w, err);
    }
    if (r == 0 && *w->g->prompt)
        r = tokenizer_skip_prompt(w->g->tokenizer, (const void *)tokens.data,
                                  tokens.len / sizeof(uint32_t), &w->rest, err);
    buf_release(&tokens);
    return r;
}

static int
draw(struct writer *w, uint32_t *token, struct err *err)
{
    if (net_continue(w->net, w->window + w->n_shown, w->n_shown,
                     w->n - w->n_shown, w->g->params, err) != 0)
        return -1;
    w->n_shown = w->n;
    if (!vec_all_finite(net_get_outputs(w->net), w->sampler.n))
        return err_set(err, ERR_CONFIG,
                       "the model computes NaN or infinite scores");
    *token = sampler_draw(&w->sampler, net_get_outputs(w->net));
    return 0;
}

static int
hand_over(struct writer *w, struct err *err)
{
    int r = buf_ok(&w->text, err);

    if (r == 0)
        r = w->g->take(w->g->ctx, w->text.len ? w->text.data : "", w->text.len,
                       err);
    buf_clear(&w->text);
    return r;
}

static int
write_tokens(struct writer *w, struct err *err)
{
    const struct generation *g = w->g;
    uint32_t token = 0;

    for (uint64_t i = 0; i < g->n_tokens; i++) {
        if (draw(w, &token, err) != 0)
            return -1;
        if (tokenizer_is_end(g->tokenizer, token))
            break;
        tokenizer_decode(g->tokenizer, token, &w->rest, &w->text);
        if (hand_over(w, err) != 0)
            return -1;
        append(w, token);
    }
    tokenizer_decode_end(&w->rest, &w->text);
    return hand_over(w, err);
}

int
generate(const struct generation *g, struct err *err)
{
    const int64_t n_rows = graph_get_outputs(g->graph);
    const uint32_t count = tokenizer_get_count(g->tokenizer);
    /* The spare rows of a padded embedding are never drawn. */
    const int64_t n_tokens = n_rows < count ? n_rows : count;
    struct writer w = {.g = g,
                       .context = graph_get_positions(g->graph),
                       .text = BUF_INIT(MAX_BYTES)};
    int r = -1;

    if (n_tokens == 0)
        return err_set(err, ERR_CONFIG, "the tokenizer has no tokens");
    w.net =
        net_new(g->graph, &(struct net_options){.threads = g->threads}, err);
    w.window = mem_alloc(w.context, sizeof *w.window);
    if (!w.net || !w.window)
        err_nomem(err);
    else if (sampler_init(&w.sampler, &g->sampling, (size_t)n_tokens, err) ==
                 0 &&
             read_prompt(&w, err) == 0)
        r = write_tokens(&w, err);
    tokenizer_decode_end(&w.rest, &w.text);
    buf_release(&w.text);
    sampler_release(&w.sampler);
    mem_free(w.window);
    net_free(w.net);
    return r;
}
