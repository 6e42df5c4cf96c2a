# SPDX-License-Identifier: Apache-2.0
"""A small transformer learns to predict the next byte of a text.

    python3 transformer.py [TEXT_FILE]
    ebsp run -n 2 -- python3 transformer.py [TEXT_FILE]

It shows a schedule per step, clipped gradients and a reported training loss.
Without a file it makes up sentences.
"""
import random
import sys
from pathlib import Path

import torch
import torch.nn.functional as F
from torch import nn
from torch.utils.data import DataLoader

import ebsp.torch as ebsp

EPOCHS, CONTEXT, WIDTH = 2, 16, 32


class Transformer(nn.Module):
    def __init__(self, n_tokens):
        super().__init__()
        self.token = nn.Embedding(n_tokens, WIDTH)
        self.position = nn.Parameter(torch.randn(CONTEXT, WIDTH))
        self.block = nn.TransformerEncoderLayer(WIDTH, 2, 2 * WIDTH)
        self.head = nn.Linear(WIDTH, n_tokens)
        future = torch.full((CONTEXT, CONTEXT), -torch.inf).triu(1)
        self.register_buffer("future", future)

    def forward(self, windows):
        """The loss on windows of the shape (batch, CONTEXT + 1)."""
        x = (self.token(windows[:, :-1]) + self.position).transpose(0, 1)
        logits = self.head(self.block(x, self.future))  # (time, batch, token)
        return F.cross_entropy(logits.permute(1, 2, 0), windows[:, 1:])


def make_up_text():
    pick = random.Random(0).choice  # all workers make the same data
    who = ["the fast worker", "a slow machine", "every gradient", "my policy"]
    does = ["waits for", "overtakes", "follows", "meets"]
    return "".join(f"{pick(who)} {pick(does)} {pick(who)}. "
                   for _ in range(400)).encode()


def main():
    device = "cuda" if torch.cuda.is_available() else "cpu"
    torch.manual_seed(0)
    text = Path(sys.argv[1]).read_bytes() if sys.argv[1:] else make_up_text()
    alphabet, tokens = torch.tensor(list(text)).unique(return_inverse=True)
    windows = tokens.unfold(0, CONTEXT + 1, CONTEXT)
    n_test = min(len(windows) // 10, 1000)
    train = DataLoader(windows[n_test:], 16, shuffle=True)

    model = Transformer(len(alphabet)).to(device)
    opt = torch.optim.AdamW(model.parameters())
    schedule = torch.optim.lr_scheduler.OneCycleLR(
        opt, max_lr=0.02, total_steps=EPOCHS * len(train))
    train = ebsp.join(model, opt, train, epochs=EPOCHS, schedule=schedule)
    for epoch in range(EPOCHS):
        model.train()
        for batch in train:
            opt.zero_grad()
            loss = model(batch.to(device))
            loss.backward()
            nn.utils.clip_grad_norm_(model.parameters(), 1.0)
            ebsp.tell(train_loss=loss.item())
            opt.step()
            schedule.step()
        if ebsp.evaluates():
            with torch.no_grad():
                loss = model.eval()(windows[:n_test].to(device))
            print(f"epoch {epoch}: loss {loss:.4f}")
            ebsp.tell(test_loss=loss, perplexity=loss.exp())


if __name__ == "__main__":
    main()
