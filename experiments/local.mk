# SPDX-License-Identifier: Apache-2.0
EXTRA_DIST += experiments/README.md experiments/reproduce experiments/run \
	experiments/results experiments/report-figure \
	$(srcdir)/experiments/*.py $(srcdir)/experiments/reproduction/*.py \
	$(srcdir)/experiments/comparison/*.py \
	$(srcdir)/experiments/suites/*.py $(srcdir)/experiments/suites/papers/*.py

# `make timeline` draws the picture of the README again; a test compares them.
check_PROGRAMS += experiments/timeline
experiments_timeline_LDADD = $(LIBEBSP)
timeline: experiments/timeline$(EXEEXT) $(policy_PROGRAMS)
	EBSP_POLICY_PATH=plugins experiments/timeline >experiments/timeline.tmp
	mv experiments/timeline.tmp $(srcdir)/docs/figures/timeline.svg
.PHONY: timeline
