# SPDX-License-Identifier: Apache-2.0
# Scripts to begin with; each runs as a test.
exampledir = $(docdir)/examples
dist_example_SCRIPTS = docs/examples/slurm.sh

EXTRA_DIST += docs/install.md

# `make timeline` draws the picture of the README again; a test compares them.
check_PROGRAMS += docs/timeline
docs_timeline_LDADD = $(LIBEBSP)
timeline: docs/timeline$(EXEEXT) $(policy_PROGRAMS)
	EBSP_POLICY_PATH=plugins docs/timeline >docs/timeline.tmp
	mv docs/timeline.tmp $(srcdir)/docs/figures/timeline.svg
.PHONY: timeline

# `make ways-to-run` writes the table of policies against ways to run again.
EXTRA_DIST += docs/ways-to-run docs/ways-to-run.md
ways-to-run: all
	$(srcdir)/docs/ways-to-run ./ebsp$(EXEEXT) >docs/ways-to-run.tmp
	mv docs/ways-to-run.tmp $(srcdir)/docs/ways-to-run.md
.PHONY: ways-to-run
