# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/study/report/atomic_file.c src/study/report/atomic_file.h \
	src/study/report/chrome.c src/study/report/chrome.h \
	src/study/report/chrome_impl.h \
	src/study/report/chrome_put.c \
	src/study/report/csv.c src/study/report/csv.h \
	src/study/report/curve.c src/study/report/curve.h \
	src/study/report/facts.c \
	src/study/report/fig_consensus.c \
	src/study/report/fig_gantt.c \
	src/study/report/fig_graph.c \
	src/study/report/fig_learning.c \
	src/study/report/fig_matrix.c \
	src/study/report/fig_progress.c \
	src/study/report/fig_tables.c \
	src/study/report/fig_time.c \
	src/study/report/figures.h \
	src/study/report/gnuplot.c src/study/report/gnuplot.h \
	src/study/report/html.c src/study/report/html.h \
	src/study/report/matrix.c src/study/report/matrix.h \
	src/study/report/matrix_impl.h \
	src/study/report/matrix_timelines.c \
	src/study/report/peer_graph.c src/study/report/peer_graph.h \
	src/study/report/plot.c \
	src/study/report/report.c src/study/report/report.h \
	src/study/report/run_data.c src/study/report/run_data.h \
	src/study/report/run_data_impl.h \
	src/study/report/run_data_peers.c \
	src/study/report/run_timeline.c src/study/report/run_timeline.h \
	src/study/report/style.c src/study/report/style.h \
	src/study/report/svg.c src/study/report/svg.h \
	src/study/report/text.c
