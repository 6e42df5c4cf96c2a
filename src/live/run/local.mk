# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/live/run/command.c \
	src/live/run/coordinator_node.c src/live/run/coordinator_node.h \
	src/live/run/files.c src/live/run/files.h \
	src/live/run/flusher.c src/live/run/flusher.h \
	src/live/run/invite.c src/live/run/invite.h \
	src/live/run/models.c src/live/run/models.h \
	src/live/run/output.c src/live/run/output.h \
	src/live/run/preflight.c src/live/run/preflight.h \
	src/live/run/prepare.c src/live/run/prepare.h \
	src/live/run/progress.c src/live/run/progress.h \
	src/live/run/ranks.c src/live/run/ranks.h \
	src/live/run/recovery.c src/live/run/recovery.h \
	src/live/run/requeue.c src/live/run/requeue.h \
	src/live/run/script_seeds.c src/live/run/script_seeds.h \
	src/live/run/second_signal.c src/live/run/second_signal.h \
	src/live/run/servers.c src/live/run/servers.h \
	src/live/run/session.h \
	src/live/run/session_records.c \
	src/live/run/session_workers.c \
	src/live/run/stored_job.c src/live/run/stored_job.h \
	src/live/run/supervise.c src/live/run/supervise.h \
	src/live/run/traceback.c src/live/run/traceback.h \
	src/live/run/train.c src/live/run/train.h \
	src/live/run/trained.c \
	src/live/run/tunnels.c src/live/run/tunnels.h \
	src/live/run/views.c src/live/run/views.h \
	src/live/run/workers.c src/live/run/workers.h
