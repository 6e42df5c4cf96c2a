#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Who may include whom, and the one door to each library.
# shellcheck source=tests/lint/lint.bash
. "$(dirname "${BASH_SOURCE[0]}")/lint.bash"

# The wings are the folders of src/, from the lowest to the highest.
wings='base client nn data net core hosts study apply live cmd'

# Module, then the modules it may include besides itself: never upward, never
# sideways, and downward only where it is written here.  A module is a wing or a
# folder in one, and is known by its last name.  `ebsp` is the policy
# ABI, `plugins` the pure libraries below plugins/ (zipline, auto/plan.h).
# A name with a slash is one header: a job reads the numbers of an emulated link, which have
# no socket.  A parameter server is started as a worker.  An experiment is a
# matrix of runs, some of them simulated: so sim lies below it, not beside it.
modules='
base
client           ebsp
nn               base
data/table       base
data/image       base
data/text        base
data/sets        base nn image table text
data/fetch       base nn/tensors_list.h sets
net/wire         base ebsp
net/codec        base
net/io           base wire
core/policy      base ebsp
core/speed       base table plugins
core/job         base nn codec sets text policy speed io/link.h table/foreign.h wire/frame.h ebsp
core/rundir      base sets policy/host.h job wire/msg_windows.h plugins
core/store       base wire nn job/liars/aggregate.h
core/checkpoint  base nn policy job rundir store wire/frame.h codec/precision.h io/blob/blob.h
core/sum         base wire io nn codec job store
core/ledger      base wire nn codec sets text policy job checkpoint store ebsp
core/step        base wire nn codec sets job
hosts/invite     base wire io/auth.h
hosts/launch     base wire io invite/invitation.h job/program_env.h
hosts/join       base wire io job invite launch
hosts/cluster    base job launch wire/frame.h
hosts/check      base wire io invite nn sets policy job launch cluster
study/sim        base nn codec sets policy job step ledger checkpoint rundir speed store ebsp wire
study/experiment base nn sets policy job rundir speed launch check sim io/link.h ebsp plugins
study/chaos      base io sets job rundir launch
study/report     base job rundir
apply/predict    base nn sets image table text job
apply/export     base nn sets image table text job predict/model_signature.h
live/coordinator base wire io invite nn codec sets policy job step sum ledger checkpoint rundir speed store ebsp launch/proc.h
live/paramserver base wire io nn codec job store sum ebsp
live/worker      base wire io nn codec sets table/charset.h job step sum speed checkpoint/program_state.h checkpoint/rescue.h client/packet.h launch/activity.h launch/guard.h launch/proc.h launch/route.h launch/send/bundle.h launch/session/session.h paramserver/param_server.h
live/metrics     base io job rundir
live/run         base wire io invite nn sets policy job ledger/init_from.h ledger/teacher_source.h checkpoint rundir store coordinator launch sim metrics cluster check
cmd              base wire io invite join nn codec image table text sets policy job ledger checkpoint rundir speed store coordinator worker launch sim experiment chaos report metrics cluster check run fetch predict export ebsp plugins
'

# Header of a library, then the only places that may include it.
doors='
jansson[.]h                      src/base/json[.]h
(oneapi/dnnl/)?dnnl[a-z_]*[.]h   src/nn/cpu/dnn[_.]
uv(/.*)?[.]h                     src/net/io/
openssl/.*                       src/(net/io/|data/(fetch/sha256|text/pipeline/precompiled)[.]c)
curl/.*                          src/data/fetch/libcurl[.]h
(archive|archive_entry)[.]h      src/data/sets/
zlib[.]h                         src/(data/sets/|core/rundir/events_block[.]c)
(jpeglib|jerror)[.]h             src/data/image/jpeg[.]c
png[.]h                          src/data/image/png[.]c
webp/.*                          src/data/image/webp[.]c
(xxhash|xxh_x86dispatch)[.]h     src/net/wire/
uni(case|ctype|norm|str)[.]h     src/(base/(compose|str_show|text)|data/table/caseless|data/text/(pipeline/(normalizers|pattern|split)|utf8))[.]c
pcre2[.]h                        src/data/text/pipeline/pattern[.]c
uchardet[.]h                     src/data/table/charset[.]c
dlfcn[.]h                        src/(core/policy/|data/fetch/libcurl[.]c)
microhttpd[.]h                   src/live/metrics/http[.]c
n?curses[.]h                     src/cmd/top/screen[.]c
argp[.]h                         src/cmd/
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

verdict "every folder of src is a wing" "$(files 'src/*' | cut -d / -f 2 | uniq |
    matches -vxE "${wings// /|}" | sed 's|.*|src/& is no wing of layers.sh|')"

# Quoted includes of src/: written from src/, and allowed by both tables.
verdict "src includes downward only" "$(awk -v wings="$wings" -v modules="$modules" '
    # Returns the module of a path below src/, or "".  Sets `wing`, and `short`
    # to the path from the module on.
    function module_of(path,    part) {
        split(path, part, "/")
        wing = part[1]
        short = wing in known ? path : substr(path, length(wing) + 2)
        return wing in known ? wing : (wing "/" part[2]) in known ? part[2] : ""
    }
    BEGIN {
        for (i = split(wings, word, " "); i > 0; i--)
            height[word[i]] = i
        known["ebsp"] = 1
        for (i = split(modules, line, "\n"); i > 0; i--) {
            if (!(m = split(line[i], word, " ")))
                continue
            known[word[1]] = 1
            sub(/.*\//, "", word[1])
            for (j = 1; j <= m; j++)
                may[word[1], word[j]] = 1
        }
    }
    $1 ~ /^src\// && $3 ~ /^"/ && $3 != "\"config.h\"" {
        from = module_of(substr($1, 5))
        own = height[wing]
        target = substr($3, 2, length($3) - 2)
        to = module_of(target)
        where = $1 ":" $2 ": "
        if (!to && !system("test -f \"plugins/" target "\""))
            to = "plugins"
        if (!from)
            print where "its module is not in the table of layers.sh"
        else if (target !~ /\// || target ~ /\.\./)
            print where $3 " is not written from src/"
        else if (!to)
            print where $3 " is in no module"
        else if (height[wing] > own)
            print where "the wing " wing " lies higher"
        else if (!((from, to) in may) && !((from, short) in may))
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
mapfile -t common < <(files 'src/live/coordinator/*.c' |
    matches -vE '^src/live/coordinator/(network|program|lockstep|routes|ddp|central|servers|peers|stages|shared|models)/')
verdict "the coordinator's common files know no engine and no placement" "$(
    matches -nHE -e '(co|w|coordinator|\])(->|[.])(program|lockstep|peering|servers|stages)\b' \
        -e '\b(network|program|lockstep|ddp|central|servers|param_servers|peering)_\w+\(' \
        -e '\b(job_is_program|store_is_remote|has_replica)\b' \
        /dev/null "${common[@]}")"

engines='program|lockstep|routes|ddp|servers|peers|stages|models'
verdict "the coordinator's common headers include no engine and no placement" "$(
    files 'src/live/coordinator/*.h' |
        matches -vE "^src/live/coordinator/($engines)/" |
        while read -r header; do includes "$header"; done |
        matches -E " \"live/coordinator/($engines)/")"

mapfile -t others < <(files 'src/live/coordinator/*.[ch]' | matches -v '/slot_state[.]c$')
state='(\b[vw]->|slot->|slot\[[^]]*\][.])state'
verdict "only slot_set_state changes a rank's state, and states have no order" "$(
    matches -nHE -e "$state *([-+|&^]?=([^=]|\$)|[<>]|[+][+]|--)" \
        -e '(->|[.])state *= *SLOT_' -e '[<>]=? *SLOT_|\bSLOT_\w+ *[<>]' \
        /dev/null "${others[@]}")"

mapfile -t others < <(files 'src/live/coordinator/*.[ch]' |
    matches -vE '/(member_state|results)[.]c$') # the second one keeps the state
verdict "only member_set_state changes a member's state, and states have no order" "$(
    matches -nHE -e '(->|[.])membership *([-+|&^]?=([^=]|$)|[<>]|[+][+]|--)' \
        /dev/null "${others[@]}")"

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
