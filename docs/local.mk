# SPDX-License-Identifier: Apache-2.0
# Scripts to begin with; each runs as a test.
exampledir = $(docdir)/examples
dist_example_SCRIPTS = docs/examples/slurm.sh

EXTRA_DIST += docs/install.md
EXTRA_DIST += docs/papers docs/papers.md $(srcdir)/docs/paper_experiments/*.py

# `make timeline` draws the picture of the README again; a test compares them.
check_PROGRAMS += docs/timeline
docs_timeline_LDADD = $(LIBEBSP)
timeline: docs/timeline$(EXEEXT) $(policy_PROGRAMS)
	EBSP_POLICY_PATH=plugins docs/timeline >docs/timeline.tmp
	mv docs/timeline.tmp $(srcdir)/docs/figures/timeline.svg
.PHONY: timeline
