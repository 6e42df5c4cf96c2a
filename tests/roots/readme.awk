# SPDX-License-Identifier: Apache-2.0
# Turns a README into a script that ends at the first command that fails.  The
# blocks of sh have the commands, and a block of json is saved as job.json.
# Commands that match the regular expression in WITHOUT are left out.
BEGIN { print "set -v -o pipefail" }
/^```/ {
    if (kind == "json")
        print "END"
    kind = substr($0, 4)
    if (kind == "json")
        print "cat >job.json <<'END'"
    next
}
kind == "json"
kind == "sh" && NF {
    command = command $0
    if (sub(/\\$/, "", command))
        next
    if (ENVIRON["WITHOUT"] != "" && command ~ ENVIRON["WITHOUT"]) {
        print "# left out: " command
    } else {
        # set -e would overlook a failure on the left of &&.
        print command "\n[ $? -eq 0 ] || exit 1"
        typed++
    }
    command = ""
}
END { if (!typed) print "echo 'the README has no command to type'; exit 1" }
