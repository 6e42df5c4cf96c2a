# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/paramserver/clients.c \
	src/paramserver/commands.c \
	src/paramserver/param_server.c src/paramserver/param_server.h \
	src/paramserver/param_server_impl.h \
	src/paramserver/updates.c
