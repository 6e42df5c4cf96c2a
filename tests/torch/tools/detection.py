# SPDX-License-Identifier: Apache-2.0
"""A detector of torchvision, which the argument names, on lists of targets."""
import sys

import torch
from torchvision.models import detection
from torchvision.models.detection.anchor_utils import AnchorGenerator

import ebsp.torch as ebsp
import tiny


def draw_sample(n_boxes):
    corners = torch.rand(n_boxes, 2) * 12
    boxes = torch.cat([corners, corners + 8 + torch.rand(n_boxes, 2) * 8], 1)
    return torch.rand(3, 32, 32), {"boxes": boxes,
                                   "labels": torch.randint(2, (n_boxes,))}


torch.manual_seed(0)
backbone = torch.nn.Conv2d(3, 32, 8, 8)  # which has the needed out_channels
model = getattr(detection, sys.argv[1])(
    backbone, 2, 32, 32, anchor_generator=AnchorGenerator(((8,),), ((1.0,),)))
loader = torch.utils.data.DataLoader(
    [draw_sample(1 + i % 3) for i in range(32)], 8,
    collate_fn=lambda samples: tuple(zip(*samples)))
tiny.fit(ebsp.join, model, loader, lambda batch: sum(model(*batch).values()))
