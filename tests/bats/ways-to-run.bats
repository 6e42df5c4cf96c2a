#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# What does not go together is refused before any process starts.
load ebsp
load jobs

setup() {
    ebsp_setup
    blobs_job j.json
}

# own_policy STATEMENT: builds own.so, an asynchronous policy for two workers.
# It weighs pushes by loss and norm, which must be plausible in a rehearsal, too.
# From its 20th push on, STATEMENT changes each release `a`.
own_policy() {
    cat >own.c <<'EOF'
#include <ebsp/policy.h>
#include <stdlib.h>
struct own { const struct ebsp_host *host; int pushes, orders[2]; };
static void *create(const struct ebsp_host *host)
{
    struct own *self = calloc(1, sizeof *self);
    self->host = host;
    return self;
}
static int32_t act(struct own *self, uint32_t kind, uint32_t worker, double weight)
{
    struct ebsp_action a = {.struct_size = sizeof a, .kind = kind,
                            .worker = worker, .weight = weight};
    if (kind == EBSP_ACTION_RELEASE && self->pushes >= 20) { LATER; }
    return self->host->act(self->host->ctx, &a);
}
static int32_t on_event(void *state, const struct ebsp_event *e)
{
    struct own *self = state;
    if (e->kind == EBSP_EVENT_START)
        return -(act(self, EBSP_ACTION_RELEASE, 0, 0) ||
                 act(self, EBSP_ACTION_RELEASE, 1, 0));
    if (e->kind != EBSP_EVENT_PUSH)
        return 0;
    self->pushes++;
    return -(act(self, EBSP_ACTION_ADD, e->worker, e->loss / e->gradient_norm) ||
             act(self, EBSP_ACTION_COMMIT, 0, 1) ||
             act(self, EBSP_ACTION_RELEASE, e->worker, 0));
}
static const struct ebsp_policy own_policy = {
    EBSP_POLICY_HEAD, .name = "own", .version = "1.0", .summary = "a user's",
    .needs = EBSP_CAN_LOCAL_STEPS | EBSP_CAN_STAY,
    .create = create, .destroy = free, .on_event = on_event};
EBSP_POLICY_EXPORT(own_policy);
EOF
    # CC may hold flags, too.
    # shellcheck disable=SC2086
    ${CC:-cc} -I"$EBSP_SRCDIR/include" -shared -fPIC -o own.so -DLATER="$1" own.c
}

# bats test_tags=extra
@test "the page has what the program answers today" {
    "$EBSP_SRCDIR/man/ways-to-run" "$EBSP" >page.pod
    diff "$EBSP_SRCDIR/man/ebsp-ways-to-run.7.pod" page.pod
}

@test "a user's plugin is refused for a program before that starts" {
    local case
    for case in 'a.batch = 7:chooses the size' 'a.steps = 2:adds up gradients' \
        'a.contribution = EBSP_PUSH_MODEL:asks for whole models'; do
        own_policy "${case%:*}"
        expect 7 run -r run -n 2 -p ./own.so -- touch started
        stderr_has "${case#*:}"
        expect 7 run --dry-run -n 2 -p ./own.so -- touch started
        stderr_has "${case#*:}"
    done
    expect 7 check -n 2 -p ./own.so -- touch started
    [ ! -e run ]
    [ ! -e started ]
}

@test "a plugin cannot go on from a model that only the program has" {
    own_policy 'a.contribution = self->orders[worker]++ ? EBSP_PUSH_LOCAL : EBSP_PUSH_DELTA,'\
' a.flags = EBSP_RELEASE_KEEP'
    expect 7 run -r run -n 2 -p ./own.so "$EBSP_BUILDDIR/tests/tools/client"
    stderr_has "after a delta and before a pull"
}

@test "a user's plugin is refused for parameter servers before they start" {
    own_policy 'a.contribution = EBSP_PUSH_LOCAL'
    expect 7 train j.json -r run -n 2 --servers 2 -p ./own.so
    stderr_has "use --servers 0"
    [ ! -e run ]
    expect 0 train j.json --dry-run -n 2 -p ./own.so
}

@test "a user's plugin passes where all its orders can be carried out" {
    own_policy 'a.batch = 7'
    expect 0 train j.json --dry-run -n 2 --servers 2 -p ./own.so
    own_policy 'a.steps = 2, a.contribution = EBSP_PUSH_DELTA'
    expect 0 run --dry-run -n 2 -p ./own.so -- true
}

@test "one worker is refused what a second one would bring about" {
    expect 7 run --dry-run -n 1 -p elasticbsp:balance=1 -- true
    stderr_has "chooses the size"
}

@test "steps that are counted in epochs are rehearsed, too" {
    expect 7 train j.json --dry-run -n 2 --servers 2 -p local:epochs=1,cycle=0.5
    stderr_has "use --servers 0"
}

@test "one decentralized worker is not refused for mixes that it never makes" {
    blobs_job j.json '.optimizer = {lr: 0.2, tracking: true}'
    expect 0 train j.json --dry-run -n 1 -p adpsgd
    expect 3 train j.json --dry-run -n 2 -p adpsgd
}
