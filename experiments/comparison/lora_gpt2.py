# SPDX-License-Identifier: Apache-2.0
"""An ordinary script for LoRA on GPT-2, which knows nothing of ebsp.

Its arguments are the model's folder, a file with windows of tokens, and those
of TrainingArguments.
"""
import json
import sys
from pathlib import Path

import peft
import transformers

parser = transformers.HfArgumentParser(transformers.TrainingArguments)
arguments, = parser.parse_args_into_dataclasses(sys.argv[3:])
transformers.set_seed(arguments.seed)
model = peft.get_peft_model(
    transformers.AutoModelForCausalLM.from_pretrained(sys.argv[1]),
    peft.LoraConfig(task_type="CAUSAL_LM", r=8, lora_alpha=8,
                    fan_in_fan_out=True))
windows = json.loads(Path(sys.argv[2]).read_text())
trainer = transformers.Trainer(
    model, arguments,
    train_dataset=[{"input_ids": x, "labels": x} for x in windows])
trainer.train()
trainer.save_model()
