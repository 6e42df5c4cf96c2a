# SPDX-License-Identifier: Apache-2.0
"""fine_tune.py MODEL full|qlora FOLDER: fine-tunes a language model with the
Trainer, and knows nothing of ebsp.

fine_tune.py compare ALONE OTHER MOST: fails if the weights in two such folders
are further apart than MOST times the way that the first ones have moved.
"""
import sys

import torch
from safetensors.torch import load_file, save_file

STEPS, BATCH = 8, 4


def load_model(name, way):
    from peft import LoraConfig, get_peft_model
    from transformers import AutoModelForCausalLM, BitsAndBytesConfig
    if way == "full":
        return AutoModelForCausalLM.from_pretrained(name, dtype=torch.float32)
    base = AutoModelForCausalLM.from_pretrained(
        name, dtype=torch.float32, quantization_config=BitsAndBytesConfig(
            load_in_4bit=True, bnb_4bit_quant_type="nf4"))
    return get_peft_model(base, LoraConfig(
        r=16, target_modules="all-linear", task_type="CAUSAL_LM"))


def save_trained(model, path):
    save_file({name: x.detach() for name, x in model.named_parameters()
               if x.requires_grad}, path)


def train(name, way, folder):
    from transformers import (AutoTokenizer, DataCollatorForLanguageModeling,
                              Trainer, TrainingArguments)
    torch.manual_seed(0)
    tokenizer = AutoTokenizer.from_pretrained(name)
    tokens = tokenizer(" ".join(torch.nn.Module.__doc__.split()))["input_ids"]
    model = load_model(name, way)
    trainer = Trainer(
        model, TrainingArguments(
            folder, per_device_train_batch_size=BATCH, max_steps=STEPS,
            gradient_accumulation_steps=2, save_strategy="no", use_cpu=True,
            optim="adamw_torch_fused" if way == "full" else "adamw_bnb_8bit",
            logging_steps=1, report_to=[], disable_tqdm=True),
        train_dataset=[{"input_ids": tokens[3 * i:3 * i + 6 + i % 5]}
                       for i in range(2 * STEPS * BATCH)],
        data_collator=DataCollatorForLanguageModeling(tokenizer, mlm=False))
    if folder == "alone":
        save_trained(model, "first.safetensors")
    trainer.train()
    if trainer.is_world_process_zero():
        save_trained(model, f"{folder}/last.safetensors")


def measure(a, b):
    assert a.keys() == b.keys()
    return sum(float(torch.dist(a[name], b[name])) ** 2 for name in a) ** 0.5


def compare(alone, other, most):
    wanted = load_file(f"{alone}/last.safetensors")
    moved = measure(load_file("first.safetensors"), wanted)
    apart = measure(load_file(f"{other}/last.safetensors"), wanted)
    print(f"# the weights moved by {moved:.3g}, and differ by {apart:.3g}")
    assert apart < float(most) * moved


if sys.argv[1] == "compare":
    compare(*sys.argv[2:])
else:
    train(*sys.argv[1:])
