# SPDX-License-Identifier: Apache-2.0
"""A convolutional network learns the direction of stripes in noisy images.

    python3 classifier.py
    ebsp run -n 2 -p balance -- python3 classifier.py

Besides joining, it tests and saves the model in only one worker, and reports
the accuracy to the run. It runs under bsp, too.
"""
import torch
import torch.nn.functional as F
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

import ebsp.torch as ebsp

EPOCHS, CLASSES, SIDE = 3, 6, 12


def stripes(n):
    labels = torch.randint(CLASSES, (n,))
    angle = (labels * torch.pi / CLASSES).view(n, 1, 1, 1)
    along = torch.arange(SIDE)
    phase = along * angle.cos() + along[:, None] * angle.sin()
    images = (1.5 * phase + 2 * torch.pi * torch.rand_like(angle)).sin()
    return TensorDataset(images + 0.5 * torch.randn_like(images), labels)


@torch.no_grad()
def measure_accuracy(model, loader, device):
    model.eval()
    right = sum((model(x.to(device)).argmax(1).cpu() == y).sum().item()
                for x, y in loader)
    model.train()
    return right / len(loader.dataset)


def main():
    device = "cuda" if torch.cuda.is_available() else "cpu"
    torch.manual_seed(0)  # all workers make the same data
    train = DataLoader(stripes(1500), 32, shuffle=True, num_workers=1)
    test = DataLoader(stripes(500), 250)
    model = nn.Sequential(
        nn.Conv2d(1, 8, 3), nn.BatchNorm2d(8), nn.ReLU(),
        nn.Conv2d(8, 16, 3), nn.ReLU(), nn.AdaptiveAvgPool2d(1), nn.Flatten(),
        nn.Dropout(0.1), nn.Linear(16, CLASSES)).to(device)
    opt = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9)
    schedule = torch.optim.lr_scheduler.StepLR(opt, 1, gamma=0.7)
    train = ebsp.join(model, opt, train, epochs=EPOCHS)
    for epoch in range(EPOCHS):
        for x, y in train:
            opt.zero_grad()
            F.cross_entropy(model(x.to(device)), y.to(device)).backward()
            opt.step()
        schedule.step()
        if ebsp.evaluates():
            accuracy = measure_accuracy(model, test, device)
            print(f"epoch {epoch}: accuracy {accuracy:.4f}")
            ebsp.tell(test_accuracy=accuracy)
            torch.save(model.state_dict(), "classifier.pt")


if __name__ == "__main__":
    main()
