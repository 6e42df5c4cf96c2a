# SPDX-License-Identifier: Apache-2.0
# One non-recursive makefile.  Every folder that holds sources has a local.mk
# that appends its files here, so a module is described where it is.
AM_CPPFLAGS = -D_GNU_SOURCE -D_FILE_OFFSET_BITS=64 \
	-I$(top_srcdir)/src -I$(top_srcdir)/include -I$(top_srcdir)/plugins \
	-DEBSP_BIN_DIR='"$(bindir)"' -DEBSP_INCLUDE_DIR='"$(includedir)"' \
	-DEBSP_JOB_DIR='"$(modelsdir)"' -DEBSP_POLICY_DIR='"$(policydir)"' \
	-DEBSP_SCENARIO_DIR='"$(scenariosdir)"'
AM_CFLAGS = $(WARN_CFLAGS) $(HARD_CFLAGS) $(SAN_CFLAGS) -fPIE -fvisibility=hidden \
	$(JANSSON_CFLAGS) $(UV_CFLAGS) $(CRYPTO_CFLAGS) $(ARCHIVE_CFLAGS) \
	$(ZLIB_CFLAGS) $(XXHASH_CFLAGS) $(MHD_CFLAGS) $(CURL_CFLAGS) $(NCURSES_CFLAGS) \
	$(IMAGE_CFLAGS) $(PCRE2_CFLAGS) $(UCHARDET_CFLAGS)
AM_LDFLAGS = -pie $(HARD_LDFLAGS)

bin_PROGRAMS = ebsp
noinst_LIBRARIES = libebsp.a
check_PROGRAMS =
check_DATA =
TESTS =
EXTRA_DIST = README.md NEWS HACKING.md LICENSE SECURITY.md quickstart \
	.clang-format .clang-tidy
CLEANFILES =
BUILT_SOURCES =

# Everything but main(): the program and the unit tests link it.
libebsp_a_SOURCES =
LIBEBSP = libebsp.a $(DNNL_LIBS) $(UV_LIBS) $(JANSSON_LIBS) $(CRYPTO_LIBS) \
	$(ARCHIVE_LIBS) $(ZLIB_LIBS) $(XXHASH_LIBS) $(MHD_LIBS) $(NCURSES_LIBS) \
	$(IMAGE_LIBS) $(UNISTRING_LIBS) $(PCRE2_LIBS) $(UCHARDET_LIBS)

ebsp_SOURCES = src/cmd/main.c
ebsp_LDADD = $(LIBEBSP)

# The installed headers.
ebspincludedir = $(includedir)/ebsp
ebspinclude_HEADERS = include/ebsp/client.h include/ebsp/policy.h

pkgconfigdir = $(libdir)/pkgconfig
pkgconfig_DATA = ebsp.pc ebsp-client.pc

# A plugin is a program to automake: no libtool, and the file has the same name
# in the build tree (plugins/bsp.so) and installed.
policydir = $(pkglibdir)/policies
policy_PROGRAMS =
PLUGIN_CFLAGS = $(WARN_CFLAGS) $(HARD_CFLAGS) $(SAN_CFLAGS) -fPIC -fvisibility=hidden

# Benchmarks are built when asked for: `make bench/step`, and run by `make bench`
# (BENCHFLAGS=--quick).
EXTRA_PROGRAMS = bench/step bench/codec bench/sockets
bench_step_LDADD = $(LIBEBSP)
bench_codec_LDADD = $(LIBEBSP)
bench_sockets_LDADD = $(LIBEBSP)
EXTRA_DIST += bench/README.md bench/internals.md bench/layers.md \
	bench/jobs bench/results \
	bench/run bench/tables bench/pages.py bench/script.bash bench/script.py \
	bench/advice.py bench/choice.py bench/device.py bench/cards.py \
	bench/pytorch/card_bound.py bench/pytorch/card_loop.py \
	bench/ddp.py bench/growth.py bench/language.py bench/layers.py \
	bench/memory_scripts.py bench/pytorch/wide.py \
	bench/memory.py bench/own.py bench/own_data.py bench/replay.py \
	bench/start.py bench/step.py \
	bench/race.py bench/race_heat.py bench/race_hosts.bash bench/race_job.py \
	bench/race_faults.bash bench/race_faults.py \
	bench/race_links.py bench/race_scenes.py bench/race_turns.py \
	bench/race_delay.py bench/race_networks.py \
	bench/race_routes.bash bench/race_routes.py \
	bench/cables.bash bench/switch.bash bench/gossip.sh bench/overlap.sh \
	bench/servers.sh bench/slow-link.sh bench/tunnel.sh bench/wire.sh \
	bench/pytorch/allreduce.py bench/pytorch/ddp.py bench/pytorch/gpt.py \
	bench/pytorch/device_loop.py bench/pytorch/gpt_generate.py bench/pytorch/skipped.py \
	bench/pytorch/nets.py bench/pytorch/processes.py bench/pytorch/step.py \
	bench/pytorch/race_apart.py \
	bench/pytorch/race_cost.py bench/pytorch/race_cables.py \
	bench/pytorch/race_sleeper.py bench/pytorch/race_sleeper_numpy.py \
	bench/pytorch/race_timer.py bench/pytorch/race_trainer.py bench/pytorch/race_windows.py \
	bench/pytorch/race_ddp.py bench/pytorch/race_plain.py \
	bench/pytorch/race_loop.py \
	bench/pytorch/race_text.py bench/pytorch/race_text_ddp.py \
	bench/pytorch/race_text_torchft.py bench/pytorch/race_torchft.py \
	bench/pytorch/race_text_plain.py \
	bench/pytorch/race_lengths.py bench/pytorch/race_schedules.py \
	bench/pytorch/race_work.py bench/pytorch/turns.py
EXTRA_DIST += $(srcdir)/docs/*.md docs/figures

bench: all $(EXTRA_PROGRAMS) tests/tools/photos$(EXEEXT)
	$(srcdir)/bench/run $(BENCHFLAGS)
.PHONY: bench
CLEANFILES += $(EXTRA_PROGRAMS)

EXTRA_DIST += src/base/README.md src/client/README.md src/nn/README.md \
	src/data/README.md src/net/README.md src/core/README.md \
	src/hosts/README.md src/study/README.md src/apply/README.md \
	src/live/README.md src/cmd/README.md plugins/README.md \
	python/ebsp/README.md
include src/base/local.mk
include src/client/local.mk
include src/nn/local.mk
include src/data/fetch/local.mk
include src/data/image/local.mk
include src/data/sets/local.mk
include src/data/table/local.mk
include src/data/text/local.mk
include src/net/codec/local.mk
include src/net/io/local.mk
include src/net/wire/local.mk
include src/core/checkpoint/local.mk
include src/core/job/local.mk
include src/core/ledger/local.mk
include src/core/policy/local.mk
include src/core/rundir/local.mk
include src/core/speed/local.mk
include src/core/step/local.mk
include src/core/store/local.mk
include src/core/sum/local.mk
include src/hosts/check/local.mk
include src/hosts/cluster/local.mk
include src/hosts/invite/local.mk
include src/hosts/join/local.mk
include src/hosts/launch/local.mk
include src/study/chaos/local.mk
include src/study/experiment/local.mk
include src/study/report/local.mk
include src/study/sim/local.mk
include src/apply/export/local.mk
include src/apply/predict/local.mk
include src/live/coordinator/local.mk
include src/live/metrics/local.mk
include src/live/paramserver/local.mk
include src/live/run/local.mk
include src/live/worker/local.mk
include src/cmd/local.mk
include plugins/local.mk
include models/local.mk
include scenarios/local.mk
include completions/local.mk
include man/local.mk
include experiments/local.mk
include examples/local.mk
include python/local.mk
include packaging/local.mk
include tests/local.mk
include packaging/bundle.mk

# `make dist` gives the same bytes for the same commit, whoever runs it, when and
# where.  Without git, in a release, every file has the date already.
SOURCE_DATE = $${SOURCE_DATE_EPOCH:-$$(test -e $(srcdir)/.git && \
	git -c safe.directory='*' -C $(srcdir) log -1 --format=%ct || \
	stat -c %Y $(srcdir)/configure.ac)}
am__tar = $${TAR-tar} --format=ustar --sort=name --mtime=@$(SOURCE_DATE) \
	--owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX \
	--exclude=__pycache__ -chf - "$$tardir"

# Links of configure.
distclean-local: distclean-links
distclean-links:
	test . = "$(srcdir)" || rm -f include models python scenarios
.PHONY: distclean-links
