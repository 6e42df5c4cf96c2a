# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/chaos/audit.c \
	src/chaos/chaos.c src/chaos/chaos.h \
	src/chaos/chaos_impl.h \
	src/chaos/checks.c \
	src/chaos/fault_schedule.c \
	src/chaos/growth.c src/chaos/growth.h \
	src/chaos/inject.c \
	src/chaos/injected_fault.c src/chaos/injected_fault.h \
	src/chaos/mean_audit.c src/chaos/mean_audit.h \
	src/chaos/models_audit.c \
	src/chaos/process_table.c src/chaos/process_table.h \
	src/chaos/report.c \
	src/chaos/sample_audit.c src/chaos/sample_audit.h \
	src/chaos/sample_audit_impl.h \
	src/chaos/sample_audit_lockstep.c \
	src/chaos/sample_audit_peers.c \
	src/chaos/sample_audit_retained.c \
	src/chaos/sample_audit_stages.c \
	src/chaos/script.c src/chaos/script.h
