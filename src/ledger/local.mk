# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/ledger/dealer.c src/ledger/dealer.h \
	src/ledger/init_from.c src/ledger/init_from.h \
	src/ledger/init_input.c src/ledger/init_input.h \
	src/ledger/init_match.c src/ledger/init_match.h \
	src/ledger/ledger.c src/ledger/ledger.h \
	src/ledger/ledger_impl.h \
	src/ledger/suspicion.c src/ledger/suspicion.h \
	src/ledger/ledger_peers.c \
	src/ledger/stages.c src/ledger/stages.h \
	src/ledger/models.c src/ledger/models.h \
	src/ledger/order.c \
	src/ledger/ranking.c src/ledger/ranking.h \
	src/ledger/recalibration.c src/ledger/recalibration.h \
	src/ledger/retained.c \
	src/ledger/shared.c src/ledger/shared.h \
	src/ledger/teacher_source.c src/ledger/teacher_source.h
