# SPDX-License-Identifier: Apache-2.0
"""TRL's SFTTrainer with further settings; the argument names them."""
import sys

import datasets
import peft
import trl

import tiny


def make(model, rows, adapter=None, **settings):
    return trl.SFTTrainer(
        model, trl.SFTConfig(**tiny.arguments(**settings)),
        train_dataset=datasets.Dataset.from_list(rows), peft_config=adapter,
        processing_class=tiny.tokenizer())


def list_texts(n):
    return [{"text": tiny.text()} for _ in range(n)]


def packing():
    return make(tiny.llama(), list_texts(96), packing=True, max_length=16,
                packing_strategy="wrapped")


def lora():
    rows = [{"prompt": tiny.text() + " ", "completion": tiny.text()}
            for _ in range(64)]
    return make(tiny.llama(), rows, peft.LoraConfig(r=2),
                gradient_accumulation_steps=2)


def mixtral():
    return make(tiny.transformer(
        "MixtralForCausalLM", num_key_value_heads=2, num_local_experts=4,
        output_router_logits=True), list_texts(32))


trainer = globals()[sys.argv[1]]()
tiny.train(trainer)
