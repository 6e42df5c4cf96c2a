#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=live
# A program that joins by itself leaves one set of results.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python
load ../tools/stand-in-ssh

# alone NAMING: leaves the reference in alone/, and enters an empty folder.
alone() {
    need_newest_python
    mkdir alone project temporary
    export TMPDIR=$PWD/temporary
    script=("$python" "$programs/results.py" "$1" accelerate)
    (cd alone && "${script[@]}")
    cd project || return
}

list_files() { (cd "$1" && find . | sed -E 's/v[0-9]{9,}/CLOCK/' | sort); }

has_one_set() {
    diff <(list_files ../alone) <(list_files .)
    cmp ../alone/out/*/log.txt out/*/log.txt
    [ "$(<data/fetches)" = fetched ]
    [ -z "$(find "$TMPDIR" -name 'ebsp-*')" ]
}

is_from_lead() {
    has_one_set
    cmp ../alone/out/*/results.csv out/*/results.csv
    [ "$(cat out/*/{args.txt,done,*/writer})" = 00000000 ]
}

@test "two workers start once, and leave the files of the program alone" {
    alone counter
    expect 0 run -r ../run -n 2 -- "${script[@]}"
    [[ $stderr != *@(starts again|same file)* ]]
    [ ! -e ../run/ebsp-spare ]
    is_from_lead
}

# bats test_tags=extra
@test "three workers leave one folder that the clock has named" {
    alone clock
    expect 0 run -r ../run -n 3 -- "${script[@]}"
    is_from_lead
    [[ $(cat ../run/ebsp-spare/*/out/v*/args.txt) == @(12|21) ]]
}

# bats test_tags=extra
@test "a worker that clears the folder at its start deletes nothing of the lead" {
    alone fixed
    expect 0 run -r ../run -n 2 -p balance -- "${script[@]}"
    is_from_lead
}

# bats test_tags=extra
@test "with --no-protect-files each worker keeps a folder" {
    alone retry
    expect 0 run -r ../run -n 2 -p balance --no-protect-files -- "${script[@]}"
    [ "$(echo out/*)" = 'out/v0 out/v1' ]
}

# bats test_tags=extra
@test "a successor goes on in the lost lead's folder, with the checkpoint that was due" {
    alone clock
    expect 0 run -r ../run -n 2 -p balance --on-worker-loss drop -- "${script[@]}" dies
    stderr_has 'the results go on in "out/v'
    stdout_has 'apart from what the lost lead had not yet written to "log.txt"'
    has_one_set
    [ "$(cat out/*/checkpoint-{6,8,10}/writer out/*/done)" = 0111 ]
}

# interrupt_and_resume COMMAND...: it makes ../held, and waits for ../go.
interrupt_and_resume() {
    bg ../log ebsp run -r ../run -n 2 -p balance -- "$@"
    local pid=$!
    wait_for ../held held 120
    ebsp ctl ../run stop
    touch ../go
    finish "$pid"
    [ ! -e "$(echo out/*)/checkpoint-14" ]
    stat -c '%n %y' out/*/checkpoint-[468]/* >../before
    expect 0 run --resume ../run
    stat -c '%n %y' out/*/checkpoint-[468]/* | cmp - ../before
}

# bats test_tags=extra
@test "a resumed Trainer goes on in its first folder, and in a callback's log" {
    need_newest_python
    mkdir project
    cd project
    cat >train.py <<'END'
import os, time, torch, transformers as t
os.makedirs(out := f"out/v0-{time.time_ns()}")
class Net(torch.nn.Linear):
    def forward(self, x): return {"loss": super().forward(x).square().mean()}
class Log(t.TrainerCallback):
    def on_train_begin(self, *_, **__): self.file = open(f"{out}/log", "w")
    def on_step_end(self, args, state, control, **_):
        print(state.global_step, file=self.file)
        if state.global_step == 9:
            os.system("echo held >../held; until [ -e ../go ]; do sleep 0.05; done")
t.Trainer(Net(4, 1), t.TrainingArguments(out, max_steps=14, save_steps=2, report_to="none"),
          train_dataset=[{"x": torch.ones(4)}] * 32, callbacks=[Log]).train()
END
    interrupt_and_resume "$python" train.py
    seq 14 | cmp - "$(echo out/*)/log"
}

# write_trainer RANK: its first checkpoint is the best one.  The worker for which
# the variable RANK is 0 is killed before it saves the second.
write_trainer() {
    need_newest_python
    cat >train.py <<END
import os, time, torch, transformers as t
os.makedirs(out := f"out/v0-{time.time_ns()}")
class Net(torch.nn.Linear):
    def forward(self, x, labels):
        if not self.training: print(trainer.state.global_step, file=open(f"{out}/seen", "a"))
        return {"loss": (super().forward(x) - labels).square().mean()}
class Killer(t.TrainerCallback):
    def on_evaluate(self, args, state, control, **_):
        if state.global_step == 4 and os.getenv($1) == "0": os._exit(1)
rows = lambda y: [{"x": torch.ones(4), "labels": torch.tensor([y])}] * 16
trainer = t.Trainer(Net(4, 1), t.TrainingArguments(
    out, max_steps=6, learning_rate=0.02, eval_strategy="steps", eval_steps=2,
    save_steps=2, load_best_model_at_end=True, report_to="none"),
    train_dataset=rows(5.0), eval_dataset=rows(-5.0), callbacks=[Killer])
trainer.train()
trainer.save_model()
END
}

loses_trainer() {
    write_trainer "$1"
    expect 0 run -r run -n 2 -p balance --on-worker-loss drop -- "$python" train.py
}

# bats test_tags=extra
@test "a Trainer's successor finds the best model in the lost lead's folder" {
    loses_trainer '"EBSP_" + "RANK"'
    [ "$(find out -mindepth 1 -maxdepth 1 | wc -l)" -eq 1 ]
    cmp out/*/{.,checkpoint-2}/model.safetensors
    [ -e "$(echo out/*)/checkpoint-4" ] || stdout_has 'may not have saved after step 4'
}

# bats test_tags=extra
@test "a successor with a folder of its own says where the best model is" {
    loses_trainer '"EBSP_RANK"'
    stdout_has 'different from the script alone, because the lead worker lacks the best'
    stderr_has "$(dirname out/*/checkpoint-2)\""
}

# bats test_tags=extra
@test "a worker that evaluates for all writes real files" {
    write_trainer '"NOBODY"'
    script_lockstep_times 0+0.03 0+0.01
    expect 0 run -r run -n 2 -p balance:leave_out=0 -- "$python" train.py
    stderr_has 'evaluates for all'
    [[ $stderr != *'same file'* ]]
    [ "$(xargs <"$(echo out/*)/seen")" = '2 2 4 4 6 6' ]
}

# bats test_tags=extra
@test "a slow lead hands over only to a worker with its folder" {
    local rests=$EBSP_BUILDDIR/tests/tools/restless.so:rest=3,who=0
    make_ssh
    write_trainer '"NOBODY"'
    expect 0 run -r near -n 2 -p "$rests" -- "$python" train.py
    stderr_has 'takes over the lead'
    cmp "$(echo out/*)"/{.,checkpoint-2}/model.safetensors
    mkdir project
    cd project
    sed 's/_steps=2/_steps=6/' ../train.py >train.py
    expect 0 run -r ../far -p "$rests" --ssh ../ssh --hosts local,127.0.0.1 --send . \
        -- "$python" train.py
    [[ $stderr != *'takes over the lead'* ]]
}

# bats test_tags=extra
@test "the results of a successor on another host come home" {
    make_ssh
    alone counter
    expect 0 run -r ../run -p balance --ssh ../ssh --hosts local,127.0.0.1 --send . \
        --on-worker-loss drop -- "${script[@]}" dies
    stderr_has "the earlier lead's files, which are on"
    [ "$(cat ../run/files/127.0.0.1/out/v0/{checkpoint-{6,8}/writer,done})" = 111 ]
    [ "$(<out/v0/checkpoint-6/writer)" = 0 ]
}

# bats test_tags=extra
@test "prepared data are there whenever their flag is" {
    alone counter
    cat >train.py <<END
import os, runpy, torch
for name in "all", f"own{'x' * int(os.environ['EBSP_' + 'RANK'])}":
    if not os.path.exists(f"{name}.done"):
        os.mkdir(name)
        for path in f"{name}/rows", f"{name}.done": open(path, "w").close()
    assert os.path.exists(f"{name}/rows")
runpy.run_path("$programs/results.py")
END
    expect 0 run -r ../run -n 2 --on-worker-loss abort -- "$python" train.py counter accelerate
    ls {all,own,ownx}{/rows,.done}
    [ "$(echo out/*)" = out/v0 ]
}

# bats test_tags=extra
@test "behind a launcher the workers import at the same time, and keep their own folders" {
    alone counter
    mkfifo ../met
    cat >train.py <<END
import os, runpy
me = os.environ["EBSP_" + "RANK"]
assert not os.system("timeout 240 " + ("cat ../met" if me == "0" else "tee ../met"))
import torch
os.mkdir("own" + "x" * int(me))
runpy.run_path("$programs/results.py")
END
    expect 0 run -r ../run -n 2 --on-worker-loss abort -- \
        "$python" -m accelerate.commands.launch train.py counter accelerate
    [ "$(echo out/* own*)" = 'out/v0 own ownx' ]
}
