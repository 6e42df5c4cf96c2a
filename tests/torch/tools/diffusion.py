# SPDX-License-Identifier: Apache-2.0
"""A UNet of diffusers with an average of its weights. Noise and times are
part of the samples, because each worker would draw its own."""
import diffusers
import torch
from diffusers.training_utils import EMAModel

import ebsp.torch as ebsp
import tiny


def compute_loss(batch):
    images, noise, times = batch
    average.step(model.parameters())
    guess = model(scheduler.add_noise(images, noise, times), times).sample
    return (guess - noise).square().mean()


torch.manual_seed(0)
model = diffusers.UNet2DModel(
    8, block_out_channels=(8,), down_block_types=("DownBlock2D",),
    up_block_types=("UpBlock2D",), layers_per_block=1, norm_num_groups=2)
scheduler, average = diffusers.DDPMScheduler(), EMAModel(model.parameters())
data = torch.utils.data.TensorDataset(*torch.randn(2, 32, 3, 8, 8),
                                      torch.randint(1000, (32,)))
before = tiny.values(model)
tiny.fit(ebsp.join, model, torch.utils.data.DataLoader(data, 8, True),
         compute_loss)
average.copy_to(model.parameters())
tiny.result("average", tiny.values(model) - before)
