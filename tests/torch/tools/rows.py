# SPDX-License-Identifier: Apache-2.0
"""The rows of the table in TESTED TOOLS of ebsp-tools(7); table.py runs them.
Each has a case of the same name in tests/bats/tools.bats.

A row has a small script in this folder, which runs alone and under ebsp:

* It makes up its data, downloads nothing, and seeds all that it draws. Its
  working folder is an empty one. Random numbers in a pass, such as those of
  dropout, differ between workers, so it has none.
* It takes a few steps of plain SGD on mini-batches of 8 samples, which are cut
  into shares of 6 and 2. Under --ddp it asks for 4 samples in each rank.
* It calls `tiny.result("movement", after - before)` with its parameters, and
  `tiny.result(NAME, numbers)` for each figure that the tool logs. For a
  Trainer of transformers `tiny.train(trainer)` does both.
* It has no more lines for ebsp than a user needs; the import is not counted.

If a row has a command, that trains in place of the script. The script is then
run with the argument `before` in the folder above the working ones, to make
the command's files, and with `after` in each working folder, for the results.
"""
from typing import NamedTuple


class Row(NamedTuple):
    name: str  # for the command line of table.py
    title: str  # for the manual, with ", --ddp" at most 24 characters
    package: str  # the tool, by its name in the package index
    script: str  # with its arguments
    lines: int = 0  # that a user has to change
    # Options of `ebsp run`. With --ddp, torchrun runs the reference.
    options: str = ""
    # What stands before the script in both runs: `python`, or a command of
    # the environment such as `accelerate launch`.
    launcher: str = "python"
    command: str = ""  # of the environment, which trains in the script's place
    reference: str = ""  # another command for the run without ebsp
    # If the result may differ, a message of the run has to match this pattern.
    says: str = ""
    needs: str = ""  # further packages that tests/newest-python lacks
    # Requirements that replace packages of the environment for this row.
    pins: str = ""


_FOR_EARLY_5 = "huggingface_hub<2 tokenizers<0.23 kernels<0.13"
# These rows accumulate, and their first windows would go to worker 0 whole.
_CUT = "--mini-batches cut"
_SFT = "--config ../sft.yaml --per_device_train_batch_size"

ROWS = [
    # transformers
    Row("class_weights", "Trainer, class weights", "transformers",
        "class_weights.py"),
    Row("glue", "BERT classifier, AdamW", "transformers", "trainers.py glue"),
    Row("seq2seq", "Seq2SeqTrainer, generate", "transformers",
        "trainers.py seq2seq", options=_CUT),
    Row("best_model", "Trainer, best model", "transformers",
        "trainers.py best_model"),
    Row("transformers_4", "Trainer", "transformers", "trainer.py",
        pins="transformers<5 huggingface_hub<1 tokenizers<0.23",
        needs="requests"),
    Row("transformers_5_2", "Trainer", "transformers", "trainer.py",
        pins=f"transformers==5.2.* {_FOR_EARLY_5}", needs="httpx"),
    Row("transformers_5_8", "Trainer", "transformers", "trainer.py",
        pins=f"transformers==5.8.* {_FOR_EARLY_5}", needs="httpx"),

    # TRL
    Row("sft_packing", "SFT, packing", "trl", "sft_variants.py packing"),
    Row("sft_lora", "SFT, completions, LoRA", "trl", "sft_variants.py lora",
        options=_CUT),
    Row("sft_mixtral", "SFT, Mixtral", "trl", "sft_variants.py mixtral"),
    Row("sft", "SFT", "trl", "sft.py"),
    Row("trl_sft", "trl sft --config", "trl", "sft_command.py",
        command=f"trl sft {_SFT} 8"),
    Row("dpo", "DPO", "trl", "dpo.py"),
    Row("grpo", "GRPO", "trl", "grpo.py GRPO"),
    Row("grpo_bnpo", "GRPO, loss_type bnpo", "trl", "grpo.py GRPO bnpo",
        says="differs.*bnpo"),
    Row("rloo", "RLOO", "trl", "grpo.py RLOO"),

    # sentence-transformers
    Row("cosine", "cosine loss, evaluator", "sentence-transformers",
        "cosine.py", needs="datasets"),
    Row("in_batch_negatives", "in-batch negatives", "sentence-transformers",
        "in_batch_negatives.py", needs="datasets"),

    # accelerate
    Row("clm", "language model, own loop", "accelerate", "clm.py"),
    Row("accelerate_launch", "accelerate launch", "accelerate", "clm.py",
        launcher="accelerate launch --num_processes 1"),
    Row("skip_first_batches", "skip_first_batches", "accelerate", "clm.py 2"),
    Row("accelerate_trigger", "set_trigger", "accelerate",
        "accelerate_trigger.py"),

    # Lightning
    Row("lightning_empty_share", "a share without a loss", "lightning",
        "lightning_empty_share.py"),
    Row("pytorch_lightning", "Trainer", "pytorch_lightning",
        "pytorch_lightning_name.py"),
    Row("fabric", "Fabric", "lightning", "fabric.py"),

    # --ddp
    Row("ddp_lightning", "Trainer", "lightning", "ddp_lightning.py",
        options="--ddp"),
    Row("ddp_classifier", "BERT classifier", "transformers",
        "ddp_classifier.py", options="--ddp"),
    Row("ddp_dpo", "DPO", "trl", "ddp_preferences.py", options="--ddp"),
    # `trl` and its child each open a process group, and under torchrun the
    # second one can hang.
    Row("ddp_trl_sft", "trl sft --config", "trl", "sft_command.py",
        options="--ddp", command=f"trl sft {_SFT} 4",
        reference=f"python -m trl.scripts.sft {_SFT} 4"),
    Row("ddp_trl_module", "trl.scripts.sft", "trl", "sft_command.py",
        options="--ddp", command=f"python -m trl.scripts.sft {_SFT} 4"),

    # loops of one's own, and other frameworks
    Row("small_worker_first", "both workers fail", "torch",
        "small_worker_first.py", lines=1, options="--max-restarts 1 -r run"),
    Row("fcos", "FCOS", "torchvision", "detection.py FCOS", lines=1,
        says="not checked"),
    Row("retinanet", "RetinaNet", "torchvision", "detection.py RetinaNet",
        lines=1),
    Row("pyg", "a loss over nodes", "torch_geometric", "graphs.py", lines=2),
    Row("diffusers", "UNet, EMA, given noise", "diffusers", "diffusion.py",
        lines=1),
    Row("ultralytics", "InfiniteDataLoader", "ultralytics", "yolo_loader.py",
        lines=1),
    Row("keras", "fit, shuffled", "keras", "example.py with_keras.py",
        lines=5),
    Row("keras_optimizer", "fit, optimizer joined", "keras",
        "keras_optimizer.py", lines=1, says="cannot drive"),
    Row("fastai", "Learner", "fastai", "learner.py", lines=4),
    Row("jax", "optax", "jax", "example.py with_jax.py", lines=8,
        needs="optax"),
    Row("jupyter", "jupyter execute", "nbclient", "notebook.py", lines=1,
        needs="ipykernel"),
]
