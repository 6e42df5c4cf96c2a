# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/run/command.c \
	src/run/coordinator_node.c src/run/coordinator_node.h \
	src/run/invite.c src/run/invite.h \
	src/run/models.c src/run/models.h \
	src/run/output.c src/run/output.h \
	src/run/preflight.c src/run/preflight.h \
	src/run/prepare.c src/run/prepare.h \
	src/run/progress.c src/run/progress.h \
	src/run/ranks.c src/run/ranks.h \
	src/run/requeue.c src/run/requeue.h \
	src/run/servers.c src/run/servers.h \
	src/run/supervise.c src/run/supervise.h \
	src/run/traceback.c src/run/traceback.h \
	src/run/train.c src/run/train.h \
	src/run/tunnels.c src/run/tunnels.h \
	src/run/views.c src/run/views.h \
	src/run/workers.c src/run/workers.h
