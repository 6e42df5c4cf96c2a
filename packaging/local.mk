# SPDX-License-Identifier: Apache-2.0
# Packages are built from the release, as a distribution does it.
EXTRA_DIST += debian

# `make deb`: Debian packages in the build folder.  dpkg-buildpackage runs a make
# of its own, which must not take over the options of this one.  It gets the compiler
# that configure has accepted, and the build profile allows one that is no package.
DEB_TMP = deb.tmp
DEB_PROFILE = -Ppkg.ebsp.own-compiler
deb:
	@dpkg-checkbuilddeps $(DEB_PROFILE) $(srcdir)/debian/control || { \
		echo "make deb: './quickstart deps deb' installs what is missing" >&2; \
		exit 1; }
	$(MAKE) dist
	rm -rf $(DEB_TMP) $(DEBS)
	$(MKDIR_P) $(DEB_TMP)
	$${TAR-tar} -C $(DEB_TMP) -xf $(distdir).tar.xz
	cd $(DEB_TMP)/$(distdir) && \
		env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL -u MAKEOVERRIDES CC='$(CC)' \
		DEB_BUILD_OPTIONS="noautodbgsym $$DEB_BUILD_OPTIONS" \
		dpkg-buildpackage $(DEB_PROFILE) --build=binary --no-sign
	mv $(DEBS:%=$(DEB_TMP)/%) .
	rm -rf $(DEB_TMP)
	@ls -l $(DEBS)
DEBS = ebsp_*.deb ebsp-dev_*.deb libebsp1_*.deb libebsp-dev_*.deb \
	python3-ebsp_*.deb
.PHONY: deb
clean-local:
	rm -rf $(DEB_TMP) $(DEBS)
