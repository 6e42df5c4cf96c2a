# SPDX-License-Identifier: Apache-2.0
"""A loop for many GPUs: it divides by the labels of all processes, gathers
figures, and ends when one process sets the trigger."""
import accelerate
import tiny
import torch

torch.manual_seed(0)
accelerator = accelerate.Accelerator(cpu=True)
model = torch.nn.Linear(1, 1)
model, opt, loader = accelerator.prepare(
    model, torch.optim.SGD(model.parameters(), 1e-4),
    torch.utils.data.DataLoader(torch.arange(24.0)[:, None], 8))
before, figures = tiny.values(model), []
for epoch in range(3):
    for x in loader:
        first = accelerator.process_index * len(x)
        assert accelerator.gather(x)[first:first + len(x)].equal(x)
        errors, has_label = model(x).square(), x % 3 == 0
        n_labels = accelerator.gather(has_label.sum()).sum()
        accelerator.backward((errors * has_label).sum()
                             * accelerator.num_processes / n_labels)
        opt.step()
        opt.zero_grad()
        mean = errors.detach().mean()
        figures += [accelerator.gather(mean.repeat(8)).mean(),
                    accelerator.reduce(mean, "mean"),
                    accelerator.reduce(x.sum(), "sum"),
                    accelerator.gather_for_metrics(x)[-1]]
        if epoch == 1 and (x == 15).any():
            accelerator.set_trigger()
        if stops := accelerator.check_trigger():
            break
    if stops:
        break
tiny.result("figures", figures)
tiny.result("movement", tiny.values(model) - before)
