# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/study/chaos/audit.c \
	src/study/chaos/chaos.c src/study/chaos/chaos.h \
	src/study/chaos/chaos_impl.h \
	src/study/chaos/checks.c \
	src/study/chaos/fault_schedule.c \
	src/study/chaos/growth.c src/study/chaos/growth.h \
	src/study/chaos/inject.c \
	src/study/chaos/injected_fault.c src/study/chaos/injected_fault.h \
	src/study/chaos/mean_audit.c src/study/chaos/mean_audit.h \
	src/study/chaos/models_audit.c \
	src/study/chaos/process_table.c src/study/chaos/process_table.h \
	src/study/chaos/report.c \
	src/study/chaos/sample_audit.c src/study/chaos/sample_audit.h \
	src/study/chaos/sample_audit_impl.h \
	src/study/chaos/sample_audit_lockstep.c \
	src/study/chaos/sample_audit_peers.c \
	src/study/chaos/sample_audit_retained.c \
	src/study/chaos/sample_audit_stages.c \
	src/study/chaos/script.c src/study/chaos/script.h
