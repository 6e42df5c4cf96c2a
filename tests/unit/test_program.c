/* SPDX-License-Identifier: Apache-2.0 */
/* What an agent reads and sends: packets of other versions, bytes on the wire;
 * and what the store makes of a program's pushes. */
#include "base/buf.h"
#include "base/err.h"
#include "base/mem.h"
#include "core/job/job.h"
#include "core/job/program.h"
#include "core/store/store.h"
#include "live/coordinator/program/model_text.h"
#include "live/worker/agent/packet_in.h"
#include "net/codec/codec.h"
#include "net/wire/msg_program.h"
#include "tap.h"

#include <ebsp/client.h>
#include <ebsp/policy.h>

#include <math.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

static void
test_versions(void)
{
    struct {
        struct packet_open p;
        uint64_t later;
    } open = {{.head = {PACKET_OPEN, sizeof open},
               .major = 1,
               .minor = 9,
               .n_tensors = 2},
              7};
    struct packet_order old = {.head = {PACKET_ORDER, 16},
                               .steps = 3,
                               .version = 5},
                        now;
    struct model_in m = {0};
    struct err e = ERR_INIT;

    ok(packet_in_model(&m, &open, sizeof open, &e) == 0 && m.n_missing == 2,
       "a later minor version joins");
    model_in_clear(&m);
    open.p.minor = 3;
    open.p.lockstep = 1;
    ok(packet_in_model(&m, &open, sizeof open, &e) != 0 &&
           strstr(e.text, "too old for lockstep"),
       "one that would read stale sums does not");
    e = (struct err)ERR_INIT;
    open.p.major = 2;
    (void)packet_in_model(&m, &open, sizeof open, &e);
    is_str(e.text,
           "its libebsp has ABI 2, but this ebsp has ABI 1: install both from "
           "the same release",
           "nor does another major one");
    (void)packet_read(&now, sizeof now, &old, old.head.size);
    ok(now.steps == 3 && now.version == 0, "what an older one lacks is zero");
    is_int(packet_get_type(&open, sizeof open - 1), 0, "a cut packet is none");
}

static void
test_precision(void)
{
    static const struct {
        const char *what;
        uint32_t kind, precision;
        bool is_old;
        enum codec_kind codec;
    } row[] = {
        {"bfloat16 is declared", 0, EBSP_PRECISION_BFLOAT16, false, CODEC_BF16},
        {"float16 is declared", 0, EBSP_PRECISION_FLOAT16, false, CODEC_FP16},
        {"a level keeps float32", EBSP_TENSOR_LEVEL, 1, false, CODEC_NONE},
        {"so does an unknown type", 0, 3, false, CODEC_NONE},
        {"and a packet of ABI 1.9", 0, 1, true, CODEC_NONE}};
    struct packet_open open = {.head = {PACKET_OPEN, sizeof open},
                               .major = 1,
                               .minor = EBSP_CLIENT_ABI_MINOR,
                               .n_tensors = ARRAY_LEN(row),
                               .lockstep = 1};
    struct model_in m = {0};
    const json_t *tensors;

    (void)packet_in_model(&m, &open, sizeof open, NULL);
    for (size_t i = 0; i < ARRAY_LEN(row); i++) {
        struct packet_tensor t = {.head = {PACKET_TENSOR, sizeof t},
                                  .kind = row[i].kind,
                                  .reserved = 1,
                                  .precision = row[i].precision};

        if (row[i].is_old)
            t.head.size = offsetof(struct packet_tensor, precision);
        ok(packet_in_model(&m, &t, t.head.size, NULL) == 0 &&
               m.precision[i] == row[i].codec,
           "%s", row[i].what);
    }
    tensors = json_object_get(m.v, "tensors");
    ok(json_equal(json_array_get(tensors, 0), json_array_get(tensors, 4)),
       "the precision is no part of the model");
    model_in_clear(&m);
}

static void
test_bytes(void)
{
    static const char deal[] = "\2\0\0\0"
                               "\3\0\0\0"
                               "\4\0\0\0\0\0\0\0"
                               "\2\0\0\0\0\0\0\0"
                               "\11\0\0\0"
                               "\5\0\0\0\0\0\0\0"
                               "\1\0\0\0"
                               "\2\0\0\0"
                               "\6\0\0\0\7\0\0\0"
                               "lr";
    struct buf b = BUF_INIT(256);
    struct err e = ERR_INIT;
    struct msg_setting s;
    struct msg_deal m;
    struct rd r;

    is_int(msg_get_deal(&m, deal, sizeof deal - 2, NULL), -1, "a short DEAL");
    ok(msg_get_deal(&m, deal, sizeof deal - 1, NULL) == 0 &&
           m.flags == MSG_DEAL_EVALUATES && m.steps == 3 && m.steps_done == 4 &&
           m.steps_each == 2 && m.workers == 9 && m.notice_size == 2 &&
           !memcmp(m.notice, "lr", 2) && m.serial == 5 &&
           rd_u32(&m.batches) == 6,
       "the fields of DEAL");
    msg_put_deal(&b, &m);
    ok(b.len == 44 && !memcmp(b.data, deal, b.len), "and its bytes");
    buf_clear(&b);
    msg_put_setting(&b, &(struct msg_setting){.beta2 = 1});
    rd_init(&r, b.data, b.len);
    ok(msg_get_setting(&s, &r, &e) != 0 && strstr(e.text, "beta2 is 1"),
       "an impossible setting is named");
    buf_release(&b);
}

/* Adam's first step is its rate, whatever the gradient. */
static void
test_store(void)
{
    static const char text[] =
        "{\"command\": [\"x\"], \"loop\": {\"batches\": 1, \"samples\": 1, "
        "\"epochs\": 1, \"optimizer\": \"adam\", \"groups\": 2}, \"tensors\": "
        "[{\"name\": \"a\", \"shape\": []}, {\"name\": \"late\", \"shape\": "
        "[], \"group\": 1}, {\"name\": \"level\", \"shape\": [], \"level\": "
        "true}]}";
    const float one[48] = {[0] = 3, [16] = 3, [32] = 2}, two[48] = {[32] = 6};
    struct store *s;
    struct optim *o;
    struct job j;

    if (job_parse_any(&j, "job", ".", text, sizeof text - 1, NULL) != 0 ||
        !(s = store_new(job_get_segments(&j), &j.optim,
                        &(struct store_options){0}, NULL)))
        abort();
    o = store_get_optim(s);
    for (uint32_t g = 0; g < 2; g++)
        *optim_get_group(o, g) = (struct optim_config){.kind = OPTIM_ADAM,
                                                       .lr = g ? 0.5 : 0.1,
                                                       .beta1 = 0.9,
                                                       .beta2 = 0.999};
    for (int i = 0; i < 10; i++) {
        optim_mark_push(o, (const uint8_t[]){0, i < 9, 0});
        (void)store_add(s, one, EBSP_PUSH_GRADIENT, 1, NULL);
        (void)store_commit(s, 1, 1, NULL);
    }
    ok(fabsf(store_peek(s)[0] + 1) < 1e-5f, "ten steps of the first group");
    ok(fabsf(store_peek(s)[16] + 0.5f) < 1e-5f, "a first one of a late tensor");
    optim_mark_push(o, (const uint8_t[]){0, 0, 0});
    (void)store_add(s, one, EBSP_PUSH_DELTA, 1, NULL);
    (void)store_add(s, two, EBSP_PUSH_DELTA, 3, NULL);
    (void)store_commit(s, 7, 1, NULL);
    ok(store_peek(s)[32] == 5, "a level is the mean, also of movements");
    store_free(s);
    job_release(&j);
}

static void
test_small_socket(void)
{
    static char bytes[4 * PACKET_MAX_BYTES];
    const struct packet_head head = {PACKET_RESULT, sizeof head};
    int fd[2], room = 4096;

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, fd) != 0 ||
        setsockopt(fd[0], SOL_SOCKET, SO_SNDBUF, &room, sizeof room) != 0)
        abort();
    (void)packet_send(fd[0], &head, bytes, PACKET_MAX_BYTES - sizeof head, NULL,
                      0);
    ok(packet_receive(fd[1], bytes, NULL) == PACKET_MAX_BYTES,
       "the longest packet passes a socket with a small buffer");
    ok(packet_send(fd[0], &head, bytes, sizeof bytes, NULL, 0) == -1 &&
           packet_receive(fd[1], bytes, NULL) == -1,
       "nobody waits for a packet that cannot pass");
    close(fd[0]);
    close(fd[1]);
}

static bool
is_parsed(const char *begin, const char *item, int n, const char *end)
{
    struct buf text = BUF_INIT(JSON_MAX_BYTES);
    struct json_doc doc;
    bool is;

    buf_adds(&text, begin);
    while (n-- > 0)
        buf_adds(&text, item);
    buf_adds(&text, end);
    is = model_text_parse(&doc, text.data, text.len, NULL) == 0;
    if (is)
        json_doc_release(&doc);
    buf_release(&text);
    return is;
}

static void
test_many_values(void)
{
    ok(!is_parsed("[\"\\\\\",", "{},", 300000, "0]") &&
           !is_parsed("[", "0,0,0,0,0,0,", 300000, "0]"),
       "a MODEL with too many values is not parsed");
    ok(is_parsed("[\"\\\"", "{", 300000, "\"]"),
       "the characters of names are no values");
}

/* Whether a tensor of so many floats and a scalar behind it are a model. */
static bool
fits_with_scalar(json_int_t floats)
{
    char name[] = "model";
    struct json_doc doc = {
        .name = name,
        .root = json_pack(
            "{s:{s:i, s:i, s:i, s:i}, s:[{s:s, s:[I]}, {s:s, s:[]}]}", "loop",
            "batches", 1, "samples", 1, "epochs", 1, "groups", 0, "tensors",
            "name", "w", "shape", floats, "name", "scalar", "shape")};
    struct jcur root = jcur_root(&doc);
    struct program_model m;
    bool fits = program_model_read(&m, &root, NULL) == 0;

    program_model_release(&m);
    json_decref(doc.root);
    return fits;
}

static void
test_most_floats(void)
{
    const json_int_t most = FRAME_MAX_BULK / sizeof(float);

    ok(fits_with_scalar(most - SEGMENT_ALIGN), "a model may fill a frame");
    ok(!fits_with_scalar(most), "a scalar beyond a full frame is refused");
}

static bool
has_other_code(const char *sources, const char *known_sources)
{
    struct program_model m = {.code = 1,
                              .sources = json_loads(sources, 0, NULL)};
    struct program_model known = {
        .code = 2, .sources = json_loads(known_sources, 0, NULL)};
    bool has_other = program_model_has_other_code(&m, &known);

    program_model_release(&m);
    program_model_release(&known);
    return has_other;
}

static void
test_sources(void)
{
    const char *two = "{\"a\": \"1\", \"b\": \"2\"}";

    ok(!has_other_code("{\"a\": \"1\", \"c\": \"3\"}", two),
       "files that only one program has loaded are no difference");
    ok(has_other_code("{\"b\": \"3\"}", two),
       "another text of a common one is");
    ok(has_other_code(two, ""),
       "an older checkpoint is compared by its one hash");
}

int
main(void)
{
    test_versions();
    test_precision();
    test_bytes();
    test_store();
    test_small_socket();
    test_many_values();
    test_most_floats();
    test_sources();
    return done();
}
