# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/core/sum/packed.c \
	src/core/sum/plan.c src/core/sum/plan.h src/core/sum/plan_impl.h \
	src/core/sum/plan_draft.c src/core/sum/plan_fill.c \
	src/core/sum/plan_search.c \
	src/core/sum/prefixes.c src/core/sum/prefixes.h \
	src/core/sum/range_in.c src/core/sum/range_in.h \
	src/core/sum/sum.c src/core/sum/sum.h
