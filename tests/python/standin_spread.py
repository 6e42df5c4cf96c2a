# SPDX-License-Identifier: Apache-2.0
"""A language model that device_map spreads over all cards of its worker. It is
trained in each of some ways, alone and then in the run."""
import gc
import sys
import tempfile

import standin  # noqa: F401
import torch
import transformers
from accelerate import Accelerator
from torch.utils.data import DataLoader

import ebsp.torch as ebsp
from common import passed
from ebsp.transformers import join as join_trainer

BATCH, CLIP = 8, 0.1
torch.manual_seed(0)
DATA = [{"input_ids": x, "labels": x} for x in torch.randint(64, (48, 6))]
folder = tempfile.mkdtemp(dir=".")
transformers.LlamaForCausalLM(transformers.LlamaConfig(
    vocab_size=64, hidden_size=64, intermediate_size=256, num_hidden_layers=4,
    num_attention_heads=2)).save_pretrained(folder)


def accelerate(model, opt, joins):
    accelerator = Accelerator()
    model, opt, loader = accelerator.prepare(model, opt,
                                             DataLoader(DATA, BATCH))
    for batch in ebsp.join(model, opt, loader) if joins else loader:
        accelerator.backward(model(**batch).loss)
        accelerator.clip_grad_norm_(model.parameters(), CLIP)
        opt.step()
        opt.zero_grad()


def trainer(model, opt, joins, **options):
    args = transformers.TrainingArguments(
        folder, per_device_train_batch_size=BATCH, max_grad_norm=CLIP,
        num_train_epochs=1, save_strategy="no", disable_tqdm=True, **options)
    if not joins:
        args._n_gpu = 1  # the stand-in has no DataParallel
    made = transformers.Trainer(model, args, train_dataset=DATA,
                                optimizers=(opt, None))
    if joins:
        join_trainer(made)
    made.train()


def windows(model, opt, joins):
    trainer(model, opt, joins, gradient_accumulation_steps=3,
            gradient_checkpointing=True)


def train(way, joins):
    """The way "unspread" is the Trainer with the model on the first card."""
    gc.collect()
    is_spread = way != "unspread"
    model = transformers.AutoModelForCausalLM.from_pretrained(
        folder, device_map="auto" if is_spread else 0,
        attn_implementation="eager", use_kernels=False)
    assert len({x.device for x in model.parameters()}) == (
        torch.cuda.device_count() if is_spread else 1)
    opt = torch.optim.AdamW(model.parameters(), 0.01, eps=1e-3)
    (globals()[way] if is_spread else trainer)(model, opt, joins)
    return [x.detach().cpu() for x in model.parameters()]


alone = {way: train(way, joins=False) for way in sys.argv[1:]}
for way, expected in alone.items():
    torch.testing.assert_close(train(way, joins=True), expected, rtol=0,
                               atol=1e-5)
passed()
