# SPDX-License-Identifier: Apache-2.0
# `make bundle`: one archive with ebsp and the libraries it needs, which runs
# wherever it is unpacked.  `make wheel`: the same and the Python package, for
# pip.
EXTRA_DIST += packaging/add-command packaging/bundle packaging/compiler \
	packaging/conda-install packaging/conda_install.py packaging/lacking.py \
	packaging/manylinux packaging/start.py packaging/wheel

# The program of the bundle looks for libraries beside itself.  RPATH, unlike
# RUNPATH, comes before LD_LIBRARY_PATH and holds for libraries of libraries.
EXTRA_PROGRAMS += packaging/ebsp
packaging_ebsp_SOURCES = src/cmd/main.c
# It is linked with libcurl, so that the bundle gets that library, too.
packaging_ebsp_LDADD = $(LIBEBSP) $(CURL_LIBS)
packaging_ebsp_LDFLAGS = $(AM_LDFLAGS) -Wl,--no-as-needed -Wl,--disable-new-dtags \
	'-Wl,-rpath,$$ORIGIN/../lib'

# Made like a release: the same bytes for the same tree and machine.
BUNDLE_DIR = .
BUNDLE_TMP = $(BUNDLE_DIR)/bundle.tmp
BUNDLE_NAME = $(PACKAGE)-$(VERSION)-`$(CC) -dumpmachine | sed 's/-.*//'`
bundle-tree: all
	$(AM_V_at)$(MAKE) packaging/ebsp$(EXEEXT) >/dev/null
	$(AM_V_at)rm -rf $(BUNDLE_TMP)
	$(AM_V_GEN)$(MAKE) install-strip DESTDIR=$(BUNDLE_TMP) >/dev/null
	$(AM_V_at)$(INSTALL_STRIP_PROGRAM) packaging/ebsp$(EXEEXT) \
		$(BUNDLE_TMP)$(bindir)
	$(AM_V_at)mv $(BUNDLE_TMP)$(prefix) $(BUNDLE_TMP)/$(BUNDLE_NAME)
	$(AM_V_at)bash $(srcdir)/packaging/bundle $(BUNDLE_TMP)/$(BUNDLE_NAME)

bundle: bundle-tree
	$(AM_V_at)tardir=$(BUNDLE_NAME) && \
	SOURCE_DATE_EPOCH=$(SOURCE_DATE) && export SOURCE_DATE_EPOCH && \
	cd $(BUNDLE_TMP) && $(am__tar) >../$$tardir.tar && cd .. && \
	xz -f $$tardir.tar && rm -rf bundle.tmp && ls -l $$tardir.tar.xz

wheel: bundle-tree
	$(AM_V_at)rm -f $(BUNDLE_DIR)/$(PACKAGE)-*.whl
	$(AM_V_at)SOURCE_DATE_EPOCH=$(SOURCE_DATE) CC='$(CC)' bash $(srcdir)/packaging/wheel \
		$(BUNDLE_TMP)/$(BUNDLE_NAME) $(BUNDLE_DIR)
	$(AM_V_at)rm -rf $(BUNDLE_TMP) && ls -l $(BUNDLE_DIR)/$(PACKAGE)-*.whl
.PHONY: bundle-tree bundle wheel

CLEANFILES += packaging/ebsp$(EXEEXT) $(PACKAGE)-$(VERSION)-*.tar* \
	$(PACKAGE)-*.whl
clean-local: clean-bundle
clean-bundle:
	rm -rf bundle.tmp
.PHONY: clean-bundle
