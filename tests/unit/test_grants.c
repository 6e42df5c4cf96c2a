/* SPDX-License-Identifier: Apache-2.0 */
/* ebsp_tell_passes and ebsp_take_grant, with this test as their agent. */
#include "client/client_impl.h"
#include "tap.h"

#include <sys/socket.h>
#include <unistd.h>

static struct ebsp_run run = {.start.lockstep = 1};
static struct ebsp_grant got = {.struct_size = sizeof got};
static struct ebsp_pass pass[PACKET_MAX_PASSES + 1];
static int agent_fd;

static int32_t
tell(uint64_t n, uint32_t flags)
{
    const struct ebsp_passes p = {.struct_size = sizeof p,
                                  .pass_stride = sizeof *pass,
                                  .pass = pass,
                                  .n_passes = n,
                                  .batches = EBSP_MAX_PLANNED,
                                  .flags = flags};

    return ebsp_tell_passes(&run, &p);
}

static int32_t
take(void)
{
    return ebsp_take_grant(&run, &got, 0);
}

static void
grant(uint64_t serial, uint32_t batch, uint32_t flags)
{
    const struct packet_grant p = {.head = {PACKET_GRANT, sizeof p},
                                   .serial = serial,
                                   .flags = flags,
                                   .batch = batch,
                                   .most_size = batch};

    (void)packet_send(agent_fd, &p.head, NULL, 0, NULL, 0);
}

static int
count_packets(void)
{
    static char packet[PACKET_MAX_BYTES];
    int n = 0;

    while (packet_receive(agent_fd, packet, NULL) > 0)
        n++;
    return n;
}

static void
test_first_window(void)
{
    ok(take() == EBSP_END && got.most_size == UINT64_MAX,
       "no window, no limit");
    is_int(tell(1, 0), EBSP_FAILED, "a pass needs a state");
    for (uint32_t i = 0; i <= PACKET_MAX_PASSES; i++)
        pass[i] = (struct ebsp_pass){.batch = i, .state = EBSP_PASS_OFFERED};
    ok(tell(PACKET_MAX_PASSES + 1, 0) == EBSP_OK && count_packets() == 2,
       "many passes take several packets");
    grant(1, 7, EBSP_GRANT_FORCED);
    ok(take() == EBSP_OK && got.batch == 7 && got.flags == EBSP_GRANT_FORCED,
       "a grant");
    ok(take() == EBSP_AGAIN && got.flags == 0, "it is taken once");
    grant(1, PACKET_ADVICE, EBSP_GRANT_LAST);
    ok(take() == EBSP_AGAIN && got.flags == EBSP_GRANT_LAST, "only a flag");
    client_interrupt_window(&run, EBSP_COLLECT_PLAIN);
    ok(take() == EBSP_AGAIN && count_packets() == 1,
       "after a call the run hears that the member is back");
}

static void
test_later_windows(void)
{
    grant(1, 8, EBSP_GRANT_LAST);
    client_interrupt_window(&run, EBSP_COLLECT_STEP);
    (void)tell(0, 0);
    ok(take() == EBSP_AGAIN && got.flags == 0 && got.most_size == 8,
       "only the advice of a stale grant reaches a further window");
    grant(1, PACKET_CLOSED, 0);
    is_int(take(), EBSP_AGAIN, "a stale end does not");
    grant(2, 9, 0);
    (void)tell(0, EBSP_PASSES_DONE);
    is_int(take(), EBSP_END, "a member that is done takes nothing");
    close(agent_fd);
    is_int(take(), EBSP_LOST, "the agent has ended");
}

int
main(void)
{
    int pair[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair) != 0)
        return 1;
    run.pid = getpid();
    run.fd = run.deal_fd = pair[0];
    agent_fd = pair[1];
    test_first_window();
    test_later_windows();
    return done();
}
