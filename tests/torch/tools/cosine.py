# SPDX-License-Identifier: Apache-2.0
"""sentence-transformers with a loss for each pair, an evaluator, and a sampler
that keeps equal texts apart."""
import datasets
import sentence_transformers as library
import torch
from sentence_transformers.sentence_transformer import (evaluation, losses,
                                                        modules)

import tiny

torch.manual_seed(0)
words = modules.StaticEmbedding(tiny.word_level(), embedding_dim=8)
model = library.SentenceTransformer(modules=[words], device="cpu")
pairs = {"first": [tiny.text() for _ in range(32)],
         "second": [tiny.text() for _ in range(32)],
         "score": torch.rand(32).tolist()}
settings = tiny.arguments(batch_sampler="no_duplicates", eval_steps=2,
                          eval_strategy="steps")
trainer = library.SentenceTransformerTrainer(
    model, library.SentenceTransformerTrainingArguments(**settings),
    datasets.Dataset.from_dict(pairs), loss=losses.CosineSimilarityLoss(model),
    evaluator=evaluation.EmbeddingSimilarityEvaluator(*pairs.values()))
tiny.train(trainer)
