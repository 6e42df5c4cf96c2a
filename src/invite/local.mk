# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/invite/invitation.c src/invite/invitation.h \
	src/invite/roster.c src/invite/roster.h \
	src/invite/roster_file.c
