# SPDX-License-Identifier: Apache-2.0
"""Common uses of the Trainer; the argument names one."""
import sys

import transformers

import tiny

tokenizer = tiny.tokenizer()


def classify(**settings):
    rows = [tokenizer(tiny.text()) for _ in range(40)]
    rows = [{**x, "labels": x["input_ids"][0] % 2} for x in rows]
    return transformers.Trainer(
        tiny.bert(), transformers.TrainingArguments(**tiny.arguments(
            eval_strategy="steps", eval_steps=2, **settings)),
        train_dataset=rows[:32], eval_dataset=rows[32:],
        processing_class=tokenizer, compute_metrics=lambda x: {
            "accuracy": (x.predictions.argmax(1) == x.label_ids).mean()})


def glue():
    """The bias of attention's keys has the gradient 0 but for rounding, which
    Adam would enlarge to a step if its epsilon were as small as that."""
    return classify(optim="adamw_torch", learning_rate=0.01, max_grad_norm=1,
                    adam_epsilon=1e-6)


def best_model():
    return classify(save_strategy="steps", save_steps=2, save_total_limit=1,
                    load_best_model_at_end=True)


def seq2seq():
    model = tiny.transformer(
        "T5ForConditionalGeneration", d_kv=8, d_ff=16, dropout_rate=0.0,
        num_layers=1, num_decoder_layers=1, decoder_start_token_id=0)
    rows = [tokenizer(tiny.text(), text_target=tiny.text()) for _ in range(72)]
    return transformers.Seq2SeqTrainer(
        model, transformers.Seq2SeqTrainingArguments(**tiny.arguments(
            gradient_accumulation_steps=2, eval_strategy="steps", eval_steps=4,
            predict_with_generate=True, generation_max_length=4)),
        transformers.DataCollatorForSeq2Seq(tokenizer, model), rows[:64],
        rows[64:], compute_metrics=lambda x: {"mean": x.predictions.mean()})


trainer = globals()[sys.argv[1]]()
tiny.train(trainer)
