# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/core/ledger/dealer.c src/core/ledger/dealer.h \
	src/core/ledger/init_from.c src/core/ledger/init_from.h \
	src/core/ledger/init_input.c src/core/ledger/init_input.h \
	src/core/ledger/init_match.c src/core/ledger/init_match.h \
	src/core/ledger/init_names.c src/core/ledger/init_names.h \
	src/core/ledger/init_numbers.c src/core/ledger/init_numbers.h \
	src/core/ledger/init_tables.c src/core/ledger/init_tables.h \
	src/core/ledger/ledger.c src/core/ledger/ledger.h \
	src/core/ledger/ledger_impl.h \
	src/core/ledger/suspicion.c src/core/ledger/suspicion.h \
	src/core/ledger/ledger_peers.c \
	src/core/ledger/stages.c src/core/ledger/stages.h \
	src/core/ledger/measures.c src/core/ledger/measures.h \
	src/core/ledger/models.c src/core/ledger/models.h \
	src/core/ledger/order.c \
	src/core/ledger/ranking.c src/core/ledger/ranking.h \
	src/core/ledger/recalibration.c src/core/ledger/recalibration.h \
	src/core/ledger/retained.c \
	src/core/ledger/shared.c src/core/ledger/shared.h \
	src/core/ledger/teacher_source.c src/core/ledger/teacher_source.h \
	src/core/ledger/scaling.c src/core/ledger/scaling.h
