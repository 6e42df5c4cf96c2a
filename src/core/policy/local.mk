# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/core/policy/abi.h \
	src/core/policy/act.c \
	src/core/policy/act_exchange.c \
	src/core/policy/act_mix.c src/core/policy/act_shared.c \
	src/core/policy/clocks.c src/core/policy/clocks.h \
	src/core/policy/commands.c \
	src/core/policy/conform/conform.c src/core/policy/conform/conform.h \
	src/core/policy/description.c src/core/policy/description.h \
	src/core/policy/events.c \
	src/core/policy/exchange.c src/core/policy/exchange.h \
	src/core/policy/find.c src/core/policy/find.h \
	src/core/policy/host.c src/core/policy/host.h \
	src/core/policy/host_impl.h \
	src/core/policy/lib.c src/core/policy/lib.h \
	src/core/policy/mix.c src/core/policy/mix.h \
	src/core/policy/models.c \
	src/core/policy/passes.c src/core/policy/passes.h \
	src/core/policy/services.c \
	src/core/policy/spec.c src/core/policy/spec.h \
	src/core/policy/tasks.c \
	src/core/policy/watchdog.c src/core/policy/watchdog.h \
	src/core/policy/conform/workload.c src/core/policy/conform/workload.h \
	src/core/policy/conform/workload_drive.c \
	src/core/policy/conform/workload_impl.h \
	src/core/policy/conform/workload_models.c \
	src/core/policy/conform/workload_stages.c \
	src/core/policy/conform/workload_peers.c
