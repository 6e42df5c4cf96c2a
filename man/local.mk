# SPDX-License-Identifier: Apache-2.0
# A manual page is man/PAGE.SECTION.pod and becomes man/PAGE.SECTION.
MAN_PODS = \
	man/ebsp.1.pod \
	man/ebsp-advise.1.pod \
	man/ebsp-bench.1.pod \
	man/ebsp-check.1.pod \
	man/ebsp-chaos.1.pod \
	man/ebsp-ctl.1.pod \
	man/ebsp-data.1.pod \
	man/ebsp-data.5.pod \
	man/ebsp-eval.1.pod \
	man/ebsp-export.1.pod \
	man/ebsp-inspect.1.pod \
	man/ebsp-job.5.pod \
	man/ebsp-join.1.pod \
	man/ebsp-layers.5.pod \
	man/ebsp-generate.1.pod \
	man/ebsp-predict.1.pod \
	man/ebsp-replay.1.pod \
	man/ebsp-report.1.pod \
	man/ebsp-run.1.pod \
	man/ebsp-run.5.pod \
	man/ebsp-simulate.1.pod \
	man/ebsp-trace.1.pod \
	man/ebsp-top.1.pod \
	man/ebsp-train.1.pod \
	man/ebsp-zipline.1.pod

# policy
MAN_PODS += man/ebsp-policy.1.pod man/ebsp-policy.3.pod
MAN_PODS += man/ebsp-policy-asp.7.pod man/ebsp-policy-backup.7.pod \
	man/ebsp-policy-balance.7.pod \
	man/ebsp-policy-bsp.7.pod man/ebsp-policy-dssp.7.pod \
	man/ebsp-policy-elasticbsp.7.pod man/ebsp-policy-kasync.7.pod \
	man/ebsp-policy-subnet.7.pod \
	man/ebsp-policy-gossip.7.pod \
	man/ebsp-policy-adpsgd.7.pod \
	man/ebsp-policy-auto.7.pod \
	man/ebsp-policy-salf.7.pod \
	man/ebsp-policy-swarm.7.pod \
	man/ebsp-policy-blend.7.pod \
	man/ebsp-policy-fedbuff.7.pod \
	man/ebsp-policy-local.7.pod \
	man/ebsp-policy-ssp.7.pod

# training loops of your own
MAN_PODS += man/ebsp-client.3.pod man/ebsp-python.7.pod man/ebsp-limits.7.pod \
	man/ebsp-internals.7.pod man/ebsp-tools.7.pod

# to learn from
MAN_PODS += man/ebsp-glossary.7.pod man/ebsp-guide.7.pod \
	man/ebsp-tutorial-policies.7.pod man/ebsp-troubleshooting.7.pod \
	man/ebsp-devices.7.pod man/ebsp-models.7.pod \
	man/ebsp-routes.7.pod man/ebsp-servers.7.pod man/ebsp-ways-to-run.7.pod

# wire, io
MAN_PODS += man/ebsp-protocol.7.pod man/ebsp-security.7.pod man/ebsp-liars.7.pod

# hosts
MAN_PODS += man/ebsp-hosts.5.pod man/ebsp-worker.1.pod

man_MANS = $(MAN_PODS:.pod=)
EXTRA_DIST += $(MAN_PODS)
CLEANFILES += $(man_MANS)

# The date is that of the text, not of the build: two builds, the same bytes.
MAN_DATE = 2026-11-21
SUFFIXES = .pod
.pod:
	$(AM_V_GEN)$(MKDIR_P) $(@D) && page=$(@F) && \
	$(POD2MAN) --utf8 --errors=die --section="$${page##*.}" \
		--name="$$(echo "$${page%.*}" | tr a-z A-Z)" \
		--release='$(PACKAGE) $(VERSION)' --center='$(PACKAGE) manual' \
		--date='$(MAN_DATE)' $< $@.tmp && mv $@.tmp $@

# `make html`: the same pages for a browser, starting at man/html/index.html.
EXTRA_DIST += man/make-html man/manual.css
html-local:
	$(AM_V_GEN)rm -rf man/html && $(MKDIR_P) man/html && \
	$(INSTALL_DATA) $(srcdir)/man/manual.css man/html && \
	$(srcdir)/man/make-html man/html '$(VERSION)' \
		$(addprefix $(srcdir)/,$(MAN_PODS))

clean-local: clean-html
clean-html:
	rm -rf man/html
.PHONY: clean-html

# `make ways-to-run` writes the table of policies against ways to run again.
EXTRA_DIST += man/ways-to-run
ways-to-run: ebsp$(EXEEXT) $(policy_PROGRAMS)
	$(srcdir)/man/ways-to-run ./ebsp$(EXEEXT) >ways-to-run.tmp
	mv ways-to-run.tmp $(srcdir)/man/ebsp-ways-to-run.7.pod
.PHONY: ways-to-run
