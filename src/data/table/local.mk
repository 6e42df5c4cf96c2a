# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/data/table/alike.c src/data/table/alike.h \
	src/data/table/caseless.c src/data/table/caseless.h \
	src/data/table/cell.c src/data/table/cell.h \
	src/data/table/charset.c src/data/table/charset.h \
	src/data/table/date.c src/data/table/date.h \
	src/data/table/dialect.c src/data/table/dialect.h \
	src/data/table/feed.c src/data/table/feed.h \
	src/data/table/foreign.c src/data/table/foreign.h \
	src/data/table/header.c src/data/table/header.h \
	src/data/table/loose.c src/data/table/loose.h \
	src/data/table/row.c src/data/table/row.h \
	src/data/table/scan.c src/data/table/scan.h \
	src/data/table/separator.c src/data/table/separator.h \
	src/data/table/sheet.c src/data/table/sheet.h \
	src/data/table/value.c src/data/table/value.h \
	src/data/table/words.c src/data/table/words.h
