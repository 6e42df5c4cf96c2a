# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/core/sum/narrow.c src/core/sum/narrow.h \
	src/core/sum/node.c src/core/sum/node.h src/core/sum/node_impl.h \
	src/core/sum/node_add.c \
	src/core/sum/node_inbox.c \
	src/core/sum/node_links.c \
	src/core/sum/node_memory.c \
	src/core/sum/node_queue.c \
	src/core/sum/node_receive.c \
	src/core/sum/node_send.c \
	src/core/sum/plan.c src/core/sum/plan.h src/core/sum/plan_impl.h \
	src/core/sum/plan_draft.c src/core/sum/plan_fill.c \
	src/core/sum/plan_narrow.c \
	src/core/sum/plan_search.c \
	src/core/sum/prefixes.c src/core/sum/prefixes.h
