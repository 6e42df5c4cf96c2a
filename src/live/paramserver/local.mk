# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/live/paramserver/clients.c \
	src/live/paramserver/commands.c \
	src/live/paramserver/exchange.c \
	src/live/paramserver/node.c \
	src/live/paramserver/param_server.c src/live/paramserver/param_server.h \
	src/live/paramserver/param_server_impl.h \
	src/live/paramserver/parameters.c \
	src/live/paramserver/updates.c
