# SPDX-License-Identifier: Apache-2.0
# pip and debian/ install the Python package; make only packs it.
EXTRA_DIST += pyproject.toml setup.py MANIFEST.in \
	python/README.md \
	python/ebsp/__init__.py \
	python/ebsp/_abi.py \
	python/ebsp/_arrays.py \
	python/ebsp/_checkpoint.py \
	python/ebsp/_client.py \
	python/ebsp/_dealt.py \
	python/ebsp/_digest.py \
	python/ebsp/_error.py \
	python/ebsp/_loop.py \
	python/ebsp/_process.py \
	python/ebsp/_sources.py \
	python/ebsp/_watch.py \
	python/ebsp/_worker.py \
	python/ebsp/torch/__init__.py \
	python/ebsp/torch/_dealt.py \
	python/ebsp/torch/_keep.py \
	python/ebsp/torch/_loader.py \
	python/ebsp/torch/_memory.py \
	python/ebsp/torch/_optimizer.py \
	python/ebsp/torch/_rates.py \
	python/ebsp/torch/_replica.py \
	python/ebsp/torch/_sampling.py \
	python/ebsp/torch/_schedule.py \
	python/ebsp/torch/_strays.py \
	python/ebsp/torch/_table.py \
	python/ebsp/torch/_watch.py \
	python/ebsp/py.typed
