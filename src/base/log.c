/* SPDX-License-Identifier: Apache-2.0 */
#include "base/log.h"

#include "base/clock.h"
#include "base/str.h"

#include <stdarg.h>
#include <string.h>

void
log_line(struct log *log, enum log_level level, const char *subsystem,
         const char *fmt, ...)
{
    static const char *const names[] = {"error", "warning", "note", "info",
                                        "debug"};
    char said[1024], text[2 * sizeof said];
    double s;
    va_list ap;

    if (!log)
        return;
    va_start(ap, fmt);
    vsnprintf(said, sizeof said, fmt, ap);
    va_end(ap);
    str_escape_lines(text, sizeof text, said);
    s = (double)(clock_now_ns() - log->start_ns) / (double)NS_PER_S;
    if (log->file && level <= log->file_level) {
        fprintf(log->file, "%11.6f %s %s %s: %s\n", s, log->role, names[level],
                subsystem, text);
        fflush(log->file);
    }
    if (log->console && level <= log->console_level) {
        if (log->before_console)
            log->before_console(log->before_ctx);
        if (level <= LOG_NOTE)
            fprintf(log->console, "ebsp: %s: %s\n", names[level], text);
        else
            fprintf(log->console, "%9.3f %s %s: %s\n", s, log->role, subsystem,
                    text);
        fflush(log->console);
    }
}
