/* SPDX-License-Identifier: Apache-2.0 */
/* Groups of layers: names, inputs, overrides and errors. */
#include "base/buf.h"
#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "core/job/job.h"
#include "tap.h"

#include <unistd.h>

static char path[] = "/tmp/ebsp-repeat-XXXXXX";

/* A block of two layers whose first repetition changes the width. */
#define STAGE                                                                  \
    "{'name': 's', 'repeat': 2, 'only_first': ['a.bias', 'short'], "           \
    "'layers': [\n"                                                            \
    "{'type': 'dense', 'name': 'a', 'units': 3, 'bias': false},\n"             \
    "{'type': 'dense', 'name': 'short', 'units': 3, 'input': 'input'},\n"      \
    "{'type': 'add', 'input': ['a', 'short']}]}"

static void
write_job(const char *layers)
{
    char *text = mem_printf(
        "{'layers': [%s,\n{'type': 'mse'}], 'input': [2], 'batch': 1, "
        "'data': {'type': 'blobs'}, 'optimizer': {'lr': 1}}",
        layers);

    for (char *p = text; (p = strchr(p, '\''));)
        *p = '"';
    fs_write(path, text, strlen(text), NULL);
    mem_free(text);
}

/* "NAME(INPUTS)PARAMETERS" of each layer but the loss, or the error without the
 * name of the file. */
static const char *
describe(const char *layers, const char *key, const char *value)
{
    static char shown[1024];
    char origin[] = "--set";
    struct job_override o = {mem_strdup(key ? key : "seed"),
                             mem_strdup(key ? value : "1"), origin};
    struct buf text = BUF_INIT(sizeof shown);
    struct err err = ERR_INIT;
    struct job j;

    write_job(layers);
    job_load(&j, path, &o, 1, &err);
    mem_free(o.path);
    mem_free(o.value);
    if (err.code) {
        snprintf(shown, sizeof shown, "%s", strchr(err.text, ':') + 1);
        return shown;
    }
    for (size_t i = 0; i + 1 < graph_get_layers(j.graph); i++) {
        struct layer_info l;

        graph_get_layer(j.graph, i, &l);
        buf_addf(&text, "%s%s(%s)%zu", i ? " " : "", l.name, l.inputs,
                 l.n_params);
    }
    snprintf(shown, sizeof shown, "%s", text.data);
    buf_release(&text);
    job_release(&j);
    return shown;
}

static void
test_unrolling(void)
{
    is_str(describe(STAGE, NULL, NULL),
           "s.0.a(input)6 s.0.short(input)9 add1(s.0.a, s.0.short)0 "
           "s.1.a(add1)12 add2(s.1.a, add1)0",
           "later repetitions lack the layers and keys of only_first");
    is_str(describe("{'name': 'g', 'repeat': 2, 'layers': ["
                    "{'type': 'relu', 'name': 'r'},"
                    "{'name': 'h', 'repeat': 2, 'layers': ["
                    "{'type': 'add', 'name': 'x', 'input': ['input', 'r']}]}]},"
                    "{'type': 'dense', 'units': 1, 'input': 'g.1.h.1.x'}",
                    NULL, NULL),
           "g.0.r(input)0 g.0.h.0.x(g.0.r, g.0.r)0 "
           "g.0.h.1.x(g.0.h.0.x, g.0.r)0 g.1.r(g.0.h.1.x)0 "
           "g.1.h.0.x(g.1.r, g.1.r)0 g.1.h.1.x(g.1.h.0.x, g.1.r)0 "
           "fc1(g.1.h.1.x)3",
           "a group within a group reads the names around it");
    is_str(describe("{'name': 'g', 'repeat': 2, 'only_first': ['b'], "
                    "'layers': [{'type': 'dense', 'name': 'a', 'units': 2},"
                    "{'type': 'relu', 'name': 'b', 'input': 'input'},"
                    "{'type': 'tanh', 'name': 'c'},"
                    "{'type': 'add', 'name': 'd', 'input': ['a', 'c']}]}",
                    NULL, NULL),
           "g.0.a(input)6 g.0.b(input)0 g.0.c(g.0.b)0 g.0.d(g.0.a, g.0.c)0 "
           "g.1.a(g.0.d)6 g.1.c(g.0.d)0 g.1.d(g.1.a, g.1.c)0",
           "the layer behind one that is left out reads the input of that");
}

static void
test_overrides(void)
{
    ok(strstr(describe(STAGE, "layers.s.repeat", "3"), "s.2.a(add2)12"),
       "--set changes the number of repetitions");
    ok(strstr(describe(STAGE, "layers.s.layers.short.bias", "false"),
              "s.0.short(input)6"),
       "a layer of the group");
    ok(strstr(describe(STAGE, "layers.s.1.a.bias", "false"), "s.1.a(add1)9"),
       "one repetition of a layer");
    ok(strstr(describe(STAGE, "layers[3].bias", "false"), "s.1.a(add1)9"),
       "and an index counts single layers");
}

static void
test_errors(void)
{
    static const char *const cases[][2] = {
        {STAGE ",\n{'name': 't', 'repeat': 2, 'layers': [\n"
               "{'type': 'dense', 'units': 0}]}",
         "6:28: layers[5].units: expected an integer"},
        {STAGE ",\n{'type': 'relu', 'input': 'a'}",
         "5:27: layers[5].input: no earlier layer is called \"a\""},
        {"{'name': 'g', 'repeat': 2, 'only_first': ['r.size'], "
         "'layers': [{'type': 'relu', 'name': 'r'}]}",
         "1:55: layers[0].only_first[0]: expected the name of a layer"},
        {"{'name': 'g', 'repeat': 2, 'only_first': ['r'], "
         "'layers': [{'type': 'relu', 'name': 'r'}]}",
         "1:13: layers[0]: the last layer of a group must be in every"},
        {"{'name': 'g', 'repeat': 4096, 'layers': [{'name': 'h', "
         "'repeat': 4096, 'layers': [{'type': 'relu'}]}]}",
         "1:95: layers[0].layers[0].layers[0]: more than 4096 layers"},
        {"{'name': 'g', 'repeat': 2, 'layers': [7]}",
         "1:51: layers[0]: expected an object"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *got = describe(cases[i][0], NULL, NULL);

        ok(!strncmp(got, cases[i][1], strlen(cases[i][1])), "%s", got);
    }
}

int
main(void)
{
    close(mkstemp(path));
    test_unrolling();
    test_overrides();
    test_errors();
    unlink(path);
    return done();
}
