# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/fetch/download.c src/fetch/download.h \
	src/fetch/fetch.c src/fetch/fetch.h \
	src/fetch/http.c src/fetch/http.h \
	src/fetch/hub.c src/fetch/hub.h \
	src/fetch/libcurl.c src/fetch/libcurl.h \
	src/fetch/sha256.c src/fetch/sha256.h \
	src/fetch/sums.c src/fetch/sums.h \
	src/fetch/unpack.c src/fetch/unpack.h \
	src/fetch/url_name.c src/fetch/url_name.h
