# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/cluster/addresses.c \
	src/cluster/allocation.c \
	src/cluster/cluster.c src/cluster/cluster.h \
	src/cluster/supplies.c
