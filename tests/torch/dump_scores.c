/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the scores of a language model after each token, as float32, for
 * pretrained.py to hold against `transformers`.
 *
 *   dump_scores MODEL TOKEN... */
#include "base/err.h"
#include "base/str.h"
#include "cmd/open_model.h"
#include "nn/net.h"

#include <stdio.h>

static int
dump(const struct model *m, char **word, struct err *err)
{
    const size_t n = (size_t)graph_get_outputs(m->job.graph);
    struct net *net =
        net_new(m->job.graph, &(struct net_options){.threads = 1}, err);
    int r = net ? 0 : -1;

    for (size_t i = 0; r == 0 && word[i]; i++) {
        uint64_t token;

        r = str_u64(word[i], &token)
                ? net_continue(net, &(int32_t){(int32_t)token}, i, 1, m->params,
                               err)
                : err_set(err, ERR_USAGE, "expected a token");
        if (r == 0 &&
            fwrite(net_get_outputs(net), sizeof(float), n, stdout) != n)
            r = err_errno(err, "standard output");
    }
    net_free(net);
    return r;
}

int
main(int argc, char **argv)
{
    struct err err = ERR_INIT;
    struct model m = {.file = NULL};

    if (argc < 3) {
        fputs("usage: dump_scores MODEL TOKEN...\n", stderr);
        return ERR_USAGE;
    }
    if (cmd_open_model(&m, argv[1], MODEL_ALL_POSITIONS, &err) != 0 ||
        dump(&m, argv + 2, &err) != 0)
        fprintf(stderr, "dump_scores: %s\n", err.text);
    model_release(&m);
    return (int)err.code;
}
