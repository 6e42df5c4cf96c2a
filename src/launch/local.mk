# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/launch/expand.c src/launch/expand.h \
	src/launch/guard.c src/launch/guard.h \
	src/launch/hosts.c src/launch/hosts.h \
	src/launch/hosts_read.c \
	src/launch/jump.c src/launch/jump.h \
	src/launch/launch.c src/launch/launch.h \
	src/launch/proc.c src/launch/proc.h \
	src/launch/proc_tcp.c \
	src/launch/route.c src/launch/route.h \
	src/launch/slurm.c src/launch/slurm.h \
	src/launch/slurm_gpus.c \
	src/launch/srun.c src/launch/srun.h \
	src/launch/ssh.c src/launch/ssh.h \
	src/launch/ssh_path.c src/launch/ssh_path.h \
	src/launch/train_process.c src/launch/train_process.h
