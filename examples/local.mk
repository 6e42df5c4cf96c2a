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
	examples/torchrun.py \
	examples/trainer.py \
	examples/unchanged.py \
	examples/transformer.py \
	examples/with_hf_trainer.py \
	examples/with_jax.py \
	examples/with_keras.py \
	examples/with_lightning.py

# One feature of the Python package each.
featureexampledir = $(exampledir)/features
dist_featureexample_DATA = \
	examples/features/cache.py \
	examples/features/combine.py \
	examples/features/best_model.py examples/features/early_stop.py \
	examples/features/gather.py \
	examples/features/groups.py \
	examples/features/load.py \
	examples/features/no_loader.py \
	examples/features/no_sync.py \
	examples/features/own_data.py \
	examples/features/summed_loss.py \
	examples/features/totals.py \
	examples/features/two_optimizers.py \
	examples/features/weigh.py \
	examples/features/windows.py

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
