# SPDX-License-Identifier: Apache-2.0
"""After fastai's vision tutorial, but without pretrained weights."""
from fastai.vision import all as fastai

fastai.set_seed(0)
loaders = fastai.ImageDataLoaders.from_folder(
    "photos", valid="val", item_tfms=fastai.Resize(32), bs=16)
learner = fastai.vision_learner(loaders, fastai.resnet18, pretrained=False,
                                metrics=fastai.error_rate)
learner.fit_one_cycle(4)
learner.save("last")
