#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Completion of command lines: the answers of the program, and real shells that
# ask it.
load ebsp

setup() {
    ebsp_setup
    mkdir bin
    ln -s "$EBSP" bin/ebsp
    export PATH=$PWD/bin:$PATH
    a_run "my run"
    a_run runs/first
    touch my.json
}

# a_run FOLDER: what makes it one.
a_run() {
    mkdir -p "$1"
    touch "$1/job.json" "$1/events.jsonl"
}

# answer WORD...: behind "ebsp", the last one at the cursor.
answer() { "$EBSP" complete words ebsp "$@" || fail_later "complete $*: status $?"; }
# offers WORD...: only the words, in one line.
offers() { answer "$@" | sed -n '5,$s/\t.*//p' | paste -sd ' '; }

# --- the program -------------------------------------------------------------

subcommands() { "$EBSP" help | sed -n 's/^  \([a-z][a-z-]*\) .*/\1/p'; }

# help_options WORD...: those that ebsp WORD... --help shows, sorted.
help_options() {
    "$EBSP" "$@" --help | perl -ne 'next unless /^ {2,6}(-.*?)(  |$)/;
        $_ = $1; print "$1$2\n" while /(?<![\w-])(--?[A-Za-z?][\w-]*)(=?)/g' |
        sort -u
}

@test "every subcommand is offered" {
    [ "$(offers '')" = "$(subcommands | paste -sd ' ')" ]
    [ "$(offers help '')" = "$(offers '')" ]
}

# bats test_tags=extra
@test "every option that --help shows is offered" {
    local sub
    for sub in $(subcommands | grep -vx help) "bench sync"; do
        echo "ebsp $sub: --help (<), offered (>)"
        # shellcheck disable=SC2086 # two words
        diff <({
            help_options $sub
            [ "$sub" != chaos ] || help_options train # which it hands on
        } | sort -u) <(offers $sub - | tr ' ' '\n' | sort)
    done
}

# accepted WORD...: the values that ebsp lists when it refuses this command line.
accepted() {
    "$EBSP" "$@" 2>&1 | sed -nE 's/.*(some of |columns: )([a-z, ]+)(, got.*|\))$/\2/p' |
        tr , ' ' | xargs -n 1
}

@test "a kind of value has its own" {
    local policies
    policies=$("$EBSP" policy list | awk '/^s/ { print $1 }' | xargs)
    [ "$(offers train -p ss)" = ssp ]
    [ "$(offers train -p ssp:)" = staleness= ]
    [ "$(offers bench lenet5-mnist -p bsp,ssp:staleness=3,s)" = "staleness= $policies" ]
    [ "$(offers train -p elasticbsp:lookahead=3,objective=w)" = waste ]
    [ "$(offers train lenet5-)" = "lenet5-digits lenet5-mnist" ]
    [ "$(offers bench x --scenario=equal,node)" = node-lost ]
    [ "$(ebsp complete words ebsp bench -p bsp -- python3 '' | head -n 1)" = '*' ]
    [ "$(offers train --tls=)" = "auto always" ]
    [ "$(offers chaos --actions kill,)" = "$(accepted chaos --actions none | xargs)" ]
    [ "$(offers zipline -a n)" = naive ]
    [ "$(offers top --sort st)" = "$(accepted top --sort none | grep ^st | xargs)" ]
    [[ $(offers chaos --actions kill,) == "kill "* && $(offers top --sort st) == "state "* ]]
}

@test "keys of --set, and their values" {
    [ "$(offers train x --set opt)" = optimizer. ]
    [ "$(offers train x --set=optimizer.n)" = "nesterov= normalize=" ]
    [ "$(offers train x --set faults.on_worker_loss=d)" = drop ]
    [ "$(offers train x --set compress=b)" = bf16 ]
    [ "$(offers train x --set policy=ssp:s)" = staleness= ]
}

@test "runs are folders with a run in them, here and in runs/" {
    mkdir other
    touch "my run/summary.json"
    answer top '' >said
    diff said - <<'END'
.



my run	run that has ended
runs/first	run
END
    mkdir deep
    mv runs deep
    [ "$(offers top deep/runs/)" = first ]
    # Nothing fits: the shell shows folders.
    [ "$(answer top deep/ | head -n 1)" = / ]
}

@test "arguments have their places" {
    [ "$(offers policy c)" = check ]
    [ "$(offers policy check as)" = asp ]
    [ -z "$(offers policy new as)" ]
    [ "$(offers ctl "my run" a)" = add-worker ]
    [ -z "$(offers ctl "my run" stop a)" ]
    [ "$(offers report runs/first my)" = "my run" ]
    [ "$(offers train -- lenet5-d)" = lenet5-digits ]
    [ "$(offers chaos lenet5-digits -- --ep)" = --epochs= ]
    [ -z "$(offers train lenet5-digits lenet5-)" ]
}

# line LINE TEXT: what stays of the word, what is completed, and what bash leaves
# as it is, which replaces TEXT at the end of LINE.
line() { "$EBSP" complete line "$1" "$2" | sed -n '2,4p' | paste -sd '|'; }

@test "a line of bash is taken apart as bash does it" {
    [ "$(line 'ebsp train -p ssp:st' st)" = 'ssp:|st|ssp:' ]
    [ "$(line 'ebsp train --policy=' '')" = '--policy=||--policy=' ]
    [ "$(line 'ebsp top --sort="ra' ra)" = '--sort=|ra|--sort=' ]
    [ "$(line 'ebsp  train x\ y  a\ "b c' 'a\ "b c')" = '|a b c|' ]
    [ "$(line 'ebsp top "a\"b\c' 'a\"b\c')" = '|a"b\c|' ]
    [ "$(line "ebsp top 'it\\" "it\\")" = '|it\|' ]
    [ "$(line 'ebsp top ' '')" = '||' ]
}

@test "a name that would change the terminal is not offered" {
    a_run $'evil\e[31m'
    a_run $'two\nlines'
    [ "$(offers top '')" = "my run runs/first" ]
}

@test "a senseless command line gets an empty answer and no error" {
    local -a words
    while read -ra words; do
        expect 0 complete "${words[@]}"
        [ -z "$stderr" ]
        [ "$(tail -n +5 <<<"$output")" = "" ]
    done <<'END'

words
words ebsp
nonsense ebsp tr
line
line ebsp tr ap
words ebsp no-such x
words ebsp train --no-such=x
words ebsp train -p no-such:x
words ebsp train -p ./no-such.so:x
words ebsp train -p ssp:no=
words ebsp train --set no.such=
words ebsp top /no/such/folder/x
END
}

# --- shells ------------------------------------------------------------------

# What is typed, "^" is the tabulator, and what the line becomes.
write_keys() {
    cat >keys <<'END'
ebsp simu^>ebsp simulate
ebsp train --pol^elas^>ebsp train --policy=elasticbsp
ebsp train -p ssp:st^>ebsp train -p ssp:staleness=
ebsp train --policy=ssp:st^>ebsp train --policy=ssp:staleness=
ebsp bench x -p bsp,ela^>ebsp bench x -p bsp,elasticbsp
ebsp train lenet5-d^>ebsp train lenet5-digits
ebsp train my.j^>ebsp train my.json
ebsp train --run-dir=ru^>ebsp train --run-dir=runs
ebsp train x --set optimizer.nest^t^>ebsp train x --set optimizer.nesterov=true
ebsp top my^>ebsp top my\ run
ebsp train --resume=my\ r^>ebsp train --resume=my\ run
ebsp top "my^>ebsp top "my run"
ebsp top ~/my^>ebsp top ~/my\ run
ebsp no-such x^>ebsp no-such x
END
}

# completes SHELL: it does, but for the space or slash at the end of a line.
# Ctrl-X d has the shell write its line to the file "lines", and empty it.
completes() {
    write_keys
    sed 's/^[^>]*>//' keys >want
    sed 's/>.*//; s/\^/\t/g; s/$/\x18d/' keys | tr -d '\n' >typed
    printf 'exit\r' >>typed
    TERM=dumb timeout 120 script -qec "$1" /dev/null <typed >screen 2>&1 3>&- 4>&-
    cat -v screen
    diff <(sed 's|[ /]*$||' lines) want
}

@test "bash, with what its package loads" {
    local package=/usr/share/bash-completion/bash_completion
    requires command -v script
    requires test -e "$package"
    mkdir -p share/bash-completion
    ln -s "$EBSP_SRCDIR/completions/bash" share/bash-completion/completions
    export XDG_DATA_DIRS=$PWD/share:/usr/share
    cat >rc <<END
. $package
write() { printf '%s\n' "\$READLINE_LINE" >>lines; READLINE_LINE=; }
bind -x '"\C-xd": write'
END
    completes "bash --noprofile --rcfile rc -i"
}

# bats test_tags=extra
@test "zsh" {
    requires command -v script
    requires command -v zsh
    cat >.zshrc <<END
fpath+=($EBSP_SRCDIR/completions/zsh)
autoload -Uz compinit && compinit -u -D
write() { print -r -- \$BUFFER >>lines; BUFFER= }
zle -N write
bindkey -e '^Xd' write
END
    ZDOTDIR=$PWD completes "zsh -d -i"
}

@test "fish, with descriptions" {
    requires command -v script
    requires command -v fish
    # Without this folder fish makes it from all manual pages, in the background
    # and still when its test has ended.
    mkdir -p share/fish .config/fish .local/share/fish/generated_completions
    ln -s "$EBSP_SRCDIR/completions/fish" share/fish/vendor_completions.d
    export XDG_DATA_DIRS=$PWD/share:/usr/share
    [ "$(fish -c "complete -C 'ebsp tr'" | head -n 1)" = \
        $'trace\twrite the timeline of a run for Perfetto' ]
    cat >.config/fish/config.fish <<'END'
function write; commandline >>lines; commandline ""; end
bind \cxd write
END
    completes "fish -i"
}
