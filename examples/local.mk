# SPDX-License-Identifier: Apache-2.0
# Programs for "ebsp run"; tests/bats/python-examples.bats runs them.
exampledir = $(docdir)/examples
dist_example_DATA = \
	examples/README.md \
	examples/classifier.py \
	examples/kubernetes.yaml \
	examples/linear.c \
	examples/linear.f90 \
	examples/lora.py \
	examples/plain.py \
	examples/softmax.py \
	examples/transformer.py \
	examples/with_hf_trainer.py \
	examples/with_jax.py \
	examples/with_keras.py \
	examples/with_lightning.py

# A batch script; tests/bats/slurm.bats runs it.
dist_example_SCRIPTS = examples/slurm.sh

# Methods of papers; tests/bats/paper-programs.bats runs them.
paperexampledir = $(exampledir)/papers
dist_paperexample_DATA = \
	examples/papers/cocoa.py \
	examples/papers/codistill.py \
	examples/papers/dynamics.py \
	examples/papers/own_rates.py \
	examples/papers/reinforce.py
