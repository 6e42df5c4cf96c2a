/* SPDX-License-Identifier: Apache-2.0 */
#include "nn/pytorch/process.h"

#include "base/err.h"
#include "base/fs.h"
#include "base/mem.h"
#include "base/os/installed.h"
#include "base/os/subprocess.h"
#include "base/str.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define SCRIPT    "ebsp/_site/ebsp_engine"
#define NO_PYTHON 127 /* an exit status, as in a shell */
#define N_FDS     (1 + PYTORCH_REGIONS)

/* The child has a process group of its own, so that a Ctrl-C leaves it the time
 * to finish its step. */
[[noreturn]] static void
exec_python(const char *const *argv, const int fd[N_FDS])
{
    (void)setpgid(0, 0);
    for (size_t i = 0; i < N_FDS; i++)
        (void)fcntl(fd[i], F_SETFD, 0);
    /* cppcheck-suppress leakNoVarFunctionCall ; this process ends */
    subprocess_exec(argv[0], argv, open("/dev/null", O_RDONLY | O_CLOEXEC),
                    STDERR_FILENO, -1);
    _exit(NO_PYTHON);
}

static int
spawn(struct pytorch_process *p, const char *python, const char *script,
      struct err *err)
{
    const char *argv[2 + N_FDS + 1] = {python, script};
    char number[N_FDS][16];
    int pair[2], fd[N_FDS], r = 0;
    pid_t pid;

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
        return err_errno(err, "socketpair");
    for (size_t i = 0; i < N_FDS; i++) {
        fd[i] = i == 0 ? pair[1] : p->region[i - 1].fd;
        (void)str_printf(number[i], sizeof number[i], "%d", fd[i]);
        argv[2 + i] = number[i];
    }
    pid = subprocess_fork(SIGKILL);
    if (pid == 0)
        exec_python(argv, fd);
    if (pid > 0) {
        p->pid = pid;
        p->socket = pair[0];
    } else {
        r = err_errno(err, "fork");
        close(pair[0]);
    }
    close(pair[1]);
    return r;
}

int
pytorch_process_start(struct pytorch_process *p, const char *python,
                      size_t vector_bytes, struct err *err)
{
    char *script = NULL, *path = fs_home(python ? python : "python3");
    int r = path ? installed_find(INSTALLED_PYTHON, SCRIPT, &script, err)
                 : err_nomem(err);

    if (r == 0 && !script)
        r = err_set(err, ERR_CONFIG,
                    "this ebsp is installed without its Python package");
    for (size_t i = 0; r == 0 && i < PYTORCH_REGIONS; i++)
        r = shm_new(&p->region[i], "ebsp-pytorch",
                    i <= PYTORCH_GRADS ? vector_bytes : 1, SHM_PEERS_WRITE,
                    err);
    if (r == 0)
        r = spawn(p, path, script, err);
    mem_free(script);
    mem_free(path);
    return r;
}

/* Returns the status of the process. */
static int
reap(struct pytorch_process *p)
{
    int status = subprocess_wait(p->pid);

    close(p->socket);
    p->pid = 0;
    return status;
}

void
pytorch_process_end(struct pytorch_process *p)
{
    if (p->pid > 0) {
        (void)kill(p->pid, SIGKILL);
        (void)reap(p);
    }
    for (size_t i = 0; i < PYTORCH_REGIONS; i++)
        shm_release(&p->region[i]);
}

char *
pytorch_process_reserve(struct pytorch_process *p, enum pytorch_region r,
                        size_t n_bytes, struct err *err)
{
    struct shm *m = &p->region[r];

    return n_bytes <= m->n_bytes || shm_renew(m, shm_stride(n_bytes), err) == 0
               ? m->base
               : NULL;
}

void
pytorch_process_send(const struct pytorch_process *p,
                     struct pytorch_packet packet)
{
    while (p->pid > 0 &&
           send(p->socket, &packet, sizeof packet, MSG_NOSIGNAL) < 0 &&
           errno == EINTR)
        continue;
}

static int
explain_end(int status, struct err *err)
{
    if (WIFEXITED(status) && WEXITSTATUS(status) == NO_PYTHON)
        return err_set(
            err, ERR_CONFIG,
            "no Python was found: activate an environment with "
            "PyTorch, or for another host name its interpreter by python=");
    if (WIFSIGNALED(status))
        return err_set(err, ERR_SYS, "Python was killed by signal %d",
                       WTERMSIG(status));
    return err_set(err, ERR_SYS, "Python has ended with status %d",
                   WEXITSTATUS(status));
}

/* A process that has ended with unread packets makes one recv fail before its
 * last words. */
int
pytorch_process_receive(struct pytorch_process *p,
                        struct pytorch_packet *packet, struct err *err)
{
    struct {
        struct pytorch_packet head;
        char text[sizeof err->text];
    } in = {0};
    ssize_t n;

    if (p->pid == 0)
        return err_set(err, ERR_SYS, "Python has ended");
    do
        n = recv(p->socket, &in, sizeof in - 1, 0);
    while (n < 0 && (errno == EINTR || errno == ECONNRESET));
    if (n < (ssize_t)sizeof in.head)
        return explain_end(reap(p), err);
    if (in.head.kind == PYTORCH_FAILED)
        return err_set(err, in.head.detail ? ERR_CONFIG : ERR_SYS, "%s",
                       in.text);
    *packet = in.head;
    return 0;
}
