# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/base/adaptive_timeout.c src/base/adaptive_timeout.h \
	src/base/buf.c src/base/buf.h \
	src/base/clock.c src/base/clock.h \
	src/base/os/test_hooks.c src/base/os/test_hooks.h \
	src/base/compose.c src/base/compose.h \
	src/base/err.c src/base/err.h \
	src/base/exact.c src/base/exact.h \
	src/base/fs.c src/base/fs.h \
	src/base/hint.c src/base/hint.h \
	src/base/json.c src/base/json.h \
	src/base/json/cursor.c \
	src/base/json/mistake.c src/base/json/mistake.h \
	src/base/json/place.c src/base/json/place.h \
	src/base/json/pos.c \
	src/base/json/python.c src/base/json/python.h \
	src/base/json/typed.c \
	src/base/log.c src/base/log.h \
	src/base/mem.c src/base/mem.h \
	src/base/number.c src/base/number.h \
	src/base/proto.c src/base/proto.h \
	src/base/rate.c src/base/rate.h \
	src/base/rd.c src/base/rd.h \
	src/base/rng.c src/base/rng.h \
	src/base/shortage.c src/base/shortage.h \
	src/base/sort.c src/base/sort.h \
	src/base/str.c src/base/str.h \
	src/base/str_show.c \
	src/base/synonym.c src/base/synonym.h \
	src/base/text.c src/base/text.h \
	src/base/time_queue.c src/base/time_queue.h \
	src/base/vec.c src/base/vec.h \
	src/base/os/cache.c src/base/os/cache.h \
	src/base/os/cgroup.c src/base/os/cgroup.h \
	src/base/os/confine.c src/base/os/confine.h src/base/os/kernel.h \
	src/base/os/device.c src/base/os/device.h \
	src/base/os/gpu_groups.c src/base/os/gpu_groups.h \
	src/base/os/gpus.c src/base/os/gpus.h \
	src/base/os/installed.c src/base/os/installed.h \
	src/base/os/login.c src/base/os/login.h \
	src/base/os/limits.c src/base/os/limits.h \
	src/base/os/machine.c src/base/os/machine.h \
	src/base/os/shell.c src/base/os/shell.h \
	src/base/os/shm.c src/base/os/shm.h \
	src/base/os/spool.c src/base/os/spool.h \
	src/base/os/subprocess.c src/base/os/subprocess.h \
	src/base/os/ticker.c src/base/os/ticker.h \
	src/base/os/thread_pool.c src/base/os/thread_pool.h
