# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/paramserver/clients.c \
	src/paramserver/commands.c \
	src/paramserver/exchange.c \
	src/paramserver/param_server.c src/paramserver/param_server.h \
	src/paramserver/param_server_impl.h \
	src/paramserver/parameters.c \
	src/paramserver/sums.c \
	src/paramserver/updates.c
