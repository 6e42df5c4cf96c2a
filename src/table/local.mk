# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/table/alike.c src/table/alike.h \
	src/table/cell.c src/table/cell.h \
	src/table/charset.c src/table/charset.h \
	src/table/date.c src/table/date.h \
	src/table/dialect.c src/table/dialect.h \
	src/table/feed.c src/table/feed.h \
	src/table/foreign.c src/table/foreign.h \
	src/table/header.c src/table/header.h \
	src/table/loose.c src/table/loose.h \
	src/table/row.c src/table/row.h \
	src/table/scan.c src/table/scan.h \
	src/table/separator.c src/table/separator.h \
	src/table/sheet.c src/table/sheet.h \
	src/table/value.c src/table/value.h \
	src/table/words.c src/table/words.h
