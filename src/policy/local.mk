# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/policy/abi.c src/policy/abi.h \
	src/policy/act.c \
	src/policy/act_exchange.c \
	src/policy/act_mix.c src/policy/act_shared.c \
	src/policy/clocks.c src/policy/clocks.h \
	src/policy/commands.c \
	src/policy/conform/conform.c src/policy/conform/conform.h \
	src/policy/description.c src/policy/description.h \
	src/policy/events.c \
	src/policy/exchange.c src/policy/exchange.h \
	src/policy/find.c src/policy/find.h \
	src/policy/host.c src/policy/host.h \
	src/policy/host_impl.h \
	src/policy/lib.c src/policy/lib.h \
	src/policy/mix.c src/policy/mix.h \
	src/policy/models.c \
	src/policy/passes.c src/policy/passes.h \
	src/policy/services.c \
	src/policy/spec.c src/policy/spec.h \
	src/policy/tasks.c \
	src/policy/watchdog.c src/policy/watchdog.h \
	src/policy/conform/workload.c src/policy/conform/workload.h \
	src/policy/conform/workload_drive.c \
	src/policy/conform/workload_impl.h \
	src/policy/conform/workload_models.c \
	src/policy/conform/workload_stages.c \
	src/policy/conform/workload_peers.c
