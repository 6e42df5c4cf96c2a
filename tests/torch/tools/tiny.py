# SPDX-License-Identifier: Apache-2.0
"""What the scripts of this folder share: made-up data, tiny models, and the
lines that table.py compares. rows.py says what a script has to do."""
import atexit
import gc
import os
import random
import sys

import torch

# Collecting the modules at the end would take a fifth of a script's time.
atexit.register(gc.freeze)

VOCABULARY = ["<pad>", "<eos>", *(f"w{i}" for i in range(30))]
_TIMES = "_runtime", "_per_second", "_time"  # endings of logged names
_MOST_NUMBERS = 5000
_draws = random.Random(1)


def text(most=12):
    return " ".join(_draws.choices(VOCABULARY[2:], k=_draws.randint(2, most)))


def word_level():
    import tokenizers
    numbers = {word: i for i, word in enumerate(VOCABULARY)}
    words = tokenizers.Tokenizer(tokenizers.models.WordLevel(numbers, "<pad>"))
    words.pre_tokenizer = tokenizers.pre_tokenizers.WhitespaceSplit()
    return words


def tokenizer():
    import transformers
    return transformers.PreTrainedTokenizerFast(
        tokenizer_object=word_level(), pad_token="<pad>", eos_token="<eos>",
        model_input_names=["input_ids", "attention_mask"])


def transformer(kind, **more):
    """A model of this class of transformers, with one layer."""
    import transformers
    torch.manual_seed(0)
    make = getattr(transformers, kind)
    return make(make.config_class(**{
        "vocab_size": len(VOCABULARY), "hidden_size": 16,
        "intermediate_size": 16, "num_hidden_layers": 1,
        "num_attention_heads": 2, "pad_token_id": 0, "bos_token_id": 1,
        "eos_token_id": 1, "initializer_range": 0.2, **more}))


def llama(kind="LlamaForCausalLM", **more):
    return transformer(kind, **more)


def bert(kind="BertForSequenceClassification", **more):
    """It has no dropout, whose random numbers differ between workers."""
    return transformer(kind, hidden_dropout_prob=0,
                       attention_probs_dropout_prob=0, **more)


def arguments(**more):
    """For a Trainer. Adam and clipping would hide a wrong factor."""
    return {"output_dir": "output", "use_cpu": True, "bf16": False,
            "per_device_train_batch_size": 8, "max_steps": 4, "optim": "sgd",
            "learning_rate": 0.1, "max_grad_norm": 0, "logging_steps": 1,
            "save_strategy": "no", "report_to": "none", "disable_tqdm": True,
            **more}


def values(model):
    """The parameters as one vector; of a large model, evenly spaced ones."""
    found = torch.cat([x.detach().flatten() for x in model.parameters()])
    return found[::len(found) // _MOST_NUMBERS + 1]


def result(name, numbers):
    """torchrun shows the output of all ranks, and ebsp that of the lead."""
    if os.getenv("RANK", "0") == "0":
        line = " ".join(f"{float(x):.8g}" for x in numbers)
        sys.stdout.write(f"\nresult {name} {line}\n")
        sys.stdout.flush()


def give_logs(logs):
    """All figures in the history of a Trainer but times become results."""
    for name in sorted({name for log in logs for name in log}):
        if not name.endswith(_TIMES):
            result(name, [log[name] for log in logs if name in log])


def train(trainer):
    """Runs a Trainer of transformers, and gives its movement and its logs as
    results."""
    before = values(trainer.model)
    trainer.train()
    result("movement", values(trainer.model) - before)
    give_logs(trainer.state.log_history)


def fit(join, model, loader, compute_loss, epochs=1):
    """A plain loop, which gives the movement as its result."""
    before, opt = values(model), torch.optim.SGD(model.parameters(), 0.01)
    loader = join(model, opt, loader)
    for epoch in range(epochs):
        for batch in loader:
            opt.zero_grad()
            compute_loss(batch).backward()
            opt.step()
    result("movement", values(model) - before)


def allow_torchscript():
    """Some tools still decorate functions with torch.jit.script, which the
    newest PyTorch has dropped."""
    for name in "script", "script_if_tracing", "_script_if_tracing":
        vars(torch.jit).setdefault(name, lambda function: function)
