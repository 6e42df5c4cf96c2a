/* SPDX-License-Identifier: Apache-2.0 */
#include "base/buf.h"
#include "base/err.h"
#include "base/json.h"
#include "tap.h"

static const char text[] = "{\n"
                           "  \"name\": \"x\\\"y{\",\n"
                           "  \"layers\": [\n"
                           "    {\"type\": \"conv2d\", \"kernel\": 0},\n"
                           "    {\"type\": \"dense\",\n"
                           "     \"units\": [1, 2]}\n"
                           "  ],\n"
                           "  \"lr\": 0.5\n"
                           "}\n";

static void
is_at(const struct jcur *value, int line, int column)
{
    char path[64];
    int l = 0, c = 0;

    jcur_path(value, path, sizeof path);
    ok(jcur_position(value, false, &l, &c) && l == line && c == column,
       "position of \"%s\" is %d:%d", path, line, column);
}

static void
positions(void)
{
    struct json_doc d;
    struct jcur root, layers, layer[3], units, v;
    int l, c;

    json_doc_parse(&d, "t.json", text, sizeof text - 1, NULL);
    root = jcur_root(&d);
    is_at(&root, 1, 1);
    v = jcur_key(&root, "name");
    is_at(&v, 2, 11);
    layers = jcur_key(&root, "layers");
    is_at(&layers, 3, 13);
    for (size_t i = 0; i < 3; i++)
        layer[i] = jcur_at(&layers, i);
    v = jcur_key(&layer[0], "kernel");
    is_at(&v, 4, 34);
    units = jcur_key(&layer[1], "units");
    v = jcur_at(&units, 1);
    is_at(&v, 6, 19);
    v = jcur_key(&root, "lr");
    is_at(&v, 8, 9);
    v = jcur_key(&root, "nope");
    ok(!jcur_position(&layer[2], false, &l, &c) &&
           !jcur_position(&v, false, &l, &c),
       "what is not there has no position");
    json_doc_release(&d);
}

static void
fails(const struct err *e, const char *want)
{
    is_int(e->code, ERR_CONFIG, "class");
    is_str(e->text, want, "message");
}

/* A typed value gets the type of its key. */
static void
typed(void)
{
    static const char *const words[] = {"on", "off", NULL};
    static const char empty[] = "{\"v\": null}";
    struct json_doc d;
    struct err e = ERR_INIT;
    const char *s = "";
    int64_t i = 0, two[2];
    double x = 0;
    bool b = false;
    int which = 0;
    struct jcur root;

    json_doc_parse(&d, "t.json", empty, sizeof empty - 1, &e);
    root = jcur_root(&d);
#define set(value) json_doc_set(&d, "v", value, "--set v=" value, &e) == 0
    ok(set(".05") && jcur_num(&root, "v", 0, 1, &x, &e) == 0 && x == 0.05,
       "a number without its zero");
    ok(set("90%") && jcur_num(&root, "v", 0, 1, &x, &e) == 0 && x == 0.9,
       "percent");
    ok(set("4.0") && jcur_int(&root, "v", 0, 9, &i, &e) == 0 && i == 4 &&
           json_is_integer(json_object_get(d.root, "v")),
       "a whole number with a point is one in the document, too");
    ok(set("1_000") && jcur_int(&root, "v", 0, 9999, &i, &e) == 0 && i == 1000,
       "a mark between thousands");
    ok(set("007") && jcur_str(&root, "v", &s, &e) == 0 && !strcmp(s, "007"),
       "a name of digits");
    ok(set("1e3") && jcur_str(&root, "v", &s, &e) == 0 && !strcmp(s, "1e3"),
       "a name that is JSON, too");
    ok(set("[2, 1e1]") && jcur_ints_or(&root, "v", 1, 0, 9, two, &e) != 0,
       "a list is no number");
    err_clear(&e);
    ok(set("[1.0, 1e3]") &&
           jcur_ints_or(&root, "v", 2, 0, 1000, two, &e) == 0 && two[0] == 1 &&
           two[1] == 1000,
       "whole numbers in a list");
    ok(set("[1, 1.5]") && jcur_ints_or(&root, "v", 2, 0, 9, two, &e) != 0,
       "a fraction");
    fails(&e,
          "--set v=[1, 1.5]: v[1]: expected an integer from 0 to 9, got 1.5");
    err_clear(&e);
    ok(set("[1, 9007199254740993.0]") &&
           jcur_ints_or(&root, "v", 2, 0, INT64_MAX, two, &e) != 0,
       "a whole number that a double does not hold");
    err_clear(&e);
    ok(set("[.5, +2]") && json_real_value(json_array_get(
                              json_object_get(d.root, "v"), 0)) == 0.5,
       "numbers in brackets");
    ok(set("Yes") && jcur_bool_or(&root, "v", &b, &e) == 0 && b, "Yes");
    ok(set("off") && jcur_enum_or(&root, "v", words, &which, &e) == 0 &&
           which == 1,
       "a word that is a boolean elsewhere");
    ok(set("1,000") && jcur_num(&root, "v", 0, 1e9, &x, &e) != 0, "in doubt");
    fails(&e, "--set v=1,000: v: expected a number from 0 to 1e+09, got "
              "\"1,000\": ambiguous comma: write it like 1000 or like 1.0");
    err_clear(&e);
    ok(set("3,3") && jcur_int(&root, "v", 0, 9, &i, &e) != 0, "no integer");
    fails(&e, "--set v=3,3: v: expected an integer from 0 to 9, got 3,3");
    json_doc_release(&d);
}

int
main(void)
{
    static const char *const top[] = {"name", "layers", "lr", "epochs", NULL};
    static const char *const layer[] = {"type", "kernels", NULL};
    static const char *const types[] = {"dense", "relu", NULL};
    struct err e = ERR_INIT;
    struct json_doc d;
    struct jcur root, layers, first, second;
    int64_t i = 3, two[2];
    double x = 0;
    size_t n;
    int which;

    positions();

    ok(json_doc_parse(&d, "bad.json", "{\n \"a\": }", 9, &e) == -1, "syntax");
    ok(!strncmp(e.text, "bad.json:2:", 11), "%s", e.text);
    err_clear(&e);
    ok(json_doc_parse(&d, "dup.json", "{\"a\":1,\"a\":2}", 13, &e) == -1,
       "duplicate key: %s", e.text);
    err_clear(&e);
    ok(json_doc_load(&d, "/nonexistent.json", &e) == -1, "%s", e.text);
    err_clear(&e);

    if (!ok(json_doc_parse(&d, "j.json", text, sizeof text - 1, &e) == 0,
            "document"))
        return done();
    root = jcur_root(&d);
    ok(jcur_object(&root, top, &e) == 0, "known keys");
    layers = jcur_key(&root, "layers");
    ok(jcur_array(&layers, 1, &n, &e) == 0 && n == 2, "array");
    first = jcur_at(&layers, 0);
    second = jcur_at(&layers, 1);

    jcur_int(&first, "kernel", 1, 64, &i, &e);
    fails(&e, "j.json:4:34: layers[0].kernel: expected an integer from 1 to "
              "64, got 0");
    err_clear(&e);
    jcur_object(&first, layer, &e);
    fails(&e, "j.json:4:24: layers[0].kernel: unknown key, did you mean "
              "\"kernels\"?");
    err_clear(&e);
    jcur_int(&root, "epochs", 1, INT64_MAX, &i, &e);
    fails(&e, "j.json:1:1: epochs: expected an integer of at least 1, got "
              "nothing");
    err_clear(&e);
    jcur_enum_or(&first, "type", types, &which, &e);
    fails(&e, "j.json:4:14: layers[0].type: expected one of dense, relu, got "
              "\"conv2d\"");
    err_clear(&e);
    jcur_num(&root, "name", 0, 1, &x, &e);
    fails(&e, "j.json:2:11: name: expected a number from 0 to 1, got "
              "\"x\"y{\"");
    err_clear(&e);
    ok(jcur_ints_or(&second, "units", 2, 1, 9, two, &e) == 0 && two[1] == 2,
       "array of integers");
    ok(jcur_int_or(&root, "epochs", 1, 9, &i, &e) == 0 && i == 3,
       "an absent key leaves the default");

    ok(json_doc_set(&d, "layers[0].kernel", "99", "--set layers[0].kernel=99",
                    &e) == 0 &&
           json_doc_set(&d, "name", "plain words", "--set name=plain words",
                        &e) == 0,
       "set %s", e.text);
    jcur_int(&first, "kernel", 1, 64, &i, &e);
    fails(&e, "--set layers[0].kernel=99: layers[0].kernel: expected an "
              "integer from 1 to 64, got 99");
    err_clear(&e);
    ok(json_doc_set(&d, "layers[0].kernel", "3.5", "--set x", &e) == 0, "set");
    jcur_int(&first, "kernel", 1, 64, &i, &e);
    fails(&e, "--set x: layers[0].kernel: expected an integer from 1 to 64, "
              "got 3.5");
    err_clear(&e);
    is_str(json_string_value(json_object_get(d.root, "name")), "plain words",
           "what is not JSON is a string");
    ok(json_doc_set(&d, "layers[7].kernel", "1", "--set x", &e) == -1, "%s",
       e.text);
    err_clear(&e);
    ok(json_doc_set(&d, "a..b", "1", "--set a..b=1", &e) == -1, "%s", e.text);
    json_doc_release(&d);
    typed();
    return done();
}
