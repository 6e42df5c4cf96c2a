/* SPDX-License-Identifier: Apache-2.0 */
/* Values that a user sets by their path. */
#include "base/buf.h"
#include "base/err.h"
#include "base/json.h"
#include "tap.h"

static const char text[] =
    "{\"layers\": [{\"name\": \"a\"}, {\"name\": \"a.b\"}, {\"type\": \"x\"}],"
    " \"rate\": 1, \"none\": null}";

/* The document after one value has been set. */
static void
gives(const char *path, const char *value, const char *want)
{
    struct buf b = BUF_INIT(4096);
    struct err e = ERR_INIT;
    struct json_doc d;

    if (json_doc_parse(&d, "j", text, sizeof text - 1, &e) != 0 ||
        json_doc_set(&d, path, value, "--set", &e) != 0 ||
        json_dump(d.root, 0, &b, &e) != 0)
        ok(false, "%s: %s", path, e.text);
    else
        ok(strstr(b.data, want), "%s=%s gives %s in %s", path, value, want,
           b.data);
    json_doc_release(&d);
    buf_release(&b);
}

static void
refuses(const char *path, const char *want)
{
    struct err e = ERR_INIT;
    struct json_doc d;

    if (json_doc_parse(&d, "j", text, sizeof text - 1, &e) == 0)
        json_doc_set(&d, path, "1", "--set", &e);
    is_str(e.text, want, path);
    json_doc_release(&d);
}

static void
what_is_set_is_found(void)
{
    struct err e = ERR_INIT;
    struct json_doc d;
    struct jcur root, schedule, at;

    json_doc_parse(&d, "j", text, sizeof text - 1, &e);
    json_doc_set(&d, "layers.a.b.units", "3", "--set one", &e);
    json_doc_set(&d, "schedule.type", "x", "--set two", &e);
    is_str(json_doc_origin(&d, "layers[1].units"), "--set one",
           "a name stands for an index");
    root = jcur_root(&d);
    schedule = jcur_key(&root, "schedule");
    at = jcur_key(&schedule, "type");
    jcur_fail(&at, &e, "no");
    is_str(e.text, "--set two: schedule.type: no", "what is wrong with it");
    err_clear(&e);
    jcur_fail(&schedule, &e, "no");
    is_str(e.text, "--set two: schedule: no", "and with what it has made");
    json_doc_release(&d);
}

int
main(void)
{
    gives("rate", "2", "\"rate\":2");
    gives("schedule.type", "cosine", "\"schedule\":{\"type\":\"cosine\"}");
    gives("a.b.c", "1", "\"a\":{\"b\":{\"c\":1}}");
    gives("none.x", "1", "\"none\":{\"x\":1}");
    gives("hosts[0]", "local:2", "\"hosts\":[\"local:2\"]");
    gives("grid[0][0].x", "1", "\"grid\":[[{\"x\":1}]]");
    gives("layers[3].type", "relu", "{\"type\":\"x\"},{\"type\":\"relu\"}]");
    gives("layers.a.units", "5", "{\"name\":\"a\",\"units\":5}");
    gives("layers.a.b.units", "5", "{\"name\":\"a.b\",\"units\":5}");
    gives("layers.a", "{}", "\"layers\":[{},{\"name\":\"a.b\"}");
    gives("columns.a.b", "1", "\"columns\":{\"a.b\":1}");
    gives("columns[0].a.b", "1", "\"columns\":[{\"a\":{\"b\":1}}]");

    refuses("a..b", "--set: malformed path, expected key.path[index]");
    refuses("layers[x]", "--set: malformed path, expected key.path[index]");
    refuses("layers[0", "--set: malformed path, expected key.path[index]");
    refuses("", "--set: malformed path, expected key.path[index]");
    refuses("layers[4]", "--set: \"layers\" has 3 elements: expected [0] to "
                         "[3], the last of which adds one");
    refuses("layers.ab.units", "--set: no \"ab\" among the layers, did you "
                               "mean \"a.b\"? (layers: a, a.b)");
    refuses("rate.x", "--set: \"rate\" is a value, there is nothing in it");
    refuses("rate[0]", "--set: \"rate\" is a value, there is nothing in it");
    refuses("[0]", "--set: \"\" is no list");
    what_is_set_is_found();
    return done();
}
