# SPDX-License-Identifier: Apache-2.0
"""The files that TRL's command `trl sft` reads, and the results in those that
it writes. The argument is `before` or `after`."""
import json
import sys
from pathlib import Path

import torch
from safetensors.torch import load_file

import tiny


def before():
    tiny.llama().save_pretrained("model")
    tiny.tokenizer().save_pretrained("model")
    Path("texts").mkdir()
    Path("texts", "train.jsonl").write_text("".join(
        json.dumps({"text": tiny.text()}) + "\n" for _ in range(32)))
    Path("sft.yaml").write_text(json.dumps(tiny.arguments(
        model_name_or_path="../model", dataset_name="../texts",
        save_strategy="steps", save_steps=4)))


def after():
    old, new = (load_file(f"{x}/model.safetensors")
                for x in ("../model", "output"))
    tiny.result("movement", torch.cat([(new[x] - old[x]).flatten()
                                       for x in sorted(old)]))
    state = Path("output", "checkpoint-4", "trainer_state.json").read_text()
    tiny.give_logs(json.loads(state)["log_history"])


globals()[sys.argv[1]]()
