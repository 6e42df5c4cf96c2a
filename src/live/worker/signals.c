/* SPDX-License-Identifier: Apache-2.0 */
#include "live/worker/signals.h"

#include "base/err.h"
#include "base/mem.h"
#include "net/wire/join.h"

#include <errno.h>
#include <signal.h>
#include <sys/time.h>
#include <unistd.h>

static volatile sig_atomic_t delayed; /* the first such signal; 0: none */
static volatile sig_atomic_t must_stay;
static volatile sig_atomic_t diverts, has_diverted;

static int
catch_signal(int signum, void (*handler)(int), struct err *err)
{
    struct sigaction act = {.sa_handler = handler, .sa_flags = SA_RESTART};

    sigemptyset(&act.sa_mask);
    return sigaction(signum, &act, NULL) == 0 ? 0 : err_errno(err, "sigaction");
}

bool
worker_must_stay(void)
{
    return must_stay;
}

void
worker_stay(void)
{
    must_stay = true;
}

void
worker_divert_signals(bool is_on)
{
    diverts = is_on;
}

bool
worker_has_diverted_signal(void)
{
    return has_diverted;
}

/* ---- delaying ------------------------------------------------------------ */

static void
on_stay(int signum)
{
    (void)signum;
    must_stay = true;
}

static bool
divert(int signum)
{
    if (!diverts || (signum != SIGTERM && signum != SIGINT))
        return false;
    has_diverted = must_stay = true;
    return true;
}

static void
on_ending_signal(int signum)
{
    const struct itimerval delay = {.it_value.tv_usec = JOIN_LINGER_MS * 1000L};

    if (divert(signum) || delayed)
        return;
    delayed = signum;
    (void)setitimer(ITIMER_REAL, &delay, NULL);
}

static void
on_alarm(int signum)
{
    if (divert(delayed) || must_stay)
        return;
    if (delayed)
        signum = delayed;
    (void)signal(signum, SIG_DFL);
    (void)raise(signum);
}

int
worker_delay_signals(struct err *err)
{
    static const int signals[] = {JOIN_STOPPING};

    if (catch_signal(JOIN_STAY, on_stay, err) != 0 ||
        catch_signal(SIGALRM, on_alarm, err) != 0)
        return -1;
    for (size_t i = 0; i < ARRAY_LEN(signals); i++)
        if (catch_signal(signals[i], on_ending_signal, err) != 0)
            return -1;
    return 0;
}

/* ---- under a scheduler --------------------------------------------------- */

static void
report_signal(int signum)
{
    char line[] = "\n" JOIN_SIGNAL "00\n";
    int before = errno;

    must_stay = true;
    line[sizeof line - 4] = (char)('0' + signum / 10);
    line[sizeof line - 3] = (char)('0' + signum % 10);
    (void)!write(STDOUT_FILENO, line, sizeof line - 1);
    errno = before;
}

int
worker_pass_signals_on(struct err *err)
{
    static const int signals[] = {SIGTERM, SIGINT, SIGUSR1, SIGUSR2};

    for (size_t i = 0; i < ARRAY_LEN(signals); i++)
        if (catch_signal(signals[i], report_signal, err) != 0)
            return -1;
    return 0;
}
