#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# ebsp data show: what is in data of any kind, before anything is trained.
load ebsp
load jobs

# birds FILE: a table as a German spreadsheet saves it.
birds() {
    printf 'Vögel;;;;;;\n' >"$1"
    awk 'BEGIN {
        print "Nr;Länge;Ort;Datum;Zeit;Gewinn;Art"
        for (i = 1; i <= 60; i++)
            printf "%d;%d,5;%s;%02d.05.2024;%02d:30;(%d,25);%s\n", i, i * 7 % 60,
                i % 3 ? "Wald" : "Süd", 1 + i % 28, i % 24, i * 11 % 60,
                i % 4 ? "Krähe" : "Spatz"
    }' >>"$1"
}

@test "a table: how it was saved, and what was decided about each column" {
    birds birds.csv
    expect 0 data show birds.csv
    stdout_has '48 for training, 12 for testing'
    stdout_has 'separator ";", decimal mark ",", UTF-8, from line 2'
    [[ $output =~ Nr\ +left\ out:\ counts\ the\ rows ]]
    [[ $output =~ Länge\ +number:\ mean\ [0-9.]+,\ deviation\ 1[0-9.]+ ]]
    [[ $output =~ Ort\ +2\ words:\ Süd,\ Wald ]]
    [[ $output =~ Datum\ +date,\ day\ first:\ mean\ 2024-05-1 ]]
    [[ $output =~ Zeit\ +time\ of\ day:\ mean\ 1[0-9]:[0-9]+ ]]
    [[ $output =~ Gewinn\ +number:\ mean\ - ]]
    [[ $output =~ Art\ +the\ label,\ 2\ classes ]]
    [[ $output =~ Krähe\ +36\ +9 ]]
    # a sample is a row of the table again
    [[ $output =~ (Krähe|Spatz):\ Länge\ ([0-9.]+),\ Ort\ ([^,]+),\ Datum\ 2024-05-([0-9]+) ]]
    grep -q ";${BASH_REMATCH[2]/./,};${BASH_REMATCH[3]};${BASH_REMATCH[4]}[.]05.2024;.*;${BASH_REMATCH[1]}\$" \
        birds.csv
}

@test "a zero of a table is shown as 0" {
    awk 'BEGIN { print "a,price"; for (i = 0; i < 60; i++) print i % 7 / 10 "," i * 12345 }' >t.csv
    expect 0 data show t.csv
    stdout_has '  0: a 0'
    expect 0 data show t.csv --json
    echo "$output" >shown
    json_true shown '.samples[0] | .target == 0 and .values.a == 0'
    [[ $output != *-0.0* ]]
}

@test "large numbers have all their digits, and dates are dates as labels, too" {
    awk 'BEGIN { print "due,price"; for (i = 0; i < 60; i++)
        printf "2024-%02d-%02d,%d\n", i % 12 + 1, i % 28 + 1, 1011105 + i * 12345 }' >t.csv
    expect 0 data show t.csv
    stdout_has '  1011105: due 2024-01-01'
    expect 0 data show t.csv --set data.label=due
    stdout_has '  2024-01-01: price 1011105'
    expect 0 train table --data t.csv --epochs 1 -q -r run
    expect 0 predict run t.csv
    [[ ${lines[0]} =~ :\ [0-9]{7}$ ]]
}

@test "keys of the data can be tried, and JSON has all" {
    birds birds.csv
    expect 0 data show birds.csv --set data.label=Länge --set data.columns.Ort=ignore --json
    echo "$output" >shown
    json_true shown '.targets == 1 and .classes == [] and .training == 48 and .test == 12'
    json_true shown '.columns | map(.name) == ["Nr", "Länge", "Ort", "Datum", "Zeit",
        "Gewinn", "Art"]'
    json_true shown '.columns[1].is_label and .columns[2].why == "as told" and
        .columns[4].type == "time" and .columns[6].words == ["Krähe", "Spatz"]'
    json_true shown '.separator == ";" and .samples[0].values.Art != null'
    expect 3 data show birds.csv --set data.label=Lange
    stderr_has 'did you mean'
}

@test "photos: classes, and a sheet of samples" {
    own_data photos
    expect 0 data show drawn -o sheet.png
    stdout_has '3x64x64 bytes'
    [[ $output =~ discs\ +2\ +1 ]]
    # three rows of two photos with 2 pixels between them
    [ "$(perl -e 'read STDIN, $_, 24; print join "x", unpack "x16 NN"' <sheet.png)" = 130x196 ]
    # what was drawn is read as a picture again, and has more than one colour
    mkdir -p sheets/one sheets/two
    cp sheet.png sheets/one
    cp sheet.png sheets/two/other.png
    cp sheet.png sheets/one/third.png
    cp sheet.png sheets/two/fourth.png
    expect 0 data show sheets --json
    echo "$output" >shown
    json_true shown '.samples[0].values | max - min > 100'
}

@test "jobs, arrays and data sets by name" {
    blobs_job job.json
    expect 0 data show job.json
    stdout_has '480 for training, 120 for testing'
    stdout_has '8 numbers'
    expect 0 data show lenet5-digits
    stdout_has '1x28x28 bytes'
    perl -e 'my $head = "{\x27descr\x27: \x27<f4\x27, \x27fortran_order\x27: False, " .
        "\x27shape\x27: (1500, 2), }\n";
        print "\x93NUMPY\1\0", pack("v", length $head), $head, pack("f<*", 1 .. 3000)' >x.npy
    expect 0 data show x.npy
    stdout_has 'samples     1500'
    stdout_has '  3, 4'
    perl -e 'my $head = "{\x27descr\x27: \x27|u1\x27, \x27fortran_order\x27: False, " .
        "\x27shape\x27: (1500,), }\n";
        print "\x93NUMPY\1\0", pack("v", length $head), $head, pack("C*", map $_ % 3, 1 .. 1500)' >y.npy
    expect 0 data show x.npy --set data.y=y.npy
    [[ $output =~ 2\ +400\ +100 ]]
    expect 3 data show x.npy --set data.layout=hwc
    stderr_has '"y"'
    export XDG_CACHE_HOME=$PWD/cache
    mkdir -p cache/ebsp/sets/birds
    birds cache/ebsp/sets/birds/birds
    expect 0 data show birds
    stdout_has 'the label, 2 classes'
}

@test "what is no data is named" {
    expect 3 data show nothing
    stderr_has 'no "nothing": expected a job, a table'
    XDG_CACHE_HOME=$PWD/cache expect 3 data show mnist
    stderr_has 'mnist is not here; "ebsp data fetch mnist" gets it'
    printf 'PK\3\4\0\0xl/workbook.xml' >t.xlsx
    expect 3 data show t.xlsx
    stderr_has 'an Excel workbook (.xlsx), no table of text: save it as CSV'
    awk 'BEGIN { print "size,kind"; for (i = 0; i < 40; i++) print i " cm," i % 2 }' >units.csv
    expect 3 data show units.csv
    stderr_has 'no column to learn from: '
    stderr_has 'ignored: "size" (another text in each row)'
    birds birds.csv
    expect 3 data show birds.csv -o sheet.png
    stderr_has 'samples are no pictures'
    expect 2 data show
}

@test "an empty column of labels is named, with the way to choose another" {
    printf '%s\n' size,kind,notes 7,a, 2,b, 9,a, 2,b, 5,a, >t.csv
    expect 3 data show t.csv
    stderr_has 'column "notes" is empty; choose another one with --set data.label=NAME'
    expect 0 data show t.csv --set data.label=kind
}
