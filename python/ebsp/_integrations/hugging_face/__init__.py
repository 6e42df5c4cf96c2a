# SPDX-License-Identifier: Apache-2.0
"""The Hugging Face Trainer and its subclasses.

    auto.py                   joins a Trainer when its `train` is called
    adapter.py                the methods that replace those of the Trainer
    windows.py                its steps, as gradient accumulation windows
    overrides.py              reads the source of a subclass's methods
    reader.py                 calls a subclass's `get_batch_samples`
    inputs_watch.py           tests that a subclass prepares each pass by
                              itself
    metrics.py                merges or names the metrics of a subclass
    evaluation.py             leaves its evaluation to one worker
    transformers.py           the patches and private names of the Trainer
    transformers4.py          its loop in the releases up to 5.2
    trl.py                    the groups and metrics of TRL's trainers
    sentence_transformers.py  the losses that compare samples with each other
"""
