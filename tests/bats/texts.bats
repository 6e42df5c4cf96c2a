#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# The files of a text: encodings, JSON, archives and stray files.
# shellcheck disable=SC2154 # stderr is set by expect
load ebsp

setup() {
    ebsp_setup
    export XDG_CACHE_HOME=$PWD/cache
    printf 'The boat sails at noon.\nThe bird waits, and "sings" {a}.\n%.0s' {1..20} >plain.txt
}

# tokens DATA [OPTION...]: what ebsp makes of it, without its name and the note.
tokens() { "$EBSP" data show --json "$@" | jq -c 'del(.data, .note)' | grep '"type":"text"'; }

# same DATA [OPTION...]: it gives the tokens of plain.txt.
same() {
    local want got
    want=$(tokens plain.txt)
    got=$(tokens "$@")
    [ "$got" = "$want" ]
}

refused() {
    expect 3 train gpt-small --dry-run --data "$1" "${@:3}"
    stderr_has "$2"
}

@test "another encoding is refused until a key names it" {
    local name line
    while read -r name line; do
        printf "$line\\n%.0s" {1..20} >plain.txt
        iconv -f UTF-8 -t "$name" plain.txt >other.txt
        refused other.txt 'name its encoding by --set data.encoding=NAME'
        same other.txt --set "data.encoding=$name"
        same plain.txt --set "data.encoding=$name"
    done <<'END'
GBK 今天天气很好，我们去公园。
shift_jis コンピュータ・テスト
ISO-2022-JP 今日は晴れです。
cp1251 Лодка плывёт в полдень.
CP850 Grüße für die Tür
END
    printf 'Id: 今天天气很好 (the weather in the park is fine today)\n%.0s' {1..20} | iconv -f UTF-8 -t GBK >mixed.txt
    refused mixed.txt 'it may be GB18030'
    iconv -f GBK -t ISO-2022-CN mixed.txt >escaped.txt
    refused escaped.txt 'name its encoding' --set data.type=text
    refused other.txt 'other.txt:1: bytes that are no character' --set data.encoding=UTF-8
    refused other.txt 'expected an encoding that' --set data.encoding=GBK//IGNORE
}

@test "a named encoding keeps backslashes, and yields only to clear signs" {
    iconv -f UTF-8 -t UTF-16LE plain.txt >other.txt
    same other.txt --set data.encoding=GBK
    echo 'C:\テスト' >>plain.txt
    iconv -f UTF-8 -t CP932 plain.txt >other.txt
    same other.txt --set data.encoding=shift_jis
    # The two bytes of this character are valid UTF-8, too.
    { echo 女 && printf 'a boat\n%.0s' {1..40}; } >plain.txt
    iconv -f UTF-8 -t GBK plain.txt >other.txt
    same other.txt --set data.encoding=GBK
}

@test "a normalizer may give more tokens than a text has bytes" {
    jq '.file | .normalizer = {type: "NFKD"} | .added_tokens = []' \
        "$EBSP_SRCDIR/tests/torch/tokens.json" >tokenizer.json
    printf 'ﷺ%.0s' {1..40} >long.txt
    tokens long.txt --set data.tokenizer=tokenizer.json
}

@test "a tokenizer may replace a string by nothing" {
    jq '.file | .normalizer = {type: "Replace", pattern: {String: "~"}, content: ""} |
        .decoder = .normalizer' "$EBSP_SRCDIR/tests/torch/tokens.json" >bpe.json
    printf 'a ~boat. %.0s' {1..200} >text.txt
    expect 0 train gpt-small --data text.txt --set data.tokenizer=bpe.json --dry-run
}

@test "a tokenizer may split at a string" {
    local name
    for name in 'String: "a"' 'Regex: "a"' 'String: "."' 'Regex: "\\."'; do
        jq ".file | .pre_tokenizer |= {type: \"Sequence\", pretokenizers:
            [{type: \"Split\", pattern: {$name}, behavior: \"Removed\"}, .]}" \
            "$EBSP_SRCDIR/tests/torch/tokens.json" >split.json
        tokens plain.txt --set data.tokenizer=split.json >>"${name%%:*}"
    done
    cmp String Regex
}

@test "a character may lie across two pieces of a file" {
    { printf a; yes 今天天气很好 | tr -d '\n' | head -c 1800000; } >plain.txt || true
    iconv -f UTF-8 -t GBK plain.txt >other.txt
    same other.txt --set data.encoding=GBK
    same plain.txt --set data.encoding=GBK
}

@test "Windows-1252 is read with a note, also from the cache" {
    printf 'Það var dimmt í húsinu á þessu kvöldi.\n%.0s' {1..20} | iconv -f UTF-8 -t CP1252 >old.txt
    for _ in 1 2; do
        expect 0 data show old.txt
        stdout_has 'it is no UTF-8: read as Windows-1252'
    done
    expect 0 simulate --train gpt-small --data old.txt --speeds 0.1 -n 1 --epochs 1 --set data.windows=12 \
        --set 'input=[12]' --set layers.h.repeat=1
    stderr_has 'read as Windows-1252'
    expect 0 data show old.txt --set data.encoding=latin-1
    [[ $output != *note* ]]
    # uchardet takes this for another Latin code page.
    printf 'België ligt niet naast Italië.\n%.0s' {1..20} >plain.txt
    iconv -f UTF-8 -t CP1252 plain.txt >old.txt
    same old.txt
}

@test "a table and its model keep the encoding that a key names" {
    { echo 大小,种类; printf '1,猫\n9,狗\n%.0s' {1..20}; } >utf8.csv
    iconv -f UTF-8 -t GBK utf8.csv >gbk.csv
    expect 0 train table --data gbk.csv --set data.encoding=GBK -r run -q -n 1 --epochs 1
    expect 0 predict run gbk.csv
    [[ $output == *猫* || $output == *狗* ]]
    expect 0 predict run utf8.csv
    iconv -f UTF-8 -t ISO-2022-CN utf8.csv >other.csv
    expect 0 eval run --all --data other.csv --set data.encoding=ISO-2022-CN
}

# table_of ENCODING WORD WORD: a table with these two classes.
table_of() { { echo size,kind && printf "1,$2\\n9,$3\\n%.0s" {1..20}; } | iconv -f UTF-8 -t "$1"; }

@test "the encoding of a table in another script is guessed, with a warning" {
    local name first second
    while read -r name first second; do
        table_of "$name" "$first" "$second" | gzip >t.csv.gz
        expect 0 data show t.csv.gz
        stdout_has "$first"
        stdout_has 'which is a guess (--set data.encoding=NAME names another)'
    done <<'END'
CP1251 Кошка Собака
CP1253 γάτα σκύλος
CP932 ねこです いぬです
GBK 今天天气很好 我们去公园
END
    expect 0 data show t.csv.gz --set data.encoding=GBK
    [[ $output != *guess* ]]
    expect 0 data show t.csv.gz --set data.rules=5
    stdout_has 'read as Windows-1252'
    table_of UTF-8 今天天气很好 我们去公园 >utf8.csv
    expect 0 data show utf8.csv --set data.test_path=t.csv.gz
    stdout_has 'read as GB18030'
    { gzip -dc t.csv.gz && yes 1,cat | head -n 1000 && printf '1,\xff\n'; } >broken.csv
    expect 3 data show broken.csv
    stderr_has 'read as GB18030, which is a guess'
    stderr_has 'broken.csv:1042: bytes that are no character'
}

# uchardet takes the repeated "ÇÃ" for a Korean character.
@test "a Western table with few words stays Windows-1252" {
    table_of CP1252 CRIAÇÃO no >t.csv
    expect 0 data show t.csv
    stdout_has CRIAÇÃO
}

@test "a run keeps the guess at an encoding, and a stored job gets none" {
    table_of CP1251 Кошка Собака >t.csv
    expect 0 train table --data t.csv -r run -q -n 1 --epochs 1
    stderr_has 'read as WINDOWS-1251, which is a guess'
    json_true run/job.json '.data.encoding == "WINDOWS-1251"'
    expect 0 predict run t.csv
    [[ $output == *Кошка* || $output == *Собака* ]]
    jq 'del(.data.encoding, .data.rules)' run/job.json >stored.json
    expect 0 data show stored.json
    stdout_has 'read as Windows-1252'
}

@test "JSON has a document in a field of each record" {
    jq -Rc '{id: 1e30, meta: {text: "}"}, text: .}' plain.txt >docs.jsonl
    printf '\n{"text": null}\r\n{"text": ""}' >>docs.jsonl
    jq -s . docs.jsonl >list.json
    jq -c '{content: .text}' docs.jsonl | gzip >other
    mkdir folder
    cp docs.jsonl folder
    echo '{"version": 1}' >folder/info.json
    echo '[1, 2]' >folder/sizes.json
    same docs.jsonl
    same list.json
    same other --set data.field=content
    same folder
    tokens docs.jsonl --set data.json=false | jq_true '.samples[0].text == "{"'
    tokens docs.jsonl --set data.rules=3 | jq_true '.samples[0].text == "{"'
    expect 0 train gpt-small --dry-run --data docs.jsonl --set data.windows=64
    expect 3 train table --data docs.jsonl
    stderr_has 'JSON lines, no table of text: save it as CSV'
}

@test "JSON Lines without the field are passed over, unless they are the data" {
    mkdir folder
    cp plain.txt folder/README
    printf '{"file": "a", "label": 1}\n%.0s' {1..99} >folder/metadata.jsonl
    head -2 folder/metadata.jsonl >folder/labels.jsonl
    echo '["a boat", "a bird"]' >folder/classes.json
    same folder
    expect 0 data show folder
    stdout_has 'passed over 3 of 4 files'
    echo '{"text": "a"}' >>folder/labels.jsonl
    refused folder 'labels.jsonl:3: the records before this one have no field "text"'
    jq -Rc '{content: .}' plain.txt >folder/labels.jsonl
    refused folder 'labels.jsonl:1: no field "text", but "content"; --set data.field=NAME'
    rm folder/{README,labels.jsonl}
    refused folder 'metadata.jsonl:1: no field "text", but "file"'
    rm folder/*
    jq -R . plain.txt | jq -s . >folder/all.json
    same folder
}

@test "texts may be plain strings, wrapped in a list, or in an inner field" {
    jq -R . plain.txt >strings.jsonl
    jq -s . strings.jsonl >strings.json
    jq '{text: .}' strings.json >column.json
    jq '{version: 1, data: map({text: .})}' strings.json >wrapped.json
    jq -c '{doc: {parts: [{text: .}]}}' strings.jsonl >inner.jsonl
    for name in strings.jsonl {strings,column,wrapped}.json; do
        same "$name"
    done
    refused inner.jsonl 'no field "text", but "doc.parts.text"'
    same inner.jsonl --set data.field=doc.parts.text
}

@test "the fourth rules read a folder as they always did" {
    mkdir folder
    cp plain.txt folder
    echo '{"text": "zzz", "score": NaN}' >folder/z.json
    same folder --set data.rules=4
    [ "$(tokens folder)" != "$(tokens plain.txt)" ]
    echo '{"doc": {"text": "zzz"}}' >folder/z.json
    same folder --set data.rules=4 --set data.field=doc.text
    mkdir folder/run
    echo zzz >folder/run/log
    touch folder/run/events.jsonl
    same folder
    tokens folder --set data.rules=4 >fourth
    [ "$(cat fourth)" != "$(tokens plain.txt)" ]
}

@test "half of an emoji is replaced and counted" {
    jq -Rc '{text: .}' plain.txt >docs.jsonl
    printf '%s\n' '{"text": "a \ud83d"}' '{"text": "\ude42 b\u0000\u0000c"}' >>docs.jsonl
    printf 'a \357\277\275\n\357\277\275 b\357\277\275\357\277\275c\n' >>plain.txt
    same docs.jsonl
    expect 0 data show docs.jsonl
    stdout_has 'a cut emoji or a zero character: 2'
}

@test "a binary file without a zero byte is passed over, but no text is" {
    local name line
    mkdir folder
    cp plain.txt folder
    printf %b "$(printf '\\x%x' {128..255})" >folder/key
    same folder
    mv folder/key folder/key.txt
    refused folder 'name its encoding'
    iconv -f UTF-8 -t UTF-32LE plain.txt >folder/key.txt
    expect 0 data show folder
    stdout_has 'UTF-32 that needs --set data.encoding'
    rm folder/key.txt
    while read -r name line; do
        printf "$line%.0s" {1..9} | iconv -f UTF-8 -t "$name" >folder/other
        refused folder folder/other:
    done <<'END'
GBK 今天天气很好，我们去公园。
CP932 コンピュータ・テスト
TIS-620 วันนี้อากาศดีมาก
KOI8-R Лодка плывёт в полдень.
IBM037 The boat sails at noon.
END
}

@test "ebsp eval warns of another text, and takes keys for it" {
    expect 0 train gpt-small --data plain.txt -r run -q -n 1 --epochs 1 --set data.windows=12 \
        --set 'input=[12]' --set layers.h.repeat=1 --set data.tokenizer=bytes
    mkdir folder
    printf '\1\0\2' >folder/key
    sed 's/boat/łódka/' plain.txt | iconv -f UTF-8 -t CP1250 >folder/polish.txt
    expect 0 eval run --data folder
    stderr_has 'passed over 1 of 2 files'
    stderr_has 'read as Windows-1252'
    expect 0 eval run --data folder/polish.txt --set data.encoding=CP1250
    [ -z "$stderr" ]
    jq -Rc '{content: .}' plain.txt >docs.jsonl
    expect 0 eval run --all --data docs.jsonl --set data.field=content
    expect 3 eval run --set data.fild=content
    expect 2 eval run --set epochs=2
    expect 2 eval run --set data.tokenizer=characters
}

@test "JSON may have what Python writes for numbers and cut emoji" {
    printf '%s\n' 'NaN \ud83d "🙂" -Infinity' >>plain.txt
    jq -aRc '{text: .}' plain.txt |
        sed 's/^{/{"a": [NaN, -Infinity, Infinity], "b": "\\ud83d\\ud83d\\ude42\\ude42", /' >docs
    echo '{"text": NaN}' >>docs
    same docs
}

@test "the token for the end stands between two records" {
    jq .file "$EBSP_SRCDIR/tests/torch/tokens.json" >tokenizer.json
    mkdir files
    echo 'one boat' | tee files/{a,b,c,d} >/dev/null
    printf '{"text": "one boat\\n"}\n%.0s' {1..4} >docs.jsonl
    tokens files --set data.tokenizer=tokenizer.json >want
    tokens docs.jsonl --set data.tokenizer=tokenizer.json | cmp - want
    grep -q endoftext want
}

@test "records may lie across two pieces of a file" {
    seq -f 'line number %g of the text' 40000 >plain.txt
    sed 's/.*/{"text": "&"}/' plain.txt >docs.jsonl
    same docs.jsonl
    echo '{"text": 1}' >>docs.jsonl
    refused docs.jsonl 'docs.jsonl:40001: expected a string in the field "text"'
}

@test "chats and damaged JSON are refused with their line" {
    echo '{"messages": [{"role": "user", "content": "hi"}]}' >chat
    refused chat 'chat:1: a chat'
    printf '{"text": "a"}\n{"text": "b\n{"text": "c"}\n' >broken
    refused broken 'broken:2: damaged JSON'
    echo '{"role": "cook", "story": "a b c d"}' >staff
    refused staff 'no field "text"'
    echo '{"Hello," she said}' >brace
    refused brace '--set data.json=false'
    printf '[{"text": "a"},\n' >short
    refused short 'its list has no end'
    printf '{"text": "a"}\nwords\n' >mixed
    refused mixed 'mixed:2: expected an object of JSON'
    printf '// remark\n{"text": "a"}\n' >remark.jsonl
    refused remark.jsonl 'remark.jsonl:1: expected an object of JSON'
    { echo '// remark' && jq -Rc '{id: 1, text: "a"}' plain.txt; } >remark.jsonl
    expect 3 data show remark.jsonl
    stderr_has 'remark.jsonl:1: expected an object of JSON'
}

@test "what is no text is refused by name, and passed over in a folder" {
    mkdir -p folder/__MACOSX
    cp plain.txt folder
    printf '%%PDF-1.4\nwords\n' >folder/a.pdf
    printf 'PK\3\4\0\0a.txt' >folder/b.zip
    printf '\3757zXZ\0' >folder/c.xz
    printf 'BZh91AY&SY' >folder/d.bz2
    tar -czf folder/e.tgz plain.txt
    refused folder/a.pdf 'a PDF document, no text'
    refused folder/b.zip 'a zip archive, no text: unpack it'
    refused folder/c.xz 'compressed by xz, no text: expand it'
    refused folder/d.bz2 'compressed by bzip2'
    refused folder/e.tgz 'a tar archive'
    printf '\1\0\2' >folder/f
    echo words | tee folder/desktop.ini >folder/__MACOSX/g
    ln -s nowhere folder/h
    same folder
    expect 0 data show folder
    stdout_has 'passed over 9 of 10 files: '
    stdout_has 'a.pdf (a PDF document)'
    rm folder/plain.txt
    refused folder 'no text; passed over 9 of 9 files'
}

@test "ebsp data show tells a text from a table" {
    expect 0 data show plain.txt
    stdout_has 'the first tokens'
    printf 'Roses are red, violets are blue,\nRain falls, it is wet,\nA b c, d e f,\n' >poem.txt
    expect 3 data show poem.txt
    stderr_has 'if it is a text: --set data.type=text'
    cat - plain.txt <<<'{{Infobox}}' >wiki.txt
    expect 0 data show wiki.txt
    touch empty.txt
    expect 3 data show empty.txt
    stderr_has 'empty.txt: no text'
    seq 40 | awk '{ print $1 % 7, $1 % 5, $1 % 2 }' >numbers.txt
    printf 'red,round,yes\nblue,flat,no\n%.0s' {1..20} >words.txt
    for name in numbers.txt words.txt; do
        expect 0 data show "$name"
        stdout_has '(csv)'
        expect 0 data show "$name" --set data.type=text
        stdout_has '(text)'
    done
}

@test "JSON Lines need no file ending, however long their first record is" {
    perl -e 'print qq({"text": "), "a red boat " x 140000, qq("}\n{"text": "sails"}\n)' | tee long >long.jsonl
    want=$(tokens long.jsonl)
    [ "$(tokens long)" = "$want" ]
}

@test "ebsp eval tells that the data of a run have changed" {
    expect 0 train gpt-small --data plain.txt -r run -q -n 1 --epochs 1 --set data.windows=12 \
        --set 'input=[12]' --set layers.h.repeat=1 --set data.validation=0.2
    expect 0 eval run
    [[ $stderr != *changed* ]]
    sed -i 's/boat/bird/' plain.txt
    expect 0 eval run
    stderr_has "plain.txt: the data have changed since the run"
}

@test "a word that a tokenizer cannot write is named" {
    echo '{"model": {"type": "WordLevel", "vocab": {"The": 0}, "unk_token": "?"},
        "pre_tokenizer": {"type": "Whitespace"}}' >words.json
    refused plain.txt 'plain.txt: the tokenizer has no token for "boat"' --set data.tokenizer=words.json
}
