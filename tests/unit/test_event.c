/* SPDX-License-Identifier: Apache-2.0 */
/* Lines of events as records, and the reader of a whole stream. */
#include "base/err.h"
#include "base/fs.h"
#include "core/rundir/event.h"
#include "core/rundir/events_read.h"
#include "tap.h"

#include <math.h>
#include <stdlib.h>
#include <unistd.h>

static enum err_code
read_line(struct event *e, struct json_doc *doc, const char *line)
{
    struct err err = ERR_INIT;

    if (json_doc_parse(doc, "line", line, strlen(line), &err) == 0)
        (void)event_read(e, doc, &err);
    return err.code;
}

static void
values(void)
{
    struct json_doc doc;
    struct event e = {0};

    is_int(read_line(&e, &doc,
                     "{\"t\":1.5,\"event\":\"push\",\"rank\":3,\"base\":7,"
                     "\"loss\":null,\"norm\":2,\"compute\":0.25}"),
           ERR_OK, "a push");
    ok(e.kind == EVENT_PUSH && e.t_s == 1.5 && e.rank == 3 &&
           e.push.base == 7 && isnan(e.push.loss) && e.push.norm == 2 &&
           e.push.compute_s == 0.25,
       "its values");
    json_doc_release(&doc);
    (void)read_line(&e, &doc, "{\"t\":1,\"event\":\"push\",\"rank\":3}");
    ok(e.push.base == -1 && isnan(e.push.norm) && e.push.data_s == 0,
       "values that a push lacks");
    json_doc_release(&doc);
    (void)read_line(&e, &doc, "{\"t\":1,\"event\":\"release\",\"rank\":3}");
    ok(e.release.steps == 1 && e.release.how.lr_factor == 1,
       "values that a release lacks");
    json_doc_release(&doc);
    (void)read_line(&e, &doc,
                    "{\"t\":1,\"event\":\"note\",\"name\":\"superstep\","
                    "\"length_ms\":1500}");
    ok(e.rank == EVENT_NO_RANK && e.note.length_s == 1.5 &&
           isnan(e.note.predicted_s),
       "a superstep without a prediction");
    json_doc_release(&doc);
}

static void
batches(void)
{
    struct err err = ERR_INIT;
    struct data_cursor c;
    struct json_doc doc;
    struct event e;

    (void)read_line(&e, &doc,
                    "{\"t\":1,\"event\":\"release\",\"rank\":0,\"epoch\":2,"
                    "\"first\":40,\"count\":20,\"steps\":3,"
                    "\"rest\":[[3,60,10,1],[3,-1,10,1]]}");
    ok(event_get_batch(&e, 0, &c, &err) == 0 && c.epoch == 2 && c.first == 40 &&
           c.count == 20 && c.shard == 0,
       "the first mini-batch of an order");
    ok(event_get_batch(&e, 1, &c, &err) == 0 && c.epoch == 3 && c.first == 60 &&
           c.count == 10 && c.shard == 1,
       "the second");
    ok(event_get_batch(&e, 2, &c, &err) != 0 && strstr(err.text, "rest[1]"),
       "one that cannot be");
    json_doc_release(&doc);
}

static void
ranks(void)
{
    static const struct {
        const char *line;
        enum err_code code;
    } lines[] = {
        {"{\"t\":1,\"event\":\"join\",\"rank\":65535}", ERR_OK},
        {"{\"t\":1,\"event\":\"join\",\"rank\":65536}", ERR_CONFIG},
        {"{\"t\":1,\"event\":\"join\",\"rank\":-1}", ERR_CONFIG},
        {"{\"t\":1,\"event\":\"join\"}", ERR_CONFIG},
        {"{\"t\":1,\"event\":\"of tomorrow\",\"rank\":{}}", ERR_OK},
        {"{\"t\":1,\"event\":\"wake\"}", ERR_OK},
    };

    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        struct json_doc doc;
        struct event e;

        is_int(read_line(&e, &doc, lines[i].line), lines[i].code,
               lines[i].line);
        json_doc_release(&doc);
    }
}

/* Only lines of wanted kinds are parsed, wherever their kind is written. */
static void
wanted(void)
{
    static const char text[] = "{\"t\":1,\"event\":\"run\"}\n"
                               "{\"t\":2,\"event\":\"push\",no JSON\n"
                               "{\"t\":3,\"event\":\"add\",\"rank\":1}\n"
                               "{\"rank\":2,\"event\":\"add\",\"t\":4}\n"
                               "{\"rank\":2,\"event\":\"drop\",\"t\":5}\n"
                               "{\"t\":6,\"event\":\"add\",\"ra";
    char path[] = "/tmp/test-event-XXXXXX";
    struct err err = ERR_INIT;
    struct events_reader r;
    struct event e;
    int fd = mkstemp(path);

    if (fd < 0 || close(fd) != 0 ||
        fs_write(path, text, sizeof text - 1, &err) != 0 ||
        events_reader_open(&r, path, &err) != 0)
        abort();
    r.wanted = EVENT_SET(EVENT_ADD);
    ok(events_reader_next(&r, &e, &err) == 1 && e.t_s == 3 && r.number == 3,
       "the first line that is wanted");
    ok(events_reader_next(&r, &e, &err) == 1 && e.t_s == 4, "the second");
    ok(events_reader_next(&r, &e, &err) == 0 && err.code == ERR_OK,
       "the end, before an incomplete line");
    events_reader_close(&r);
    (void)unlink(path);
}

int
main(void)
{
    values();
    batches();
    ranks();
    wanted();
    return done();
}
