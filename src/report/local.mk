# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/report/atomic_file.c src/report/atomic_file.h \
	src/report/chrome.c src/report/chrome.h \
	src/report/chrome_impl.h \
	src/report/chrome_put.c \
	src/report/csv.c src/report/csv.h \
	src/report/curve.c src/report/curve.h \
	src/report/facts.c \
	src/report/fig_consensus.c \
	src/report/fig_gantt.c \
	src/report/fig_graph.c \
	src/report/fig_learning.c \
	src/report/fig_matrix.c \
	src/report/fig_progress.c \
	src/report/fig_tables.c \
	src/report/fig_time.c \
	src/report/figures.h \
	src/report/gnuplot.c src/report/gnuplot.h \
	src/report/html.c src/report/html.h \
	src/report/matrix.c src/report/matrix.h \
	src/report/matrix_impl.h \
	src/report/peer_graph.c src/report/peer_graph.h \
	src/report/plot.c \
	src/report/report.c src/report/report.h \
	src/report/run_data.c src/report/run_data.h \
	src/report/run_data_impl.h \
	src/report/run_data_peers.c \
	src/report/run_timeline.c src/report/run_timeline.h \
	src/report/style.c src/report/style.h \
	src/report/svg.c src/report/svg.h \
	src/report/text.c
