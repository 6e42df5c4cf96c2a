#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=plain
# What quickstart says and runs, with stand-ins for the system's programs.
# shellcheck disable=SC2016 # the stand-ins expand their variables
load ebsp

setup() {
    ebsp_setup
    unset CC
    mkdir -p bin tree/{tests,packaging}
    # The file "os-release" selects the system.
    echo ID=debian >os-release
    sed "s|/etc/os-release|$PWD/os-release|" "$EBSP_SRCDIR/quickstart" \
        >tree/quickstart
    chmod +x tree/quickstart
    sed "s|/etc/os-release|$PWD/os-release|" "$EBSP_SRCDIR/tests/legs.bash" \
        >tree/tests/legs.bash
    cp "$EBSP_SRCDIR/tests/skips" tree/tests
    # Every package is installed but those in the file "absent".
    : >absent
    tool dpkg-query 'sed -n "s/^\([a-z+0-9-]\{2,\}\) .*/\1 installed/p" \
        "$EBSP_SRCDIR/quickstart" | grep -vxFf <(sed "s/$/ installed/" absent)'
    tool apt-get 'echo "apt-get $*" >>ran'
    tool id 'echo 0'
    tool compiler 'echo gcc'
    ln -s "$PWD/bin/compiler" tree/packaging
    export PATH=$PWD/bin:$PATH
}

# tool NAME SCRIPT: a program of this name comes first in PATH.  It runs in
# the test's folder.
tool() {
    printf '#!/usr/bin/env bash\ncd %q\n%s\n' "$PWD" "$2" >"bin/$1"
    chmod +x "bin/$1"
}

@test "deps runs nothing when nothing is missing" {
    run tree/quickstart deps check
    [ "$status" -eq 0 ]
    [ -z "$output" ]
    [ ! -e ran ]
}

@test "deps prints what it installs and why" {
    printf '%s\n' libdnnl-dev make bats >absent
    run tree/quickstart deps
    [ "$status" -eq 0 ]
    [[ $output == *"libdnnl-dev "*"tensor math"* ]]
    [[ $output != *bats* ]]
    diff ran - <<'END'
apt-get update -q
apt-get install -q -y --no-install-recommends make libdnnl-dev
END
}

@test "deps downloads GCC 16 if the system has none and CC names no compiler" {
    echo python3-venv >absent
    tool compiler '[ "$1" = --download ] && echo downloaded >>ran'
    CC=clang-22 tree/quickstart deps
    [ ! -e ran ]
    run -0 tree/quickstart lacks
    [[ $output == *"gcc-16 "*"./quickstart deps"* ]]
    tree/quickstart deps
    [[ $(tail -n 2 ran) == *$'recommends python3-venv\ndownloaded' ]]
    tool compiler 'exit 1'
    run -1 tree/quickstart deps
    [[ ${lines[-1]} == *"install GCC 16 or clang 22, and name it in CC" ]]
}

@test "deps check installs what the tests need, too" {
    echo bats >absent
    run tree/quickstart deps check
    [ "$status" -eq 0 ]
    grep -q 'install .* bats$' ran
}

@test "only deps check-all installs what the long checks need" {
    printf '%s\n' bats valgrind >absent
    tree/quickstart deps check
    grep -q 'recommends bats$' ran
    tree/quickstart deps check-all
    grep -q 'recommends bats valgrind$' ran
}

@test "deps deb installs what make deb needs, on Debian and its relatives" {
    printf '%s\n' debhelper dh-python bats >absent
    run tree/quickstart deps deb
    [ "$status" -eq 0 ]
    grep -q 'install .* debhelper dh-python$' ran
    printf 'ID=fedora\n' >os-release
    run tree/quickstart deps deb
    [ "$status" -eq 1 ]
    [ "$output" = "quickstart: Debian packages are made on Debian or Ubuntu" ]
}

@test "Ubuntu has no package of chromium but a snap" {
    printf 'ID=ubuntu\nID_LIKE=debian\n' >os-release
    printf '%s\n' chromium ccache >absent
    run tree/quickstart deps check
    [ "$status" -eq 0 ]
    grep -q 'recommends ccache$' ran
}

@test "clang 22 is installed on Debian, not on Ubuntu and its relatives" {
    printf '%s\n' bats clang-tidy-22 >absent
    tree/quickstart deps check
    grep -q 'recommends bats clang-tidy-22$' ran
    for system in ID=ubuntu 'ID=linuxmint ID_LIKE="ubuntu debian"'; do
        rm ran
        echo "$system" >os-release
        tree/quickstart deps check
        grep -q 'recommends bats$' ran
    done
}

@test "a relative of Debian is one" {
    printf 'ID=linuxmint\nID_LIKE="ubuntu debian"\n' >os-release
    echo chromium >absent
    run tree/quickstart deps check
    [ "$status" -eq 0 ]
    grep -q 'install .* chromium$' ran
}

@test "on another system it prints what to install before it begins" {
    fake_project
    printf 'ID=fedora\nPRETTY_NAME="Fedora Linux 41"\n' >os-release
    tool cc 'exit 1' # finds no header
    run tree/quickstart train
    [ "$status" -eq 1 ]
    [[ $output == *"Fedora Linux 41: please install"* ]]
    [[ $output == *"dnnl.h "*"tensor math "*" libdnnl-dev"* ]]
    [[ $output != *pod2man* ]]
    [ ! -e ran ]
    [ ! -e tree/build ]
}

@test "on another system with all of it, it builds" {
    fake_project
    printf 'ID=arch\nPRETTY_NAME="Arch Linux"\n' >os-release
    tool cc 'exit 0'
    run tree/quickstart train
    [ "$status" -eq 0 ]
    [ ! -e ran ]
}

@test "it reports that ebsp runs on Linux only" {
    tool uname 'echo Darwin'
    run tree/quickstart train
    [ "$status" -eq 1 ]
    [ "$output" = "quickstart: ebsp runs on Linux, this is Darwin: use a virtual machine" ]
}

@test "a failed apt-get update ends it" {
    echo make >absent
    tool apt-get 'echo "apt-get $*" >>ran; exit 100'
    run tree/quickstart deps
    [ "$status" -eq 100 ]
    [ "$(wc -l <ran)" -eq 1 ]
}

@test "without root and sudo it reports that" {
    echo make >absent
    tool id 'echo 1000'
    tool sudo 'exit 1'
    run tree/quickstart deps </dev/null
    [ "$status" -eq 1 ]
    [[ $output == *"needs root or sudo"*apt-get* ]]
    [ ! -e ran ]
}

@test "not root: sudo is used" {
    echo make >absent
    tool id 'echo 1000'
    tool sudo '[ "$1" = -n ] || echo "sudo $*" >>ran'
    run tree/quickstart deps </dev/null
    [ "$status" -eq 0 ]
    grep -q '^sudo env DEBIAN_FRONTEND=noninteractive apt-get update' ran
}

@test "an unknown command is a usage error" {
    run tree/quickstart dance
    [ "$status" -eq 2 ]
    [[ $output == usage:* ]]
}

# A tree whose configure does nothing and whose make writes the results that
# are in the file TARGET.trs, or fails when there is none.
fake_project() {
    mkdir -p tree/{src,plugins,models,scenarios,completions,man,tests,packaging}
    touch tree/{configure.ac,Makefile.am,Makefile.in}
    printf '#!/bin/sh\ntouch config.status\n' >tree/configure
    chmod +x tree/configure
    cat >bin/make <<END
#!/usr/bin/env bash
folder=.
while (("\$#")); do
    case \$1 in
    -C) folder=\$2 && shift ;;
    -j) shift ;;
    -* | *=*) ;;
    *) target=\$1 ;;
    esac
    shift
done
cd "\$folder"
if [ -z "\${target:-}" ]; then
    printf '#!/bin/sh\necho "run: \$*"\n' >ebsp && chmod +x ebsp
    exit 0
fi
echo "\$target" >>"$PWD/made"
case \$target in
check-asan*) out=variants/asan/tests ;;
check-clang | check-tsan) out=variants/\${target#check-}/tests ;;
all | check-fuzz | distcheck) cat "$PWD/\$target.trs" && exit 0 || exit 2 ;;
*) out=tests ;;
esac
mkdir -p "\$out"
cat "$PWD/\$target.trs" >"\$out/\$target.trs" || exit 2
echo 'not ok 1 - the reason' >"\$out/\$target.log"
[ ! -e "$PWD/\$target.log" ] || cp "$PWD/\$target.log" "\$out"
! grep -q FAIL "\$out/\$target.trs"
END
    chmod +x bin/make
    local target
    for target in "${of_check[@]}" "${of_check_all[@]}"; do
        echo ':test-result: PASS 1 - fine' >"$target.trs"
    done
    instead_of distro 'echo "0 passed, 0 failed"'
    instead_of newest-python 'echo python'
    instead_of conda-python 'echo "python$1"'
    instead_of conda-program 'echo "/usr/bin/$1"'
    instead_of ../packaging/manylinux true
}

# The targets that each command makes; each has one result.  Each installation of
# PyTorch is one more, and so is the wheel.
of_check=(lint all check-unit check-together check-scripts check-asan-live)
of_check_all=(check-together check-alone check-slow check-large check-generated check-programs
    check-python check-version{,,,,} check-older-torch{,,,}
    check-asan check-asan-system check-asan-heavy check-sse41
    check-clang check-tsan check-valgrind check-fuzz lint-deep distcheck)

# instead_of NAME SCRIPT: takes the place of tests/NAME.
instead_of() { shell_script "tree/tests/$1" "$2"; }

@test "train builds, then trains with our arguments last" {
    fake_project
    run tree/quickstart train --seed 7
    [ "$status" -eq 0 ]
    [[ ${lines[-1]} == "run: train models/lenet5-digits.json --workers 4 --policy balance "*" --seed 7" ]]
}

@test "check adds up the results of all builds" {
    fake_project
    echo ':test-result: PASS 2 - fine' >>check-unit.trs
    run tree/quickstart check
    [ "$status" -eq 0 ]
    [ "${lines[-1]}" = "8 passed, 0 failed" ]
}

@test "check counts again, not on top, when it runs again" {
    fake_project
    tree/quickstart check
    run tree/quickstart check
    [ "${lines[-1]}" = "7 passed, 0 failed" ]
}

# skip_in TARGET REASON: one more result of this target is a skip.
skip_in() {
    echo ':test-result: SKIP' >>"$1.trs"
    echo "SKIP: x.bats 2 a case # SKIP $2" >>"$1.log"
}

@test "a skip fails unless its reason is listed for this system" {
    fake_project
    skip_in check-together 'needs: a GPU'
    skip_in check-together 'needs: command -v chromium'
    run -1 tree/quickstart check
    [[ $output == *"tests/skips lacks the reason: x.bats 2 "*chromium* ]]
    [ "${lines[-1]}" = "7 passed, 1 failed, 1 skipped" ]
    printf 'ID=ubuntu\nID_LIKE=debian\n' >os-release
    run -0 tree/quickstart check
    [ "${lines[-1]}" = "7 passed, 0 failed, 2 skipped" ]
}

@test "check lists failed and skipped parts" {
    fake_project
    skip_in check-together 'needs: a GPU'
    echo ':test-result: FAIL 2 - broken' >>check-scripts.trs
    run tree/quickstart check
    [ "$status" -eq 1 ]
    [[ $output == *"FAIL 2 - broken"*"the reason"* ]]
    [ "${lines[-1]}" = "7 passed, 1 failed, 1 skipped" ]
}

@test "a build that breaks is a failed check" {
    fake_project
    rm check-scripts.trs
    run tree/quickstart check
    [ "$status" -eq 1 ]
    [[ $output == *"exit status 2"*"check-scripts.trs: No such file"* ]]
    [ "${lines[-1]}" = "6 passed, 1 failed" ]
}

@test "PyTorch that cannot be installed is a failed check" {
    fake_project
    instead_of newest-python 'echo "no index" >&2; exit 1'
    run -1 tree/quickstart check
    [[ $output == *"locked PyTorch"*"exit status 1"*"no index"* ]]
    [ "${lines[-1]}" = "6 passed, 1 failed" ]
}

@test "an older PyTorch is skipped on a processor for which none is chosen" {
    fake_project
    cp "$EBSP_SRCDIR/tests/conda-python" tree/tests
    tool uname '[ "$1" = -m ] && echo aarch64 || echo Linux'
    run -0 tree/quickstart check
    [ "${lines[-1]}" = "6 passed, 0 failed, 1 skipped" ]
    instead_of conda-python 'echo "pytorch: skipped: no channel answers" >&2; exit 77'
    run -1 tree/quickstart check
    [ "${lines[-1]}" = "6 passed, 1 failed" ]
}

@test "the download of PyTorch ends with a check that fails early" {
    fake_project
    instead_of newest-python "echo \$\$ >'$PWD/download'; exec sleep 300"
    instead_of conda-python "echo \$\$ >'$PWD/older'; exec sleep 300"
    tool make 'until [ -s download ] && [ -s older ]; do sleep 0.05; done; exit 2'
    run -1 tree/quickstart check
    ended "$(<download)"
    ended "$(<older)"
}

# bats test_tags=extra
@test "an environment of Python belongs to one lock, and counts when it is complete" {
    local script=$EBSP_SRCDIR/tests/newest-python folder
    unset EBSP_NEWEST_PYTHON EBSP_TORCH_PYTHON XDG_CACHE_HOME
    requires /usr/bin/python3 -c 'import ensurepip'
    export EBSP_PYTHON_LOCK=$PWD/lock PIP_NO_INDEX=1
    echo uv==0 >lock
    run ! "$script"
    run -1 "$script" --installed
    [ "$("$script" --default)" = /usr/bin/python3 ]
    folder=$(echo "$PWD"/.cache/ebsp/python/*/)
    mkdir .cache/ebsp/python/unused
    touch -d '40 days ago' "$folder/complete" .cache/ebsp/python/unused/complete
    [ "$("$script")" = "${folder}bin/python" ]
    [ "$("$script" --installed)" = "${folder}bin/python" ]
    [ ! -e .cache/ebsp/python/unused ]
    echo torch==1 >>lock
    run -1 "$script" --installed
    [ "$(EBSP_NEWEST_PYTHON=mine "$script")" = mine ]
}

# bats test_tags=extra
@test "the newest releases are proposed as the next lock only if they pass" {
    fake_project
    echo torch==1 >tree/tests/python.lock
    instead_of newest-python '[ "$1" != --propose ] || echo torch==2 >"$2"'
    run -0 tree/quickstart check-all newest
    [[ $output == *"> torch==2"*"To lock them"* ]]
    echo ':test-result: FAIL 2 - broken' >>check-python.trs
    run -1 tree/quickstart check-all newest
    [[ $output == *"> torch==2"* && $output != *"To lock them"* ]]
    [ "$(<tree/tests/python.lock)" = torch==1 ]
}

@test "quickstart works through a symbolic link" {
    fake_project
    ln -s tree/quickstart link
    run -0 ./link train
    [[ ${lines[-1]} == "run: train "* ]]
}

# bats test_tags=extra
@test "a release that does not build is a failed check" {
    fake_project
    rm distcheck.trs
    run tree/quickstart check-all
    [ "$status" -eq 1 ]
    [ "${lines[-1]}" = "34 passed, 1 failed" ]
}

@test "lint comes first, and a failed lint or build ends the check" {
    fake_project
    rm all.trs
    run -1 tree/quickstart check
    [ "${lines[-1]}" = "1 passed, 1 failed" ]
    [ "$(xargs <made)" = "lint all" ]
    rm made
    echo ':test-result: FAIL 2 - untidy' >>lint.trs
    run -1 tree/quickstart check-all
    [ "${lines[-1]}" = "1 passed, 1 failed" ]
    [ "$(xargs <made)" = lint ]
}

@test "check-all makes what check makes, and then what takes long" {
    fake_project
    tree/quickstart check-all
    [ "$(xargs <made)" = "${of_check[*]} ${of_check_all[*]}" ]
}

@test "check-all runs the legs that are named, and refuses other names" {
    fake_project
    run -0 tree/quickstart check-all tsan slow
    [ "$(xargs <made)" = "check-tsan check-slow" ]
    [[ $output == *"== tsan: "*"== pytorch: "*"== slow: "* ]]
    rm made
    run -1 tree/quickstart check-all tsan quick
    [[ $output == *'no leg "quick"'* ]]
    [ ! -e made ]
    tree/quickstart legs | grep '^tsan .*thread sanitizer'
}

@test "check-all --oldest takes the legs in turn, and repeats one until it passes" {
    fake_project
    tool git 'echo abc123'
    echo ':test-result: FAIL 2 - broken' >>check-alone.trs
    run -1 tree/quickstart check-all --oldest 2
    run -1 tree/quickstart check-all --oldest 2
    [ "$(xargs <made)" = "check-together check-alone check-alone check-slow" ]
    tree/quickstart legs >listed
    grep '^slow .*(passed 2.* with abc123)$' listed
    grep '^alone .*one by one$' listed
    while read -r name _; do
        echo '2020-01-02T00:00:00Z with old' >".cache/ebsp/legs/$name"
    done <listed
    echo '2020-01-01T00:00:00Z with older' | tee .cache/ebsp/legs/{unit,tsan}
    rm made
    tree/quickstart check-all --oldest 1
    [ "$(xargs <made)" = check-tsan ]
    run -1 tree/quickstart check-all --oldest many
}

# bats test_tags=extra
@test "of the releases of Python only those without PyTorch may skip what they lack" {
    fake_project
    skip_in check-version 'needs: torch'
    run -1 tree/quickstart check-all pythons
    [[ $output == *"3.10 with NumPy"*"3.14 with PyTorch"*"lacks the reason"* ]]
    [ "${lines[-1]}" = "5 passed, 1 failed, 4 skipped" ]
}

@test "check ends with the 20 slowest tests: programs, and cases of BATS" {
    fake_project
    echo ':seconds: 24.5 3.0' >>check-unit.trs
    echo ':seconds: 325.0 9.0' >>check-together.trs
    seq 25 | sed 's/.*/ok & case & in &000ms/' >check-together.log
    tree/quickstart check | sed -n '/slowest/,/^$/s/^ *\([0-9]\)/\1/p' >slowest
    [ "$(wc -l <slowest)" -eq 20 ]
    diff <(head -n 3 slowest) - <<'END'
25.0 plain/tests/check-together: case 25
24.5 plain/tests/check-unit
24.0 plain/tests/check-together: case 24
END
}

@test "a configured source folder is refused with the remedy" {
    fake_project
    touch tree/config.status
    run tree/quickstart build
    [ "$status" -eq 1 ]
    [[ $output == *"make distclean"* ]]
}

@test "CI runs the check, and ends with its count and its exit status" {
    [ -e "$EBSP_SRCDIR/.ci/run" ] || skip "not in a release"
    fake_project
    cp -r "$EBSP_SRCDIR/.ci" tree
    run -0 tree/.ci/run
    [ "${lines[-1]}" = "7 passed, 0 failed" ]
    echo ':test-result: FAIL 2 - broken' >>check-unit.trs
    run -1 tree/.ci/run
    [ "${lines[-1]}" = "7 passed, 1 failed" ]
}

# bats test_tags=extra
@test "the last line of check-all counts the results on another system, too" {
    fake_project
    # It is asked seven times: twice for the source, thrice for the wheel, twice for the README.
    instead_of distro 'echo "$1: fine"; echo "3 passed, 0 failed, 1 skipped"'
    run -0 tree/quickstart check-all
    [[ $output == *"trixie: fine"* ]]
    [ "${lines[-1]}" = "56 passed, 0 failed, 7 skipped" ]
    # one that cannot be tried
    local end='echo "0 passed, 0 failed, 1 skipped"; exit 77'
    instead_of distro "echo 'distro: skipped: no right to mount here (?)'; $end"
    run -0 tree/quickstart check-all
    [ "${lines[-1]}" = "35 passed, 0 failed, 7 skipped" ]
    instead_of distro "echo 'distro: skipped: no mirror answers'; $end"
    run -1 tree/quickstart check-all trixie
    [ "${lines[-1]}" = "0 passed, 1 failed" ]
}

# bats test_tags=extra
@test "check-all fails when the other system does, however that ends" {
    fake_project
    instead_of distro 'echo "7 passed, 2 failed"; exit 1'
    run -1 tree/quickstart check-all
    [ "${lines[-1]}" = "84 passed, 14 failed" ]
    instead_of distro 'echo "no end"; kill -KILL $$'
    run -1 tree/quickstart check-all
    [ "${lines[-1]}" = "35 passed, 7 failed" ]
    instead_of distro 'echo "7 passed, 0 failed"; exit 5'
    run -1 tree/quickstart check-all
    [ "${lines[-1]}" = "84 passed, 7 failed" ]
}

@test "tagged names the files in which bats finds a case with these tags" {
    local tags file
    printf '%s\n' '# bats file_tags=live' '@test "a" { :; }' >live.bats
    printf '%s\n' '# bats file_tags=live, heavy' '# bats test_tags=alone' \
        '@test "a" { :; }' >alone.bats
    printf '%s\n' '# bats test_tags=alone' '@test "a" { :; }' '@test "b" { :; }' \
        >both.bats
    for tags in alone '!alone' 'live,!alone' 'alone,heavy' slow; do
        diff <("$EBSP_SRCDIR/tests/bats/tagged" "$tags" ./*.bats | xargs) <(
            for file in ./*.bats; do
                [ "$(bats --count --filter-tags "$tags" "$file")" -eq 0 ] || echo "$file"
            done | xargs)
    done
}
