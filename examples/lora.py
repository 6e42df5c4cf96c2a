# SPDX-License-Identifier: Apache-2.0
"""Fine-tunes a pretrained language model with LoRA, on unequal workers.

    python3 lora.py
    ebsp run -n 2 -p balance --slow 1:3 -- python3 lora.py

The second command makes one worker 3 times slower. The script downloads
distilgpt2 (350 MB), and teaches it to answer in a fixed form. An argument
names another model or a folder.
"""
import itertools
import random
import sys

import peft
import transformers

import ebsp.transformers as ebsp

ANIMALS = "cat dog fox owl horse rabbit mouse bear wolf duck goat frog".split()
COLORS = "red green blue white black brown gray yellow".split()
PLACES = "barn garden forest river kitchen field".split()


def ask(color: str, animal: str, place: str) -> str:
    return f"A {color} {animal} is in the {place}. Report:"


def main(name: str = "distilbert/distilgpt2") -> None:
    transformers.set_seed(0)
    tokenizer = transformers.AutoTokenizer.from_pretrained(name)
    tokenizer.pad_token = tokenizer.eos_token
    model = peft.get_peft_model(
        transformers.AutoModelForCausalLM.from_pretrained(name),
        peft.LoraConfig(task_type="CAUSAL_LM", lora_alpha=32))

    facts = list(itertools.product(COLORS, ANIMALS, PLACES))
    random.shuffle(facts)
    texts = [tokenizer(f"{ask(*fact)} {', '.join(reversed(fact))}.")
             for fact in facts]
    args = transformers.TrainingArguments(
        "lora", per_device_train_batch_size=16, num_train_epochs=1,
        learning_rate=3e-3, logging_steps=8, eval_strategy="epoch",
        eval_on_start=True, save_strategy="no", disable_tqdm=True)
    trainer = transformers.Trainer(
        model, args, train_dataset=texts[32:], eval_dataset=texts[:32],
        data_collator=transformers.DataCollatorForLanguageModeling(
            tokenizer, mlm=False))
    ebsp.join(trainer)
    trainer.train()
    trainer.save_model()  # the adapter, into lora/

    if ebsp.evaluates():
        prompt = tokenizer(ask(*facts[0]), return_tensors="pt")
        answer = model.eval().generate(**prompt.to(model.device),
                                       max_new_tokens=6)
        print(tokenizer.decode(answer[0]))


if __name__ == "__main__":
    main(*sys.argv[1:])
