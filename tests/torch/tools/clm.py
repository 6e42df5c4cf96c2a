# SPDX-License-Identifier: Apache-2.0
"""A language model in a loop of accelerate, with accumulation. An argument
skips so many mini-batches, as a script does that resumes inside an epoch."""
import sys

import accelerate
import torch

import tiny

accelerator = accelerate.Accelerator(cpu=True, gradient_accumulation_steps=2)
model = tiny.llama()
blocks = torch.randint(2, len(tiny.VOCABULARY), (48, 6))
model, opt, loader = accelerator.prepare(
    model, torch.optim.SGD(model.parameters(), 0.1),
    torch.utils.data.DataLoader(blocks, 8, shuffle=True))
before = tiny.values(model)
first = (accelerator.skip_first_batches(loader, int(sys.argv[1]))
         if sys.argv[1:] else loader)
for epoch in first, loader:
    for tokens in epoch:
        with accelerator.accumulate(model):
            accelerator.backward(model(tokens, labels=tokens).loss)
            opt.step()
            opt.zero_grad()
tiny.result("movement", tiny.values(model) - before)
