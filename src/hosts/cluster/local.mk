# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/hosts/cluster/addresses.c \
	src/hosts/cluster/allocation.c \
	src/hosts/cluster/cluster.c src/hosts/cluster/cluster.h \
	src/hosts/cluster/findings.c src/hosts/cluster/findings.h \
	src/hosts/cluster/identity.c \
	src/hosts/cluster/known.c \
	src/hosts/cluster/supplies.c
