#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# The manual pages agree with the option tables in the program.
load ebsp

setup() {
    ebsp_setup
    man=$EBSP_SRCDIR/man
}

subcommands() {
    "$EBSP" help | sed -n 's/^  \([a-z][a-z-]*\) .*/\1/p' | grep -vx help
}

# pages GLOB: the .pod files that there are.
pages() { find "$man" -name "$1" | sort; }

# Options on stdin, one per line: "-n", "--workers=" (takes a value), "--json".
# Those that every subcommand has are in ebsp(1).
options() {
    perl -ne '
        print "$1$2\n" while /(?<![\w-])(--?[A-Za-z?][\w-]*)\[?(=?)/g' |
        grep -vxE -e '-[?hV]|--(help|usage|version)=?'
}

# parts SUBCOMMAND: those of "ebsp SUBCOMMAND PART" that have options of their
# own, as its --help names them: (ebsp SUBCOMMAND PART --help).
parts() {
    "$EBSP" "$1" --help | tr -s '\n ' ' ' |
        grep -oE "\\(ebsp $1 [a-z]+ --help\\)" | cut -d' ' -f3
}

# What argp prints: the options begin a line; two spaces end them.
help_options() {
    local part
    {
        "$EBSP" "$1" --help
        for part in $(parts "$1"); do
            "$EBSP" "$1" "$part" --help
        done
    } | perl -ne 'print "$1\n" if /^ {2,6}(-.*?)(  |$)/' | options
}

# =item B<-n>, B<--workers>=I<N>
page_options() {
    perl -ne 's/[BICF]<([^<>]*)>/$1/g; print "$1\n" if /^=item\s+(-.*)/' "$1" |
        options
}

@test "every subcommand has a page and every page its subcommand" {
    [ -n "$(subcommands)" ]
    # hidden: not for users
    diff <({ subcommands && echo worker; } | sort) <(pages 'ebsp-*.1.pod' |
        sed 's|.*/ebsp-||; s|\.1\.pod$||')
}

@test "the pages have the options of --help, in the same order" {
    local sub
    for sub in $(subcommands); do
        echo "ebsp $sub: --help (<), page (>)"
        diff <(help_options "$sub") <(page_options "$man/ebsp-$sub.1.pod")
    done
}

@test "every option that a message advises exists" {
    local sub
    for sub in $(subcommands); do
        { help_options "$sub" && printf '%s\n' --help --version; } | sed "s/=$//; s/^/$sub /"
    done >known
    sed 's/^[a-z]* /any /' known >anywhere
    # These are options of Slurm, accelerate (--gpu_ids), pkg-config, pip, tar and the self-test,
    # and those of the hidden `ebsp worker`.
    printf '%s\n' 'any --'{gpus-per-node,ntasks-per-gpu,gpu,cflags,force-reinstall,no-deps,upgrade,null,parts} \
        {any,worker}' --'{fetch,hashes,receive,session,join-from-stdin} >other
    # The style sheet of reports has variables that look like options.
    find "$EBSP_SRCDIR"/{src,plugins,python} \( -name '*.[ch]' -o -name '*.py' \) \
        ! -path '*/report/style.c' -exec perl "$EBSP_SRCDIR/tests/bats/advised-options" {} + >advised
    grep -q '^run --ddp .*[.]py$' advised
    grep -q '^any --join-limit .*[.]c$' advised
    awk 'FILENAME != "advised" { known[$0] = 1; next }
        !known[$1 " " $2] { print; failed = 1 }
        END { exit failed }' known anywhere other advised
}

@test "the usage lines of --help are in the pages" {
    local sub line
    for sub in $(subcommands); do
        "$EBSP" "$sub" --help | sed -n 's/^Usage: \(ebsp [a-z]*\) .*/\1/p' |
            while read -r line; do
                grep -qF "B<$line>" "$man/ebsp-$sub.1.pod" || {
                    echo "no B<$line> in ebsp-$sub.1.pod" && return 1
                }
            done
    done
}

@test "the benchmarks below ebsp bench are in its --help and its page" {
    local part
    [ "$(parts bench)" = sync ]
    for part in $(parts bench); do
        grep -qF "B<ebsp bench $part>" "$man/ebsp-bench.1.pod"
        grep -qF "F<./$part>" "$man/ebsp-bench.1.pod"
    done
}

@test "ebsp(1) names every subcommand" {
    local sub
    for sub in $(subcommands); do
        grep -qF "L<ebsp-$sub(1)>" "$man/ebsp.1.pod" || {
            echo "no L<ebsp-$sub(1)> in ebsp.1.pod" && return 1
        }
    done
}

@test "ebsp help, ebsp(1) and docs/manual.md group the subcommands alike" {
    # Each line is a heading, or a subcommand below it.
    "$EBSP" help | sed -n '/^Help:/q; s/^\([A-Z].*\):$/\1/p
        s/^  \([a-z]*\) .*/\1/p' >groups
    [ "$(grep -c '^[A-Z]' groups)" -ge 4 ]
    sed -n '/^=head1 SUBCOMMANDS/,/^=head1 OPTIONS/{s/^=head2 //p
        s/^=item L<ebsp-\(.*\)(1)>/\1/p}' "$man/ebsp.1.pod" | diff groups -
    # That page has further groups, which are not of subcommands.
    awk -F '[*][*]|:' 'NR == FNR { group[$0]; next } /^[^ ]/ { on = $2 in group } on' \
        groups "$EBSP_SRCDIR/docs/manual.md" |
        grep -oP '^\* \*\*\K[^:]+|man/ebsp-\K[a-z]+(?=\.1\.pod)' | diff groups -
}

# bats test_tags=heavy
@test "podchecker finds nothing" {
    requires command -v podchecker
    run -0 podchecker -warnings -warnings "$man"/*.pod
    # "kernel" may be a key of several layers.
    if grep -E 'WARNING|ERROR' <<<"$output" |
        grep -v 'multiple occurrences .* of link target'; then
        return 1
    fi
}

# bats test_tags=heavy
@test "pages refer to pages that exist" {
    local page target
    for page in $(pages '*.pod'); do
        while read -r target; do
            [ -e "$man/$target.pod" ] || {
                echo "${page##*/}: no page $target" && return 1
            }
        done < <(perl -ne 'print "$1.$2\n"
            while /L<(ebsp[a-z-]*)\((\d)\)>/g' "$page")
    done
}

# bats test_tags=heavy
@test "every page is built, with its name, section and summary" {
    local page name
    for page in $(pages '*.pod'); do
        name=${page##*/}
        name=${name%.pod}
        grep -qi "^\.TH \"*${name%.*}\"* \"*${name##*.}\"* " \
            "$EBSP_BUILDDIR/man/$name"
        grep -qE "^${name%.*} - ." "$page"
    done
}

# --- make html ---------------------------------------------------------------

# broken_links FOLDER: prints the links of its pages that lead to no file, or
# to no anchor in it.
broken_links() {
    (cd "$1" && perl -0777 -ne '
        $exists{"$ARGV#$_"} = 1 for /\bid="([^"]*)"/g;
        push @links, map { [$ARGV, s/^#/$ARGV#/r] } /\bhref="([^"]*)"/g;
        END {
            for (@links) {
                my ($page, $link) = @$_;
                print "$page: $link\n"
                    unless $link =~ /^https:/ || $exists{$link} || -f $link;
            }
        }' -- *.html)
}

# bats test_tags=heavy
@test "make html builds every page and an index, and no link is broken" {
    local html=$EBSP_BUILDDIR/man/html page
    # This make is not a part of the one that runs the tests.
    env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL make -s -C "$EBSP_BUILDDIR" html
    for page in $(pages '*.pod'); do
        grep -F "href=\"$(basename "$page" .pod).html\"" "$html/index.html"
    done
    grep -F '<a href="ebsp-job.5.html">ebsp-job(5)</a>' "$html/ebsp.1.html"
    grep -F 'href="ebsp-job.5.html#FAULTS"' "$html/ebsp-chaos.1.html"
    run -0 broken_links "$html"
    echo "$output"
    [ -z "$output" ]
}

@test "a link to a page or a section that does not exist counts as broken" {
    printf '%s\n\n' '=head1 NAME' 'ebsp-a - a page' \
        'L</NAME>, L</GONE>, L<ebsp-a(1)/NAME>, L<ebsp-b(1)>, L<ssh(1)>' >ebsp-a.1.pod
    "$man/make-html" . 1 ebsp-a.1.pod
    cp "$man/manual.css" .
    diff <(broken_links .) - <<'END'
ebsp-a.1.html: ebsp-a.1.html#GONE
ebsp-a.1.html: ebsp-b.1.html
END
}
