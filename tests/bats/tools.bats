#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# bats file_tags=slow,plain
# Each row of TESTED TOOLS in ebsp-tools(7) gives the model and the logged
# figures of its script alone, or the run says why not.  A case installs
# only what its row needs, so `bats -f '^sft$'` runs one by itself.
# shellcheck disable=SC2154 # variables of the loaded files
load ebsp
load python

# An installation may take long, and table.py limits each command that trains.
unset BATS_TEST_TIMEOUT

# row_holds: runs the row of tests/torch/tools/rows.py that has the case's name.
row_holds() {
    need_newest_python
    # In the test's own home, PyTorch and the tool would be installed each time.
    XDG_CACHE_HOME=$users_cache \
        /usr/bin/python3 "$EBSP_SRCDIR/tests/torch/tools/table.py" \
        --ebsp "$EBSP" "$BATS_TEST_DESCRIPTION"
}

@test "class_weights" { row_holds; }
@test "glue" { row_holds; }
@test "seq2seq" { row_holds; }
@test "best_model" { row_holds; }
@test "transformers_4" { row_holds; }
@test "transformers_5_2" { row_holds; }
@test "transformers_5_8" { row_holds; }
@test "sft_packing" { row_holds; }
@test "sft_lora" { row_holds; }
@test "sft_mixtral" { row_holds; }
@test "sft" { row_holds; }
@test "trl_sft" { row_holds; }
@test "dpo" { row_holds; }
@test "grpo" { row_holds; }
@test "grpo_bnpo" { row_holds; }
@test "rloo" { row_holds; }
@test "cosine" { row_holds; }
@test "in_batch_negatives" { row_holds; }
@test "clm" { row_holds; }
@test "accelerate_launch" { row_holds; }
@test "skip_first_batches" { row_holds; }
@test "accelerate_trigger" { row_holds; }
@test "lightning_empty_share" { row_holds; }
@test "pytorch_lightning" { row_holds; }
@test "fabric" { row_holds; }
@test "ddp_lightning" { row_holds; }
@test "ddp_classifier" { row_holds; }
@test "ddp_dpo" { row_holds; }
@test "ddp_trl_sft" { row_holds; }
@test "ddp_trl_module" { row_holds; }
@test "small_worker_first" { row_holds; }
@test "fcos" { row_holds; }
@test "retinanet" { row_holds; }
@test "pyg" { row_holds; }
@test "diffusers" { row_holds; }
@test "ultralytics" { row_holds; }
@test "keras" { row_holds; }
@test "keras_optimizer" { row_holds; }
@test "fastai" { row_holds; }
@test "jax" { row_holds; }
@test "jupyter" { row_holds; }
