# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/net/io/addr.c src/net/io/addr.h \
	src/net/io/admission.c src/net/io/admission.h \
	src/net/io/alarm.c src/net/io/alarm.h \
	src/net/io/auth.c src/net/io/auth.h \
	src/net/io/blob/blob.c src/net/io/blob/blob.h \
	src/net/io/blob/flow.c src/net/io/blob/flow.h \
	src/net/io/blob/pace.c src/net/io/blob/pace.h \
	src/net/io/child.c src/net/io/child.h \
	src/net/io/conn.c src/net/io/conn.h \
	src/net/io/conn_close.c \
	src/net/io/conn_impl.h \
	src/net/io/conn_link.c \
	src/net/io/conn_priv.h \
	src/net/io/conn_read.c \
	src/net/io/conn_tls.c \
	src/net/io/conn_wait.h \
	src/net/io/conn_write.c \
	src/net/io/connect.c \
	src/net/io/deliver.c src/net/io/deliver.h \
	src/net/io/gauge.c src/net/io/gauge.h \
	src/net/io/link.c src/net/io/link.h \
	src/net/io/listen.c \
	src/net/io/local.c src/net/io/local.h \
	src/net/io/local_ask.c \
	src/net/io/local_impl.h \
	src/net/io/local_peer.c \
	src/net/io/loop.h \
	src/net/io/resolve.c src/net/io/resolve.h \
	src/net/io/task_thread.c src/net/io/task_thread.h \
	src/net/io/tls.c src/net/io/tls.h \
	src/net/io/tls_ctx.c \
	src/net/io/tls_impl.h \
	src/net/io/uplink.c src/net/io/uplink.h
