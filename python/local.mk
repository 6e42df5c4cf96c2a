# SPDX-License-Identifier: Apache-2.0
# The package as data of the program: `ebsp run --ddp` loads a part of it into a
# script, and --send-ebsp copies it to hosts.
hookdir = $(pkgdatadir)
nobase_dist_hook_DATA = \
	python/ebsp/__init__.py \
	python/ebsp/_abi.py \
	python/ebsp/_arrays.py \
	python/ebsp/_checkpoint.py \
	python/ebsp/_client.py \
	python/ebsp/_ddp/__init__.py \
	python/ebsp/_ddp/patches.py \
	python/ebsp/_ddp/rank.py \
	python/ebsp/_ddp/reading.py \
	python/ebsp/_ddp/samplers.py \
	python/ebsp/_ddp/shares.py \
	python/ebsp/_ddp/site/sitecustomize.py \
	python/ebsp/_dealt/__init__.py \
	python/ebsp/_dealt/arrays.py \
	python/ebsp/_dealt/loop.py \
	python/ebsp/_dealt/means.py \
	python/ebsp/_dealt/run.py \
	python/ebsp/_dealt/sources.py \
	python/ebsp/_dealt/watch.py \
	python/ebsp/_dealt/worker.py \
	python/ebsp/_digest.py \
	python/ebsp/_error.py \
	python/ebsp/_generators.py \
	python/ebsp/_keep.py \
	python/ebsp/_lockstep/__init__.py \
	python/ebsp/_lockstep/arrays.py \
	python/ebsp/_lockstep/cuts.py \
	python/ebsp/_lockstep/ending.py \
	python/ebsp/_lockstep/epochs.py \
	python/ebsp/_lockstep/feeds.py \
	python/ebsp/_lockstep/files.py \
	python/ebsp/_lockstep/group.py \
	python/ebsp/_lockstep/local.py \
	python/ebsp/_lockstep/loop.py \
	python/ebsp/_lockstep/means.py \
	python/ebsp/_lockstep/membership.py \
	python/ebsp/_lockstep/passes.py \
	python/ebsp/_lockstep/rows.py \
	python/ebsp/_lockstep/run.py \
	python/ebsp/_lockstep/stored.py \
	python/ebsp/_lockstep/totals.py \
	python/ebsp/_process.py \
	python/ebsp/_proof/__init__.py \
	python/ebsp/_proof/arrays.py \
	python/ebsp/_proof/causes.py \
	python/ebsp/_proof/finding.py \
	python/ebsp/_proof/trials.py \
	python/ebsp/_script.py \
	python/ebsp/_tree.py \
	python/ebsp/lightning.py \
	python/ebsp/torch/__init__.py \
	python/ebsp/torch/_dealt/__init__.py \
	python/ebsp/torch/_dealt/loader.py \
	python/ebsp/torch/_dealt/optimizer.py \
	python/ebsp/torch/_dealt/rates.py \
	python/ebsp/torch/_dealt/replica.py \
	python/ebsp/torch/_dealt/sampling.py \
	python/ebsp/torch/_dealt/schedule.py \
	python/ebsp/torch/_dealt/strays.py \
	python/ebsp/torch/_dealt/table.py \
	python/ebsp/torch/_dealt/watch.py \
	python/ebsp/torch/_loaders.py \
	python/ebsp/torch/_lockstep/__init__.py \
	python/ebsp/torch/_lockstep/accelerate.py \
	python/ebsp/torch/_lockstep/gradients.py \
	python/ebsp/torch/_lockstep/hugging_face.py \
	python/ebsp/torch/_lockstep/hugging_face_record.py \
	python/ebsp/torch/_lockstep/lightning.py \
	python/ebsp/torch/_lockstep/lightning_record.py \
	python/ebsp/torch/_lockstep/loader.py \
	python/ebsp/torch/_lockstep/optimizers.py \
	python/ebsp/torch/_lockstep/replica.py \
	python/ebsp/torch/_lockstep/saving.py \
	python/ebsp/torch/_lockstep/tensors.py \
	python/ebsp/torch/_lockstep/trainers.py \
	python/ebsp/torch/_memory.py \
	python/ebsp/torch/_proof.py \
	python/ebsp/torch/_seed.py \
	python/ebsp/transformers.py \
	python/ebsp/py.typed

# pip and debian/ install the package where Python finds it.
EXTRA_DIST += pyproject.toml setup.py MANIFEST.in python/README.md
