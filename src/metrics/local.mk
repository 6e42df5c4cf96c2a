# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/metrics/http.c src/metrics/http.h \
	src/metrics/metrics_thread.c src/metrics/metrics_thread.h \
	src/metrics/prom.c src/metrics/prom.h \
	src/metrics/run_stats.c src/metrics/run_stats.h \
	src/metrics/run_stats_impl.h \
	src/metrics/run_stats_models.c \
	src/metrics/run_stats_run.c \
	src/metrics/run_stats_worker.c \
	src/metrics/tensorboard.c src/metrics/tensorboard.h \
	src/metrics/tfevents.c src/metrics/tfevents.h
