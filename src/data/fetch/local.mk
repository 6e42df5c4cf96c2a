# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/data/fetch/download.c src/data/fetch/download.h \
	src/data/fetch/fetch.c src/data/fetch/fetch.h \
	src/data/fetch/http.c src/data/fetch/http.h \
	src/data/fetch/http_head.c src/data/fetch/http_head.h \
	src/data/fetch/hub/account.c \
	src/data/fetch/hub/api.c \
	src/data/fetch/hub/cache.c \
	src/data/fetch/hub/hub.c src/data/fetch/hub/hub.h \
	src/data/fetch/hub/hub_impl.h \
	src/data/fetch/libcurl.c src/data/fetch/libcurl.h \
	src/data/fetch/sha256.c src/data/fetch/sha256.h \
	src/data/fetch/sums.c src/data/fetch/sums.h \
	src/data/fetch/unpack.c src/data/fetch/unpack.h \
	src/data/fetch/url_name.c src/data/fetch/url_name.h
