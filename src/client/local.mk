# SPDX-License-Identifier: Apache-2.0
# The client library; like a plugin a program to automake.  The agent, its peer,
# reads and writes the same packets.
libebsp_a_SOURCES += src/client/packet.c src/client/packet.h

clientlibdir = $(libdir)
clientlib_PROGRAMS = libebsp.so.1
libebsp_so_1_SOURCES = \
	src/client/batch.c \
	src/client/client.c src/client/client_impl.h \
	src/client/cut.c \
	src/client/exchange.c \
	src/client/early.c \
	src/client/grants.c \
	src/client/journal.c \
	src/client/lockstep.c \
	src/client/memory.c \
	src/client/open.c \
	src/client/packet.c \
	src/client/signals.c \
	src/client/spin.h \
	src/client/state.c \
	src/client/total.c
libebsp_so_1_CFLAGS = $(PLUGIN_CFLAGS)
libebsp_so_1_LDFLAGS = -shared -Wl,-soname,libebsp.so.1 -Wl,--as-needed \
	$(HARD_LDFLAGS)

noinst_SCRIPTS = libebsp.so
CLEANFILES += libebsp.so
libebsp.so: libebsp.so.1
	$(AM_V_GEN)ln -sf libebsp.so.1 $@

install-exec-local:
	$(MKDIR_P) "$(DESTDIR)$(libdir)"
	ln -sf libebsp.so.1 "$(DESTDIR)$(libdir)/libebsp.so"
uninstall-hook:
	rm -f "$(DESTDIR)$(libdir)/libebsp.so"
