# SPDX-License-Identifier: Apache-2.0
"""grpo.py GRPO|RLOO [LOSS_TYPE]: groups of two completions. They are greedy,
because workers draw other random numbers, so the reward depends on the place
in the group."""
import sys

import datasets
import tiny
import trl


def reward(prompts, **_):
    return [float(len(x) * (i % 2)) for i, x in enumerate(prompts)]


kind, more = sys.argv[1], dict(zip(["loss_type"], sys.argv[2:]))
trainer = getattr(trl, f"{kind}Trainer")(
    tiny.llama(), reward, getattr(trl, f"{kind}Config")(**tiny.arguments(
        max_completion_length=4, num_generations=2, top_k=1, beta=0, **more)),
    processing_class=tiny.tokenizer(),
    train_dataset=datasets.Dataset.from_list(
        [{"prompt": tiny.text()} for _ in range(16)]))


def vary(own):
    """Equal completions with opposite advantages would have no gradient. Some
    end early, so that the shares have unequally many tokens for a sample."""
    def generate(*args, **options):
        output = own(*args, **options)
        output[1::2, -1] = 2
        ends_early = output[:, -5] % 3 == 0  # by the last word of the prompt
        ends_early[1::2] = False
        output[ends_early, -3] = tiny.VOCABULARY.index("<eos>")
        return output

    return generate


trainer.model.generate = vary(trainer.model.generate)
tiny.train(trainer)
