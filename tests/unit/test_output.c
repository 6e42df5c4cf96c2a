/* SPDX-License-Identifier: Apache-2.0 */
/* A traceback appears once, in six orders in which programs print and end. */
#include "base/buf.h"
#include "live/run/output.h"
#include "live/run/progress.h"
#include "net/wire/join.h"
#include "tap.h"

#include <unistd.h>

#define HEAD  "Traceback:\n  in train\n"
#define FIRST HEAD "Error: first\n"
#define OTHER HEAD "Error: other\n"

enum { HIDDEN, SHOWN };

static void
print(struct output *o, uint32_t rank, bool is_shown, const char *text)
{
    output_add(o, rank, true, is_shown, text, strlen(text));
}

static void
end(struct output *o, uint32_t rank)
{
    struct buf last = BUF_INIT(1 << 16);

    (void)output_end(o, rank, &last);
    buf_release(&last);
}

static void
fail(struct output *o, uint32_t rank, bool is_shown, const char *traceback)
{
    const char *told = JOIN_FAILED "it ended with exit status 1\n";

    print(o, rank, is_shown, traceback);
    output_add(o, rank, false, is_shown, told, strlen(told));
    end(o, rank);
}

/* ---- what follows a failure of rank 0 with the traceback FIRST ----------- */

static void
fail_again(struct output *o)
{
    fail(o, 0, SHOWN, FIRST);
}

static void
fail_differently(struct output *o)
{
    fail(o, 0, SHOWN, OTHER);
}

static void
be_stopped(struct output *o)
{
    print(o, 0, SHOWN, FIRST);
    fail(o, 1, HIDDEN, FIRST);
    end(o, 0);
}

static void
be_hidden_midway(struct output *o)
{
    print(o, 0, SHOWN, HEAD);
    fail(o, 1, HIDDEN, FIRST);
    fail(o, 0, HIDDEN, "Error: first\n");
}

static void
fail_after_another(struct output *o)
{
    print(o, 0, SHOWN, FIRST);
    fail(o, 1, HIDDEN, OTHER);
    fail(o, 0, SHOWN, "");
}

static void
differ_after_another(struct output *o)
{
    print(o, 0, SHOWN, HEAD);
    fail(o, 1, HIDDEN, "Traceback:\nError: short\n");
    fail(o, 0, SHOWN, "Error: other\n");
}

static const struct scene {
    void (*play)(struct output *o);
    const char *shown, *name;
} scenes[] = {
    {fail_again, FIRST, "a replacement that fails alike shows nothing"},
    {fail_differently, FIRST OTHER, "another error has its whole traceback"},
    {be_stopped, FIRST, "the run may end before the agent tells of a failure"},
    {be_hidden_midway, FIRST, "the run may end in the middle of a traceback"},
    {fail_after_another, FIRST, "another worker may fail differently first"},
    {differ_after_another, FIRST OTHER, "its failure takes no line away"},
};

static void
test_scene(const struct scene *s)
{
    struct progress progress = {0};
    struct output *o = output_new(2, stdout, NULL, &progress);
    FILE *terminal = tmpfile();
    int saved = dup(STDERR_FILENO);
    char shown[256] = "";

    if (!o || !terminal || saved < 0)
        abort();
    dup2(fileno(terminal), STDERR_FILENO);
    fail(o, 0, SHOWN, FIRST);
    s->play(o);
    dup2(saved, STDERR_FILENO);
    if (pread(fileno(terminal), shown, sizeof shown - 1, 0) < 0)
        abort();
    is_str(shown, s->shown, s->name);
    close(saved);
    fclose(terminal);
    output_free(o);
}

int
main(void)
{
    for (size_t i = 0; i < sizeof scenes / sizeof *scenes; i++)
        test_scene(&scenes[i]);
    return done();
}
