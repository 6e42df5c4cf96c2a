#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Who may include whom, and the one door to each library.
# shellcheck source=tests/lint/lint.bash
. "$(dirname "${BASH_SOURCE[0]}")/lint.bash"

# Module, then the modules it may include besides itself: never upward, never
# sideways, and downward only where it is written here.  `ebsp` is the policy
# ABI, `plugins` the pure libraries below plugins/ (zipline, auto/plan.h).
# A name with a slash is one header: a job reads the numbers of an emulated link, which have
# no socket.  A parameter server is started as a worker.  An experiment is a
# matrix of runs, some of them simulated: so sim lies below it, not beside it.
# main undoes first what OpenMP did before it began.
modules='
base
wire        base ebsp
client      ebsp
nn          base
codec       base
io          base wire
table       base
image       base
text        base
data        base nn image table text
policy      base ebsp
speed       base table plugins
job         base nn codec data text policy speed io/link.h table/foreign.h wire/frame.h ebsp
rundir      base data job
store       base wire nn job/liars/aggregate.h
checkpoint  base nn policy job rundir store wire/frame.h
ledger      base wire nn codec data policy job checkpoint store ebsp
step        base wire nn codec data job
invite      base wire io/auth.h
sum         base wire io nn codec job store
coordinator base wire io invite nn codec data policy job step sum ledger checkpoint rundir speed store ebsp
paramserver base wire io nn codec job store sum ebsp
worker      base wire io nn codec data job step sum speed client/packet.h launch/guard.h launch/proc.h paramserver/param_server.h
launch      base wire io invite/invitation.h
join        base wire io job invite launch
sim         base nn codec data policy job step ledger checkpoint rundir speed store ebsp wire
experiment  base nn data policy job rundir speed launch check sim io/link.h ebsp plugins
chaos       base io data job rundir launch
report      base job rundir
metrics     base io job rundir
cluster     base job launch wire/frame.h
fetch       base data
predict     base nn data image table text job
export      base nn data image table text job predict/model_signature.h
check       base wire io nn data policy job launch cluster
run         base wire io invite nn data policy job ledger/init_from.h ledger/teacher_source.h checkpoint rundir store coordinator launch sim metrics cluster check
cmd         base wire io invite join nn codec image table text data policy job ledger checkpoint rundir speed store coordinator worker launch sim experiment chaos report metrics cluster check run fetch predict export ebsp plugins
main        base cmd nn/cpu/omp_places.h
'

# Header of a library, then the only places that may include it.
doors='
jansson[.]h                      src/base/json[.]h
(oneapi/dnnl/)?dnnl[a-z_]*[.]h   src/nn/cpu/dnn[_.]
uv(/.*)?[.]h                     src/io/
openssl/.*                       src/(io/|fetch/sha256[.]c)
curl/.*                          src/fetch/libcurl[.]h
(archive|archive_entry|zlib)[.]h src/data/
(jpeglib|jerror)[.]h             src/image/jpeg[.]c
png[.]h                          src/image/png[.]c
webp/.*                          src/image/webp[.]c
(xxhash|xxh_x86dispatch)[.]h     src/wire/
uni(norm|str)[.]h                src/base/compose[.]c
pcre2[.]h                        src/text/pattern[.]c
dlfcn[.]h                        src/(policy/|fetch/libcurl[.]c)
microhttpd[.]h                   src/metrics/http[.]c
n?curses[.]h                     src/cmd/top/screen[.]c
argp[.]h                         src/(cmd/|main[.]c)
'

# includes FILE...: "file line target" of each #include, <> or "" kept.
includes() {
    (($# == 0)) || awk '
        /^[ \t]*#[ \t]*include/ {
            sub(/^[ \t]*#[ \t]*include[ \t]*/, "")
            match($0, /^(<[^>]*>|"[^"]*")/)
            print FILENAME, FNR, substr($0, RSTART, RLENGTH)
        }' "$@"
}

mapfile -t sources < <(files 'src/*.[ch]' 'include/*.h' 'plugins/*.[ch]')
all=$(includes "${sources[@]}")

# Quoted includes of src/: written from src/, and allowed by the table.
verdict "src includes downward only" "$(awk -v modules="$modules" '
    BEGIN {
        n = split(modules, line, "\n")
        for (i = 1; i <= n; i++) {
            m = split(line[i], word, " ")
            for (j = 1; j <= m; j++)
                may[word[1], word[j]] = known[word[j]] = 1
        }
    }
    $1 ~ /^src\// && $3 ~ /^"/ {
        split($1, part, "/")
        from = part[2] ~ /\.[ch]$/ ? "main" : part[2]
        target = substr($3, 2, length($3) - 2)
        where = $1 ":" $2 ": "
        slash = index(target, "/")
        to = substr(target, 1, slash - 1)
        if (target == "config.h")
            next
        if (!(to in known) && slash &&
            !system("test -f \"plugins/" target "\""))
            to = "plugins"
        if (!(from in known))
            print where "module " from " is not in the table of layers.sh"
        else if (!slash || target ~ /\.\./)
            print where "\"" target "\" is not written from src/"
        else if (!(to in known))
            print where "no module " to
        else if (!((from, to) in may) && !((from, target) in may))
            print where from " must not include " to "/"
    }' <<<"$all")"

# A plugin sees the ABI and files below plugins/, nothing of the program.
verdict "plugins include nothing of src" "$(awk '
    $1 ~ /^plugins\// && $3 ~ /^"/ {
        target = substr($3, 2, length($3) - 2)
        if (target ~ /^ebsp\//)
            next
        folder = $1
        sub(/[^\/]*$/, "", folder)
        if (system("test -f \"" folder target "\"") &&
            system("test -f \"plugins/" target "\""))
            print $1 ":" $2 ": " $3 " is not below plugins/"
    }' <<<"$all")"

# Only the folder of an engine or of a placement knows its state and functions;
# the other files of the coordinator go through the two tables.
mapfile -t common < <(files 'src/coordinator/*.c' |
    matches -vE '^src/coordinator/(network|program|lockstep|ddp|central|servers|peers|stages|shared|models)/')
verdict "the coordinator's common files know no engine and no placement" "$(
    matches -nHE -e '(co|w|coordinator|\])(->|[.])(program|lockstep|peering|servers|stages)\b' \
        -e '\b(network|program|lockstep|ddp|central|servers|param_servers|peering)_\w+\(' \
        -e '\b(job_is_program|store_is_remote|has_replica)\b' \
        /dev/null "${common[@]}")"

verdict "the ABI header needs only the C library" "$(awk '
    $1 ~ /^include\// && $3 !~ /^<std[a-z]*[.]h>$/ {
        print $1 ":" $2 ": " $3
    }' <<<"$all")"

while read -r header place; do
    [ -n "$header" ] || continue
    verdict "only $place includes $header" "$(awk -v h="^[<\"]${header}[>\"]$" \
        -v p="^$place" '$3 ~ h && $1 !~ p { print $1 ":" $2 ": " $3 }' \
        <<<"$all")"
done <<<"$doors"

done_linting
