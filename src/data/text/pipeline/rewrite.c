/* SPDX-License-Identifier: Apache-2.0 */
/* The stages that change a text; see steps.h. */
#include "data/text/pipeline/steps.h"
#include "data/text/spelling.h"
#include "data/text/utf8.h"

#include <string.h>

int
rewrite_characters(struct flow *f, struct piece p, size_t *used)
{
    for (const char *at = p.text; at < p.text + p.n;) {
        f->stage->change(utf8_next(&at), f->stage, &f->out);
        if (f->out.len == 0)
            flow_leave_out(f);
    }
    *used = p.n;
    return flow_give_out(f, p.is_last);
}

int
rewrite_matches(struct flow *f, struct piece p, size_t *used)
{
    for (struct pattern_match m = {0, 1}; *used < p.n && m.end > m.start;
         *used += m.end) {
        if (pattern_find(f->stage->pattern, f->passage->search, p.text + *used,
                         p.n - *used, p.is_last, &m, f->passage->err) != 0)
            return -1;
        buf_add(&f->out, p.text + *used, m.start);
        if (m.end == m.start)
            continue;
        /* The new text has the place of the last character of the match. */
        if (!*f->stage->text || utf8_step_back(p.text + *used, m.end) > m.start)
            flow_leave_out(f);
        buf_adds(&f->out, f->stage->text);
    }
    return flow_give_out(f, p.is_last);
}

static bool
needs_start(const struct flow *f, struct piece p)
{
    const struct stage *s = f->stage;
    const size_t n = strlen(s->text);

    if (f->memory.has_begun ||
        (s->options & START_ONCE && p.n >= n && !memcmp(p.text, s->text, n)))
        return false;
    return !(s->options & START_OF_TEXT) ||
           !(f->has_given || f->passage->lacks_start);
}

int
rewrite_start(struct flow *f, struct piece p, size_t *used)
{
    const bool is_needed = needs_start(f, p);

    *used = p.n;
    f->memory.has_begun = true;
    if (!is_needed)
        return flow_give(f, p);
    buf_adds(&f->out, f->stage->text);
    buf_add(&f->out, p.text, p.n);
    return flow_give_out(f, p.is_last);
}

int
rewrite_ends(struct flow *f, struct piece p, size_t *used)
{
    size_t start = 0;

    if (f->stage->options & ENDS_LEFT && !f->memory.has_begun)
        start = utf8_skip_spaces(p.text, 0, p.n);
    if (start > 0)
        flow_leave_out(f);
    f->memory.has_begun |= start < p.n;
    *used = f->stage->options & ENDS_RIGHT && start < p.n
                ? utf8_skip_spaces_back(p.text, p.n)
                : p.n;
    if (p.is_last && *used < p.n && *used == 0)
        flow_leave_out(f);
    return flow_give(f,
                     (struct piece){p.text + start, *used - start, p.is_last});
}

int
rewrite_bytes(struct flow *f, struct piece p, size_t *used)
{
    spelling_write(p.text, p.n, &f->out);
    *used = p.n;
    return flow_give_out(f, p.is_last);
}

int
rewrite_add_bytes(struct stages *all, const struct jcur *at, struct err *err)
{
    all->growth *= all->width;
    all->width = 2;
    return stages_add(all, (struct stage){.take = rewrite_bytes}, at, err);
}
