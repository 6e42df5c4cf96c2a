# SPDX-License-Identifier: Apache-2.0
"""in_batch_negatives.py [LOSS]: a loss of sentence-transformers that takes the
other samples of a mini-batch as negatives."""
import os
import sys

import datasets
import sentence_transformers as st
import tiny
import torch
from sentence_transformers.sentence_transformer import losses, modules

torch.manual_seed(0)
tiny.bert("BertModel").save_pretrained(folder := f"bert-{os.getpid()}")
tiny.tokenizer().save_pretrained(folder)
encoder = modules.Transformer(folder)
model = st.SentenceTransformer(
    modules=[encoder, modules.Pooling(encoder.get_embedding_dimension())],
    device="cpu")
kind = sys.argv[1] if sys.argv[1:] else "MultipleNegativesRankingLoss"
trainer = st.SentenceTransformerTrainer(
    model, st.SentenceTransformerTrainingArguments(**tiny.arguments()),
    loss=getattr(losses, kind)(model),
    train_dataset=datasets.Dataset.from_list(
        [{"a": tiny.text(), "b": tiny.text()} for _ in range(32)]))
tiny.train(trainer)
