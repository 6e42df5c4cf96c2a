#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# Tables and arrays of users, from the file to a trained network.
load ebsp
load jobs

# job FILE INPUT UNITS LOSS DATA: a small MLP on these data.
job() {
    cat >"$1" <<EOF
{"name": "own", "input": [$2], "layers": [
   {"type": "dense", "units": 16}, {"type": "relu"},
   {"type": "dense", "units": $3}, {"type": "$4"}],
 "data": $5, "batch": 10, "epochs": 8, "workers": 2,
 "optimizer": {"type": "sgd", "lr": 0.05, "momentum": 0.9}}
EOF
}

# Birds as a spreadsheet in a German locale saves them: Windows-1252, semicolons,
# decimal commas and points between thousands, a title, a number for each row.  One
# kind differs from the others in its length, the second in its place.
birds() {
    printf 'Vögel;;;;;\r\n;;;;;\r\nNr;Länge (cm);Gewicht;Ort;Datum;Art\r\n'
    awk 'BEGIN {
        srand(1)
        for (i = 1; i <= 600; i++) {
            kind = int(3 * rand())
            printf "%d;%d,%02d;1.0%02d,5;%s;%02d.%02d.2024;%s\r\n", i,
                (kind ? 15 : 30) + 5 * rand(), 100 * rand(), 100 * rand(),
                kind == 2 ? "\"Park \"\"Süd\"\"; Ost\"" : "Wald",
                1 + 28 * rand(), 1 + 12 * rand(),
                kind == 0 ? "Krähe" : kind == 1 ? "Spatz" : "Meise"
        }
    }'
}

@test "a German spreadsheet trains" {
    birds | iconv -f UTF-8 -t CP1252 >birds.csv
    expect 0 train "$EBSP_SRCDIR/models/table.json" --set data.path=birds.csv -r run
    stderr_has 'the last column is the label ("Art"); ignored: "Nr" (counts the rows)'
    stderr_has 'Windows-1252'
    json_true run/summary.json '.test_accuracy > 0.97'
    # the same table in another encoding and dialect is the same data set
    birds | sed -E '1,2d; s/"Park ""Süd""; Ost"/Park "Süd" Ost/; s/([0-9])\.([0-9]{3},)/\1\2/
        s/,/./g; s/;/,/g' >birds2.csv
    expect 0 train "$EBSP_SRCDIR/models/table.json" --set data.path=birds2.csv -r run2 -q
    [ "$(json run/summary.json .params_hash)" = "$(json run2/summary.json .params_hash)" ]
}

@test "--init-from names the rules by which a model has read other columns" {
    awk 'BEGIN { print "store_id,x,y"; while (i++ < 60) print i % 4 "," i % 7 "," i % 2 }' >t.csv
    local table=(train "$EBSP_SRCDIR/models/table.json" --data t.csv -n 1 --epochs 1)
    expect 0 "${table[@]}" -r old -q --set data.rules=1
    expect 0 "${table[@]}" -r new --init-from old
    stderr_has 'by earlier rules; see --set data.rules=1'
}

@test "letter case does not matter in words, labels and groups, but in a run of earlier rules" {
    awk 'BEGIN {
        split("red blue RED BLUE", color); split("no yes No", answer)
        print "color,ok"
        for (i = 0; i < 60; i++) print color[1 + i % 4] "," answer[1 + i % 3]
    }' >t.csv
    local table=(train table --data t.csv -n 1 --epochs 1 -q)
    expect 0 data show t.csv --set data.groups=color
    stdout_has '2 words: blue, red'
    stdout_has '2 classes'
    stdout_has 'column "ok": letter case does not matter, so "No" counts as "no"'
    expect 0 "${table[@]}" -r old --set data.rules=5
    stderr_has 'counts as another class'
    expect 0 train --resume old --epochs 2 -q
    expect 0 predict old t.csv
    [ "$(cut -d ' ' -f 2- <<<"$output" | sort -u | wc -l)" -eq 4 ]
    expect 0 "${table[@]}" -r new
    expect 0 predict new t.csv
    [ "$(cut -d ' ' -f 2- <<<"$output" | sort -u | wc -l)" -eq 2 ]
}

@test "a whole number in a job may have a point or an exponent" {
    birds >birds.csv
    sed -E 's/("units": [0-9]+)/\1.0/; s/"workers": [0-9]+/"freeze": 1.0, "workers": 1e0/' \
        "$EBSP_SRCDIR/models/table.json" >job.json
    expect 0 train job.json --data birds.csv -r run -q --epochs 1
    grep -q '"workers": 1,' run/job.json
    sed -i s/1e0/1.5/ job.json
    expect 3 train job.json --data birds.csv -r other
    stderr_has 'workers: expected an integer from 1 to 65536, got 1.5'
}

@test "accents are the same however a computer composes them" {
    birds >birds.csv
    expect 0 data show birds.csv --set "data.label=Länge (cm)" --json
    echo "$output" >one
    # as Mac OS writes names, and here the table, too
    local path=$'Vo\xcc\x88gel/a\xcc\x88.csv'
    mkdir jobs "${path%/*}"
    perl -CSD -MUnicode::Normalize -pe '$_ = NFD $_' birds.csv >"$path"
    expect 0 data show "Vögel/ä.csv" --set "data.label=Länge (cm)" --json
    echo "$output" >other
    diff <(jq 'del(.data)' one) <(jq 'del(.data)' other)
    job jobs/j.json 5 3 softmax_cross_entropy '{"type": "csv", "path": "none.csv"}'
    expect 0 train --dry-run jobs/j.json --data "Vögel/ä.csv"
}

@test "what NumPy and R save is a table, and what Excel saves is named" {
    awk 'BEGIN { srand(4); print "# width kind"; for (i = 0; i < 90; i++)
        printf "%.18e %.18e\n", i % 3 + rand() / 2, i % 3 }' >numpy.txt
    expect 0 train "$EBSP_SRCDIR/models/table.json" --data numpy.txt -r run -q \
        --set data.label=kind --set global_batch=8 --set optimizer.lr=0.01
    json_true run/summary.json '.test_accuracy > 0.9'
    awk 'BEGIN { print "\"width\" \"kind\""; for (i = 0; i < 90; i++)
        printf "\"%d\" %.3f \"%s\"\n", i + 1, i % 7, i % 3 ? "a b" : "c" }' >r.txt
    expect 0 data show r.txt
    stdout_has 'separator "space"'
    [[ $output =~ kind\ +the\ label,\ 2\ classes ]]
    printf 'PK\3\4\0\0xl/workbook.xml' >t.csv
    expect 3 train "$EBSP_SRCDIR/models/table.json" --data t.csv
    stderr_has 't.csv: an Excel workbook (.xlsx), no table of text: save it as CSV'
}

@test "numbers as labels are targets in any unit" {
    awk 'BEGIN {
        srand(2)
        print "size,age,price"
        for (i = 0; i < 500; i++) {
            size = 50 + 100 * rand()
            age = 50 * rand()
            printf "%.1f,%.1f,%.2f\n", size, age, 100000 + 3000 * size - 900 * age
        }
    }' >houses.csv
    job j.json 2 1 mse '{"type": "csv", "path": "houses.csv"}'
    expect 0 train j.json -r run -q
    json_true run/summary.json '.test_loss < 0.01'
    # the error is in the unit of the prices, which deviate by 90000
    expect 0 eval run
    [[ $output =~ 'test error '([0-9]+), ]]
    ((BASH_REMATCH[1] > 100 && BASH_REMATCH[1] < 9000))
    # all rows of another table count, in whatever form and order it has
    awk 'BEGIN { FS = ","; OFS = ";" }
        NR == 1 { print "price", "comment", "age", "size" }
        NR > 451 { row = $3 ";none;" $2 ";" $1; gsub(/[.]/, ",", row); print row }' \
        houses.csv >next.csv
    expect 0 eval run --data next.csv
    stdout_has ' 50 samples'
    [[ $output =~ 'test error '([0-9]+), ]]
    ((BASH_REMATCH[1] > 100 && BASH_REMATCH[1] < 9000))
    expect 0 eval run --all
    stdout_has ' 500 samples'
    sed -i s/age/height/ next.csv
    expect 3 eval run --data next.csv
    stderr_has age
    # a table that has changed would be encoded in another way
    sed -i 's/^1\(.*\)/2\1/' houses.csv
    expect 3 eval run
    stderr_has "houses.csv: columns, words, means or classes are not those"
}

# npy FILE TYPE SHAPE FORMAT: what NumPy writes; numbers come from stdin, FORMAT is
# what perl calls their type.
npy() {
    perl -e 'my ($type, $shape, $format) = @ARGV;
        my $head = "{'\''descr'\'': '\''$type'\'', '\''fortran_order'\'': False, " .
            "'\''shape'\'': ($shape), }\n";
        binmode STDOUT;
        print "\x93NUMPY\1\0", pack("v", length $head), $head;
        print pack("$format*", map { split } <STDIN>);' "$2" "$3" "$4" >"$1"
}

@test "arrays of NumPy train" {
    awk 'BEGIN { srand(3); for (i = 0; i < 400; i++)
        print i % 2 + rand(), rand(), i % 4 / 2 + rand() }' |
        npy x.npy '<f8' '400, 3' 'd<'
    seq 0 399 | awk '{ print $1 % 2 }' | npy y.npy '<i8' '400,' 'q<'
    job j.json 3 2 softmax_cross_entropy '{"type": "npy", "x": "x.npy", "y": "y.npy"}'
    expect 0 train j.json -r run -q
    json_true run/summary.json '.test_accuracy > 0.95'
}

@test "a table that is smaller than a mini-batch is told what fits" {
    local data
    own_data table
    cp "$EBSP_SRCDIR/models/table.json" mine.json
    expect 3 train mine.json "${data[@]}"
    [[ $stderr =~ only\ [0-9]+\ for\ training:\ try\ (--set)\ (global_batch=[0-9]+) ]]
    local advice=("${BASH_REMATCH[@]:1:2}")
    expect 0 train mine.json "${data[@]}" "${advice[@]}" --epochs 1
    # an installed job does that by itself, unless the user has chosen
    expect 0 train table "${data[@]}" --epochs 1 -r run
    stderr_has "so global_batch is lowered to ${advice[1]#*=}"
    json_true run/job.json ".global_batch == ${advice[1]#*=}"
    expect 3 train table "${data[@]}" --set global_batch=32
}

# members: the label follows from the second column; the first one is an identifier.
members() {
    seq 80 | awk 'BEGIN { print "member_id,Is.Member,age [years],renews" }
        { print 1000 + 3 * $1 "," ($1 % 4 ? "True" : "False") "," 20 + $1 % 7 "," \
            ($1 % 4 ? "yes" : "no") }'
}

@test "train says what it learns, and what guessing would reach" {
    members >t.csv
    expect 0 train table --data t.csv -r run
    stderr_has 'learning 2 classes (no, yes) from 2 columns of 64 rows; left out: member_id'
    stdout_has 'always guessing the commonest class gives 75.00%'
    [[ $stderr != *"no better"* ]]
    expect 0 train table --data t.csv -r blind --set data.columns.Is.Member=ignore
    stderr_has 'warning: the model is no better than always guessing the commonest class'
    set -- --set 'data.label=age [years]' --set 'data.columns.age [years]=number' --epochs 1
    expect 0 train table --data t.csv -r number "$@"
    stderr_has 'learning a number, age [years], from 2 columns'
    stdout_has 'always guessing the mean gives an error of '
    expect 0 train table --data t.csv -r quiet -q "$@"
    [[ $output$stderr != *learning* && $output$stderr != *guessing* ]]
}

# bats test_tags=extra
@test "no command gives an accuracy to a number that is learned" {
    members >t.csv
    set -- --data t.csv --set 'data.label=age [years]' --epochs 3 \
        --set 'data.columns.age [years]=number' --set eval_every=1
    shows() { # PATTERN ARG...
        expect 0 "${@:2}"
        [[ $output$stderr =~ $1 && ! $output$stderr =~ (\ 0\.00%|nan) ]] ||
            { echo "$output$stderr" && return 1; }
    }
    shows 'test error [0-9].*evaluated at epoch 2' train table -r run "$@"
    json_true run/summary.json '.test_accuracy == null and .best_accuracy == null'
    [[ $output =~ test\ error\ ([0-9.]+) ]]
    local error=${BASH_REMATCH[1]}
    shows "test error $error, best [0-9.]+, test loss [0-9]" top --once run
    shows "status +best error +error +loss.*done +[0-9.]+ +$error " report --text run
    expect 0 report run -o page.html
    grep -F "<dt>final error</dt><dd>$error<" page.html
    grep -q 'Test error against samples' page.html
    run ! grep 'accuracy</dt>' page.html
    shows $'\n'"test error $error, test loss [0-9]" replay run
    ebsp replay run --json |
        jq_true '.test_accuracy == null and .test_loss > 0 and .test_error > 0'
    ebsp eval run --json | jq_true '.test_accuracy == null and .test_loss > 0'
    expect 0 simulate table "$@" --speeds 1
    [[ $output =~ test\ loss\ +test\ error.*\ $error$ ]]
    shows 'final loss.*bsp +1 +[0-9].*test loss [0-9]' \
        bench run/job.json --virtual --seeds 1 -p bsp -o out
    shows 'loss +samples/s' report --text out
    expect 10 train table -r target "$@" --target-accuracy 0.5
    stderr_has 'no accuracy was measured, only a loss'
}

@test "predict and eval count the words that were not learned" {
    members | sed 's/yes$/renews_the_subscription_yes/; s/no$/renews_the_subscription_no/' >t.csv
    expect 0 train table --data t.csv -r run -q
    sed 's/True/TRUE/; s/False/FALSE/' t.csv >saved.csv
    expect 0 eval run --data saved.csv --all --classes
    stdout_has 'accuracy 100.00%'
    stdout_has renews_the_subscription_yes
    [ -z "$stderr" ]
    expect 0 data show t.csv
    [[ $output =~ renews_the_subscription_yes\ +48\ +12 ]]
    sed s/False/FALSCH/ t.csv >german.csv
    local told='column "Is.Member": 20 rows have words that were not learned, such as "FALSCH"'
    expect 0 eval run --data german.csv
    stderr_has "$told"
    expect 0 predict run german.csv
    stderr_has "$told"
}

@test "predict and eval count the values that are far from those learned" {
    { echo kg,y && seq -f '%g.5,a' 10 && seq -f '%g.5,b' 10; } >t.csv
    expect 0 train table --data t.csv -r run -q -n 1 --epochs 1
    printf '%s\n' kg,y 30.5,a 2125,a 3500,b >grams.csv
    local told='column "kg": "2125" is more than 100 deviations from the mean that was learned (in 2 rows)'
    expect 0 predict run grams.csv
    stderr_has "$told"
    expect 0 eval run --data grams.csv --all
    stderr_has "$told"
}

@test "a run from before the rules had a number keeps its columns" {
    members >t.csv
    expect 0 train table --data t.csv -r run -q --epochs 1 --set data.rules=1
    jq 'del(.data.rules, .origin["data.rules"])' run/job.json >old.json
    mv old.json run/job.json
    expect 0 replay run
    expect 0 train --resume run --epochs 2
    stderr_has 'from 3 columns'
    expect 0 eval run
}

@test "JSON with data in it is not taken for a job" {
    printf '{"x": 1, "y": "a"}\n{"x": 2, "y": "b"}\n' >t.jsonl
    expect 3 data show t.jsonl
    stderr_has 't.jsonl: JSON lines, no table of text: save it as CSV'
    printf '{\n "x": {"0": 1},\n "y": {"0": "a"}\n}\n' >t.json
    expect 3 data show t.json
    stderr_has 't.json: a JSON document, no table of text: save it as CSV'
}

@test "what a table can mean in two ways is refused with the key that decides" {
    printf 'a;b;y\n1,234;2;u\n5,678;3;v\n' >t.csv
    job j.json 2 2 softmax_cross_entropy '{"type": "csv", "path": "t.csv"}'
    expect 3 train j.json
    stderr_has 't.csv:2: column 1: "1,234": a thousand or a fraction?'
    expect 3 train j.json --set data.decimal=, --set data.label=z
    stderr_has 't.csv has no such column'
}

@test "a last row with sums is named" {
    seq 40 | awk 'BEGIN { print "town,size,price" }
        { print "t" $1 % 3 "," 50 + $1 % 7 "," 1000 + 37 * $1 }' >rows.csv
    for last in t1,55,70000 'Total,2120,'; do
        cat rows.csv - <<<"$last" >t.csv
        expect 0 data show t.csv
        [[ $output != *"the sum"* ]]
    done
    for last in Total,,70340 Total,2120,1758.5; do
        cat rows.csv - <<<"$last" >t.csv
        expect 0 train table --data t.csv --dry-run
        stderr_has 'line 42 has the sum of the rows above'
    done
}
